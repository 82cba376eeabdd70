#!/bin/bash
# Stories of limits: one step beyond each, the message names the limit and what to change, and other clients notice nothing.
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep and dir
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"

connections_max=5
export LOCKSTEPD_WAITS_MAX=1 LOCKSTEPD_CONNECTIONS_MAX=$connections_max
start_cluster 3

# A lock with a short lease, held by a command until the end: it is killed if the lock is lost.
mkfifo "$dir/bystander"
"$lockstep" lock bystander --ttl 5s -- cat "$dir/bystander" 2>"$dir/bystander.err" &
bystander=$!
children+=("$bystander")
wait_until 20 "the bystander's lock" holders_are bystander 1

# refused_at_once PATTERN COMMAND...: waiting for the request timeout would take an hour.
refused_at_once()
{
    local pattern=$1
    shift
    expect_code 64 timeout 60 "$lockstep" --request-timeout 1h "$@"
    says "$pattern"
}

# times N TEXT
times()
{
    printf "%0.s$2" $(seq "$1")
}

story "what one request exceeds alone is refused at once"
refused_at_once "key has more than 256 bytes; allowed are 1..256" status "$(times 257 k)"
refused_at_once "value has 4097 bytes; allowed are 0..4096" lock k --value "$(times 4097 v)" -- true
refused_at_once "ttl is 99ms; allowed are 100ms..24h" lock k --ttl 99ms -- true
refused_at_once "ttl is 86400001ms; allowed are 100ms..24h" lock k --ttl 86400001ms -- true
refused_at_once "--lock-delay.*1h" lock k --lock-delay 3600001ms -- true
refused_at_once "--wait.*8760h" lock k --wait 8761h -- true
refused_at_once "limit is \"65536\"; allowed are numbers 1..65535" lock k --permits 1 --limit 65536 -- true
refused_at_once "reason has more than 256 bytes; allowed are 1..256" force-release k --reason "$(times 257 r)"
refused_at_once "more than 16 addresses" -e "$(times 17 127.0.0.1,)" status k

story "each of them is accepted at the limit"
expect_code 0 "$lockstep" lock "$(times 256 k)" --value "$(times 4096 v)" --ttl 24h --lock-delay 1h --wait 8760h -- true
expect_code 0 "$lockstep" lock "$(times 256 k)" --value '' -- true
expect_code 0 "$lockstep" lock k --permits 65535 --limit 65535 -- true

story "more acquires wait than waits-max allows"
handle=$("$lockstep" acquire job --ttl 1h) || fail "acquire"
"$lockstep" lock job -- true &
first=$!
children+=("$first")
wait_until 20 "the first to wait" waiters_are job 1
expect_code 119 "$lockstep" --request-timeout 500ms acquire job --ttl 10s
says "LIMIT: .*the node has reached waits-max, which is 1: let fewer clients wait for locks, or raise it on all nodes"
expect_code 120 "$lockstep" lock job --try -- true
expect_code 0 "$lockstep" lock free -- true

story "on a terminal, the message comes while the command still tries"
script --quiet --return --flush --command "$lockstep lock job -- true" "$dir/terminal" </dev/null >/dev/null &
second=$!
children+=("$second")
wait_until 20 "the message" grep -q "job: waiting: the node has reached waits-max, which is 1" "$dir/terminal"
"$lockstep" release "$handle" || fail "release"
wait "$first" || fail "the first ended with $?"
wait "$second" || fail "the second ended with $?"

story "more clients connect than connections-max allows"
log=$dir/cluster/node-$(leader)/log
fillers=()
endpoint=$(cut -d, -f"$(leader)" <<<"$LOCKSTEP_ENDPOINTS") # with several, a new client may take two places for a moment
for i in $(seq "$connections_max"); do
    "$lockstep" -e "$endpoint" lock "filler-$i" -- sleep 1000 2>/dev/null &
    fillers+=("$!")
    children+=("$!")
done
wait_until 20 "the refusal of the last one" grep -q "event=connection_refused" "$log"
expect_code 119 "$lockstep" --request-timeout 2s status job
says "LIMIT: .*the node has reached connections-max, which is $connections_max: end clients that nobody needs, or raise it"
kill "${fillers[@]}"
wait "${fillers[@]}"
expect_code 0 "$lockstep" status job

story "the bystander kept its lock all the time"
timeout 20 tee "$dir/bystander" </dev/null || fail "the bystander's command has ended"
wait "$bystander" || fail "it ended with $?: $(cat "$dir/bystander.err")"
[ ! -s "$dir/bystander.err" ] || fail "it was told $(cat "$dir/bystander.err")"
