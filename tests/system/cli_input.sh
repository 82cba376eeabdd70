#!/bin/bash
# What people type at the command line, and where it finds the cluster when they do not name it.
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep and dir
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"

start_cluster 1
address=$LOCKSTEP_ENDPOINTS

story "durations as people write them"
for ttl in 1m30s 30S 1d 1M; do
    expect_code 0 "$lockstep" lock durations --ttl "$ttl" -- true
done

story "endpoints with a comma or a line end behind them"
for endpoints in "$address," "$address"$'\n' " $address , "; do
    expect_code 0 env LOCKSTEP_ENDPOINTS="$endpoints" "$lockstep" list
    expect_code 0 "$lockstep" -e "$endpoints" list
done

story "help and version in every usual form"
for words in "-h" "help" "lock -h" "help lock" "release -h" "help cluster"; do
    # shellcheck disable=SC2086 # several words
    expect_code 0 "$lockstep" $words
    says "^Usage: lockstep"
done
equal "$("$lockstep" help lock)" "$("$lockstep" lock --help)" "what help lock prints"
expect_code 0 "$lockstep" version
says "^lockstep [0-9]"

story "a misspelt subcommand and an invalid character are named"
expect_code 64 "$lockstep" aquire k
says 'unknown subcommand "aquire"; did you mean acquire?'
expect_code 64 "$lockstep" help aquire
says 'did you mean acquire?'
expect_code 64 "$lockstep" status "$(printf 'jobs/\033')"
says 'key: "jobs/.*x1B" has .*; allowed'

story "a key with other slashes than the usual form works, with a warning"
for key in /jobs/a jobs//a jobs/a/; do
    expect_code 0 "$lockstep" lock "$key" -- true
    says "warning: \"$key\" is not the same lock as \"jobs/a\", which is the usual form"
    expect_code 0 "$lockstep" status "$key"
    says 'not the same lock as "jobs/a"'
    expect_code 0 "$lockstep" -o json acquire "$key" --ttl 1s
    [ ! -s "$dir/err" ] || fail "programs are told $(cat "$dir/err")"
done
expect_code 0 "$lockstep" list jobs/
[ ! -s "$dir/err" ] || fail "a prefix is called unusual: $(cat "$dir/err")"

story "a handle need not be an argument, which other users see"
handle=$("$lockstep" acquire h --ttl 1m) || fail "acquire"
expect_code 0 env LOCKSTEP_HANDLE="$handle" "$lockstep" extend --ttl 2m
printf '%s\n' "$handle" >"$dir/handle"
expect_code 0 "$lockstep" release - <"$dir/handle"
expect_code 64 "$lockstep" release
says "set LOCKSTEP_HANDLE"
expect_code 64 "$lockstep" release - </dev/null

story "a handle whose lock has ended is told so"
expect_code 123 "$lockstep" release - <"$dir/handle"
says "this lock was released or has expired"
expect_code 123 env LOCKSTEP_HANDLE="$handle" "$lockstep" extend --ttl 1m
says "this lock was released or has expired"

story "a wait that an administrator ends is explained without the word session"
handle=$("$lockstep" acquire wait --ttl 1m) || fail "acquire"
"$lockstep" lock wait -- true 2>"$dir/err" &
waiting=$!
children+=("$waiting")
wait_until 20 "the lock to wait" waiters_are wait 1
"$lockstep" kill-session "$(lock_field wait '["waiters"][0]["session_id"]')" --reason "a test" >"$dir/out"
wait "$waiting"
equal $? 123 "exit code of a lock whose wait was ended"
says "the wait for this lock has ended: an administrator ended it, .*: a test$"

story "without endpoints the user's client.conf is read, and nothing is said of it"
mkdir -p "$dir/home/.config/lockstep"
clean=(env -u LOCKSTEP_ENDPOINTS -u XDG_CONFIG_HOME HOME="$dir/home" TMPDIR="$dir")
printf 'endpoints = %s # ours\n' "$address" >"$dir/home/.config/lockstep/client.conf"
expect_code 0 "${clean[@]}" "$lockstep" list
[ ! -s "$dir/err" ] || fail "it says $(cat "$dir/err")"
# shellcheck disable=SC2016 # for the inner shell
equal "$("${clean[@]}" "$lockstep" lock k -- sh -c 'echo "$LOCKSTEP_ENDPOINTS"')" "$address" "endpoints of the command"

story "a mistake in it ends the command, but not one that names its endpoints"
printf 'endpoint = %s\n' "$address" >"$dir/home/.config/lockstep/client.conf"
expect_code 64 "${clean[@]}" "$lockstep" list
says "$dir/home/.config/lockstep/client.conf:1: unknown setting"
expect_code 0 "${clean[@]}" "$lockstep" -e "$address" list
expect_code 0 "${clean[@]}" "$lockstep" list --help
rm "$dir/home/.config/lockstep/client.conf"

if [ ! -e /etc/lockstep/client.conf ]; then
    story "a cluster that deploy/local-cluster left is used with a warning"
    local_files=$dir/lockstep-cluster-$(id -un)
    mkdir "$local_files"
    printf '%s\n' "$address" >"$local_files/endpoints"
    expect_code 0 "${clean[@]}" "$lockstep" list
    says "warning: using the cluster that deploy/local-cluster started on this machine"
    expect_code 0 "${clean[@]}" "$lockstep" -o json list
    failure_is 'd["warning"] == "LOCAL_CLUSTER"'
    expect_code 0 "${clean[@]}" "$lockstep" -e "$address" list
    [ ! -s "$dir/err" ] || fail "it says $(cat "$dir/err") though the endpoints were named"
fi
