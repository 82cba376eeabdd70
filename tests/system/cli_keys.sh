#!/bin/bash
# The command line at feature level 3: any name as a key, who holds since when, min-hold, several keys.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh sets lockstep and dir; single quotes are for inner shells
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"
tls=$dir/cluster/tls

export LOCKSTEPD_AUDIT=all
local_cluster start --nodes 1 --tls >/dev/null 2>&1 || fail "the cluster does not start"
LOCKSTEP_ENDPOINTS=$(cat "$dir/cluster/endpoints")
export LOCKSTEP_ENDPOINTS LOCKSTEP_IDENTITY=$tls/client-admin
log=$dir/cluster/node-1/log
cd "$dir" || fail "no directory"

has_logged() { grep -qF -- "$1" "$log"; }

story "keys stay text"
keys=('Nightly Build' 'größe' '{tenant-7}:orders' 'ann+news@example.org' '100%s %41' '注文/1'
    "it's \"a\" \\" '$(touch ran) `touch ran`' 'a result=OK')
for key in "${keys[@]}"; do
    equal "$("$lockstep" lock "$key" -- printenv LOCKSTEP_KEY)" "$key" "LOCKSTEP_KEY"
    handle=$("$lockstep" acquire "$key" --ttl 1m) || fail "no lock on $key"
    expect_code 0 "$lockstep" extend - --ttl 1m <<<"$handle"
    expect_code 0 "$lockstep" -o json list "$key"
    KEY=$key json "[row['key'] for row in d['locks']] == [__import__('os').environ['KEY']]"
    expect_code 120 "$lockstep" lock "$key" --try -- true
    grep -qF "lockstep: $key: HELD" "$dir/err" || fail "the message has another key: $(cat "$dir/err")"
    expect_code 0 "$lockstep" release "$handle"
done
expect_code 0 "$lockstep" list 'jobs/*'
says "is no pattern"
[ ! -e ran ] || fail "a key was run"
wait_until 10 "the last key in the audit log" has_logged 'key="a result=OK"'
has_logged "key=\"it's \\\"a\\\" \\\\\"" || fail "quotes end a field of the audit log"
expect_code 0 "$lockstep" lock 'a b=%ö' -- "$lockstep" lock plain/1 -- printenv LOCKSTEP_LOCKS
says '^[0-9]*=a%20b%3D%25%C3%B6 [0-9]*=plain/1$'
for key in $'a\nb' $'a\xe2\x80\xaeb' $'\xff'; do
    expect_code 64 "$lockstep" lock "$key" -- true
    says "allowed"
done

story "rules name such keys"
rules=$'[web]\nidentity = dns:web\nlock = Nightly%20Build %7Btenant-7%7D:*\nlocks-max = 5\nbytes-max = 1KiB'
expect_code 0 "$lockstep" certificates "$tls" --clients web
expect_code 0 "$lockstep" access apply - <<<"$rules"
web() { "$lockstep" --identity "$tls/client-web" "$@"; }
expect_code 0 web lock 'Nightly Build' --also '{tenant-7}:orders' -- true
expect_code 116 web lock 'Nightly Build' --also '{tenant-8}:orders' -- true
# shellcheck disable=SC2046 # several words
expect_code 116 web lock denied $(printf -- '--also %0256d ' {1..15}) -- true
wait_until 10 "the result beside long keys" has_logged 'keys_omitted=12 result=DENIED'
expect_code 0 "$lockstep" access check - web lock '{tenant-7}:größe' <<<"$rules"
expect_code 64 "$lockstep" access check - <<<"$rules"$'\n    lock:*'
expect_code 64 "$lockstep" access check - <<<"${rules%locks-max*}    bytes-max:1MiB"
says "a setting or a key"
expect_code 0 "$lockstep" access check - <<<"${rules%bytes-max*}"
says "no bytes-max"

