# shellcheck shell=bash
# Runs a command until it succeeds, for two minutes at most. The caller defines fail().
wait_until() # COMMAND...
{
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || "$@" || fail "timeout: $*"
        sleep 0.2 # tidy: sleep because it spaces the attempts
    done
}
