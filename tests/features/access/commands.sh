#!/bin/bash
# "Set up rules" of docs/access.md as it is written, on three real nodes. Then: what each identity can
# do, a holder whose rule is removed, the audit log, and a search for secrets.
# shellcheck disable=SC1091,SC2154 # lib.sh sets bin, dir and source_dir
. "$(dirname "$0")/../../system/lib.sh"
export PATH=$bin:$PATH
cd "$dir" || exit 1
tls=$dir/cluster/tls

# The code block number $1 of the page.
block()
{
    awk -v wanted="$1" '/^```/ { fences++; next } fences == 2 * wanted - 1' "$source_dir/docs/access.md"
}

# expect NAME CODE TEXT WORD...: lockstep, with the identity NAME, exits with CODE and says TEXT.
expect()
{
    local name=$1 code=$2 text=$3 said
    shift 3
    said=$(LOCKSTEP_IDENTITY=$tls/client-$name lockstep "$@" 2>&1)
    equal "$?" "$code" "$name: lockstep $*: $said"
    printf '%s\n' "$said" >>messages
    [[ $said == *"$text"* ]] || fail "$name: lockstep $*: \"$said\" lacks \"$text\""
}

story "three nodes with the settings of the page"
local_cluster start --nodes 3 --tls >/dev/null || fail "the cluster does not start"
local_cluster stop >/dev/null
rm -r "$tls/client-admin"
uri=uri:spiffe://example.org
lockstep certificates "$tls" --clients "$uri/admin,$uri/web,$uri/oncall,stranger" >/dev/null || fail "no certificates"
nodes=()
for node in 1 2 3; do
    {
        sed '/^\[tls\]/,$d' "cluster/node-$node/lockstepd.conf"
        block 1 | sed "s|/etc/lockstep/tls|$tls/node-$node|"
    } >"$node.conf"
    lockstepd --config "$dir/$node.conf" --log-level debug --log-format json --audit all \
        --audit-file "$dir/audit-$node" 2>"$node.log" &
    children+=($!)
    nodes[node]=$!
done
LOCKSTEP_ENDPOINTS=$(cat cluster/endpoints)
export LOCKSTEP_ENDPOINTS LOCKSTEP_IDENTITY=$tls/client-admin
expect stranger 0 "" lock anything -- true
expect stranger 116 "dns:stranger is not in the setting administrators" access show

story "the commands of the page"
block 2 >access.conf
block 3 | bash -e >printed || fail "a command failed: $(cat printed)"
for line in '^allowed by \[web\] lock = deploy/web/$' '^+ \[ci\] rate-max = 200$' '^observing' '^applied$' ' web .* 0/1000 '; do
    grep -q "$line" printed || fail "no line $line in: $(cat printed)"
done
mkdir "$tls/client-ci" "$tls/client-wrong"
cp "$tls/ca.crt" "$tls/client-ci"
cp "$tls/ca.crt" "$tls/client-wrong"
password=$(grep '^ci\.' printed)
printf '%s\r\n' "$password" >"$tls/client-ci/password"
printf '%s\n' "${password%.*}.planted-in-the-place-of-a-secret" >"$tls/client-wrong/password"
lockstep access show --rules | cmp - access.conf || fail "the stored rules differ"
expect admin 0 "no changes" access diff access.conf
expect admin 0 '"locks_max": 1000' -o json access show

story "each identity can do what its section allows"
expect web 0 "" lock deploy/web/1 -- true
expect web 0 "" list deploy/
expect web 116 "[web] in the access rules may not lock deploy/db" lock deploy/db -- true
expect web 116 "may not read all keys (*)" sessions
expect ci 0 "" lock ci/1 -- true
expect wrong 116 "of ci is wrong" lock ci/1 -- true
expect stranger 116 "do not list dns:stranger" lock ci/1 -- true
expect stranger 116 "do not list dns:stranger" cluster status
expect oncall 117 "nobody holds" force-release ci/1 --reason 'a "test"'
expect oncall 116 "for administrators" cluster transfer