story "status, list and sessions say who holds, and since when"
expect_code 0 web acquire 'Nightly Build' --ttl 1h --owner 'the build' --note $'run\t7'
"$lockstep" lock 'Nightly Build' --also other --wait 1m -- true &
waiter=$!
children+=("$waiter")
wait_until 10 "the waiter" waiters_are 'Nightly Build' 1
is_old() { "$lockstep" list --held-longer-than 300ms | grep -q 'Nightly Build.*dns:web'; }
wait_until 10 "an old lock" is_old
expect_code 0 "$lockstep" -o json status 'Nightly Build'
json "[(h['owner'], h['note'], h['identity'], h['held_ms'] > 300) for h in d['holders']] == [('the build', 'run\t7', 'dns:web', True)]"
json "[(w['identity'], w['keys_count']) for w in d['waiters']] == [('dns:admin', 2)]"
json "d['waiters'][0]['waited_ms'] <= d['holders'][0]['held_ms'] and d['waiters'][0]['address'].startswith('127.0.0.1:')"
expect_code 0 "$lockstep" status 'Nightly Build'
says '^holds  *the build .* dns:web .* run\\u00097$'
expect_code 0 "$lockstep" -o json list --held-longer-than 1h
json "d['locks'] == []"
expect_code 0 "$lockstep" -o json sessions
json "[(s['held_ms'] > 300, s['waited_ms']) for s in d['sessions'] if s['identity'] == 'dns:web'] == [(True, None)]"
expect_code 0 "$lockstep" -o json access show
json "[(i['bytes'], i['bytes_max']) for i in d['identities'] if i['section'] == 'web'] == [(5, 1024)]"

story "a request for several keys keeps its place on a free key"
expect_code 120 "$lockstep" lock other --try -- true
says "an earlier request for several keys"
expect_code 0 "$lockstep" force-release 'Nightly Build' --reason stuck
wait "$waiter" || fail "the waiter has not got its keys"
wait_until 10 "the loser in the audit log" has_logged 'lost_owner="the build" lost_identity=dns:web'

story "several keys: all or none, with a fence for each"
expect_code 0 "$lockstep" lock a --also b --also 'c c' -- sh -c '
    test "$LOCKSTEP_KEYS_COUNT $LOCKSTEP_KEY_3" = "3 c c" && "$0" check a "$LOCKSTEP_FENCE" &&
    "$0" check b "$LOCKSTEP_FENCE_2" && "$0" check "c c" "$LOCKSTEP_FENCE_3"' "$lockstep"
handle=$("$lockstep" acquire b --ttl 1m) || fail "b is still held"
expect_code 120 "$lockstep" lock a --also b --try -- true
says "^lockstep: b: HELD.*held for"
holders_are a 0 || fail "a refused request holds a key"
expect_code 120 "$lockstep" lock a -- "$lockstep" lock b --also a --wait 3s -- true
says 'a is held by the "lockstep lock" that started this command'
expect_code 0 "$lockstep" release "$handle"
expect_code 1 "$lockstep" lock a --also b -- "$lockstep" lock c -- printenv LOCKSTEP_FENCE_2
for words in "--also a" "--also b --shared" "--also b --note n" "--also b --value v" \
    "$(printf -- '--also k%d ' {1..16})" "--min-hold 1s --shared" "--min-hold 25h" "--note $(printf %01025d 0)"; do
    # shellcheck disable=SC2086 # several words
    expect_code 64 "$lockstep" lock a $words -- true
done

story "the loss of one key stops the command"
expect_code 121 "$lockstep" lock a --also b -- sh -c '"$0" force-release b --reason test; exec tail -f /dev/null' "$lockstep"
holders_are a 0 || fail "the other key is still held"

story "with min-hold, a short job runs once"
expect_code 0 "$lockstep" lock nightly --try --min-hold 1h -- true
expect_code 120 "$lockstep" lock nightly --try --min-hold 1h -- true
says "closed for another .*min-hold"
expect_code 0 "$lockstep" status nightly
says "(min-hold)"
expect_code 0 "$lockstep" -o json force-release nightly --reason again
json "d == {'count': 0, 'opened': True}"
expect_code 117 "$lockstep" force-release nightly --reason again
expect_code 0 "$lockstep" lock nightly --try --min-hold 200ms -- true
expect_code 0 "$lockstep" lock nightly --wait 1m -- true
