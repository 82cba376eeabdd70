#!/bin/bash
# What the command line prints: no secret gets lost, and nobody's text steers the terminal.
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep, bin and dir
. "$(dirname "$0")/../../system/lib.sh"
. "$(dirname "$0")/../../system/answers.sh"
tls=$dir/cluster/tls

local_cluster start --nodes 1 --tls >/dev/null 2>&1 || fail "the cluster does not start"
LOCKSTEP_ENDPOINTS=$(cat "$dir/cluster/endpoints")
export LOCKSTEP_ENDPOINTS LOCKSTEP_IDENTITY=$tls/client-admin
"$lockstep" access apply - <<<$'[ci]\nidentity = password\nlock = *' >/dev/null || fail "no rules"
mkdir "$dir/ci"
cp "$tls/ca.crt" "$dir/ci"

full() { "$lockstep" "$@" >/dev/full; }
closed() { "$lockstep" "$@" >&-; }
unread()
{
    python3 -c '
import os, subprocess, sys
reader, writer = os.pipe()
os.close(reader)
sys.exit(subprocess.call(sys.argv[1:], stdout=writer))' "$lockstep" "$@"
}

story "if the new password cannot be written, the old one stays"
for broken in full closed unread; do
    "$lockstep" access password ci >"$dir/ci/password" || fail "no password"
    expect_code 119 "$broken" access password ci
    says "the old one stays valid"
    expect_code 119 "$broken" -o json access password ci
    expect_code 0 "$lockstep" --identity "$dir/ci" lock k -- true
done
expect_code 117 "$lockstep" access password cj
[ ! -s "$dir/out" ] || fail "a password was printed for an unknown section"

story "a lock whose handle cannot be written is released"
for broken in full closed unread; do
    expect_code 119 "$broken" acquire k --ttl 1h
    holders_are k 0 || fail "$broken: the lock is held"
done

story "other commands lose nothing with their output, and say that they took effect"
expect_code 119 full certificates "$tls" --clients web
says "the command itself has succeeded"
[ -s "$tls/client-web/client.key" ] || fail "the key is lost"

is_harmless()
{
    ! LC_ALL=C grep -qE $'\e|\xe2\x80[\xa8\xae]|\xc2\x9b' "$dir/out" "$dir/err" ||
        fail "$1 prints unsafe characters"
}

story "owners and invalid keys are escaped"
owner=$'a\xe2\x80\xaeb\xe2\x80\xa8\xc3\xb6'
"$lockstep" lock held --value $'\xc2\x9b' -- true || fail "no value"
"$bin/owned_lock" "$owner" held || fail "no lock"
for format in text json; do
    for words in "status held" list sessions "acquire held --ttl 1h --try"; do
        # shellcheck disable=SC2086 # several words
        "$lockstep" -o "$format" $words >"$dir/out" 2>"$dir/err"
        is_harmless "$words"
        says $'a\\\\u202eb\\\\u2028\xc3\xb6'
    done
    for words in status list "acquire --ttl 1h" "force-release --reason r" "lock k" cluster help; do
        # shellcheck disable=SC2086 # several words
        expect_code 64 "$lockstep" -o "$format" $words $'/\e[2J\xc2\x9b'
        is_harmless "$words"
    done
done
expect_code 0 "$lockstep" -o json status held
json "d['holders'][0]['owner'] == 'a\u202eb\u2028\u00f6' and d['value'] == '\u009b'"