story "mistakes"
expect admin 116 "[ci] may not lock it" access check access.conf ci lock ci
expect admin 64 "line 2: unknown setting \"lok\"; did you mean lock?" access apply <(printf '[a]\nlok = a\n')
expect admin 64 "it has no section" access apply /dev/null
expect admin 64 "allowed are 65536 bytes" access apply /dev/zero
expect admin 64 "usage: lockstep access diff FILE" access diff access.conf --observe
expect admin 117 "identity = password" access password web

story "quotas, from a file of the largest size"
{
    sed 's/^rate-max.*/locks-max = 2\nttl-max = 10m/' access.conf
    yes '# padding'
} | head -c 65536 >large.conf
expect admin 0 "- [ci] rate-max = 200" access apply large.conf
handle=$(lockstep --identity "$tls/client-ci" acquire ci/handle --ttl 5m) || fail "no handle"
mkfifo finish
lockstep --identity "$tls/client-ci" lock ci/held --ttl 30s -- sh -c 'touch started; read -r _ <finish' 2>>messages &
holder=$!
children+=("$holder")
wait_until 30 "the start of the command" test -e started
expect ci 119 "password:ci would exceed its quota locks-max, which is 2" lock ci/3 --try --request-timeout 2s -- true
expect ci 116 "ttl-max, which is 600000ms" lock ci/3 --ttl 1h -- true
expect ci 116 "was renewed for 600000ms" extend - --ttl 1h <<<"$handle"
expect web 116 "" release - <<<"$handle"
for pid in "${children[@]}"; do
    cat "/proc/$pid/cmdline" "/proc/$pid/environ"
done >processes

story "a removed identity keeps its locks through a failover, and returns them"
for node in 1 2 3; do
    mv "audit-$node" "audit-$node.old"
done
expect admin 0 "- [ci] identity = password" access apply <(sed '/^\[ci\]/,/^$/d' access.conf)
lockstep cluster backup backup >/dev/null || fail "no backup"
first=$(lockstep -o json cluster status | python3 -c 'import json, sys; print(json.load(sys.stdin)["leader_id"])')
kill "${nodes[first]}"
wait "${nodes[first]}" || fail "the leader did not stop cleanly"
unset 'nodes[first]'
expect ci 116 "is no longer valid" lock ci/3 -- true
expect ci 0 "" extend - --ttl 5m <<<"$handle"
expect ci 0 "" release - <<<"$handle"
echo >finish
wait "$holder" || fail "the holder lost its lock: $(cat messages)"
holders_are ci/held 0 || fail "the holder did not release its lock"
for pid in "${nodes[@]}"; do
    kill "$pid"
    wait "$pid" || fail "a node did not stop cleanly"
done

story "the audit log"
"$source_dir/tests/features/access/log_fields.py" audit-* ./?.log || fail "a line is not JSON, or has a field twice"
for line in "admin_answer.*$uri/admin.*$(sha256sum access.conf | cut -c 1-64)\",\"observe\":false,\"result\":\"OK" \
    'rejected.*"peer":"127.*/web".*"key":"deploy/db","result":"DENIED"' 'granted.*password:ci.*ci/held'; do
    grep -q "$line" audit-?.old || fail "the audit log lacks $line"
done
grep -q 'grant_ended.*ci/held.*released' audit-? || fail "no new file after the rotation"
grep -q 'admin_answer.*cluster.backup' audit-? || fail "the backup is not in the audit log"

story "no secret is in logs, messages, process lists, data directories or the backup"
python3 - "${password##*.}" "$handle" "$tls"/*/*.key <<'END' || fail "a secret has leaked"
import pathlib, re, sys
in_hex = [sys.argv[1], re.search("[0-9a-f]{32}", sys.argv[2])[0]]
secrets = [b"planted-in-the-place"] + [text.encode() for text in in_hex] + [bytes.fromhex(text) for text in in_hex]
secrets += [pathlib.Path(key).read_bytes().splitlines()[2] for key in sys.argv[3:]]
has_rules = 0
for path in pathlib.Path().rglob("*"):
    if path.is_file() and "tls" not in path.parts and path.name != "printed":
        data = path.read_bytes()
        has_rules += path.parts[0] == "cluster" and b"identity = password" in data
        assert not any(secret in data for secret in secrets), path
assert has_rules >= 2, "the search did not see the raft logs"
END
