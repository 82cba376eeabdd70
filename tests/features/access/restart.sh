#!/bin/bash
# A node that has not caught up with a leader serves nothing by its access rules, old or missing.
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep and dir
. "$(dirname "$0")/../../system/lib.sh"
. "$(dirname "$0")/../../system/answers.sh"
tls=$dir/cluster/tls
export LOCKSTEPD_TLS=accept

as()
{
    "$lockstep" --identity "$tls/client-$1" "${@:2}"
}

local_cluster start --nodes 3 --tls >/dev/null 2>&1 || fail "the cluster does not start"
LOCKSTEP_ENDPOINTS=$(cat "$dir/cluster/endpoints")
export LOCKSTEP_ENDPOINTS
first=${LOCKSTEP_ENDPOINTS%%,*}
"$lockstep" certificates "$tls" --clients web,removed >/dev/null || fail "no certificates"
as admin acquire k --ttl 1h --value secret >/dev/null || fail "no value"
as admin access apply - <<<$'[web]\nidentity = dns:web\nread = *\n[old]\nidentity = dns:removed\nread = *' \
    >/dev/null || fail "no rules"

story "node 1 has the old rules in its snapshot, and starts alone"
local_cluster kill 3
for _ in 1 2; do # each from a follower, so that both nodes take a snapshot
    as admin cluster backup "$dir/backup" >/dev/null || fail "no backup"
    other=$((3 - $(leader)))
    wait_until 30 "a transfer" as admin cluster transfer "$other"
    wait_until 30 "the next leader" bash -c "[ \$('$source_dir/deploy/local-cluster' leader --dir '$dir/cluster') = $other ]"
done
as admin access apply - <<<$'[web]\nidentity = dns:web\nread = *' >/dev/null || fail "no new rules"
local_cluster stop
for node in 1 3; do # node 3 has no snapshot, and so no rules
    "$bin/lockstepd" --config "$dir/cluster/node-$node/lockstepd.conf" 2>"$dir/$node.log" &
    pid=$!
    children+=("$pid")
    address=$(cut -d , -f "$node" <<<"$LOCKSTEP_ENDPOINTS")
    wait_until 30 "the start of node $node" as admin -e "$address" status --stale k
    as removed -e "$address" --request-timeout 500ms status --stale k && fail "a removed identity reads"
    "$lockstep" -e "$address" --request-timeout 500ms list --stale && fail "a plain client reads"
    "$lockstep" -e "$address" --request-timeout 500ms cluster status && fail "a plain client gets the status"
    kill "$pid"
    wait "$pid" || fail "node $node did not stop cleanly"
done

story "with a leader, the new rules count"
local_cluster start >/dev/null 2>&1 || fail "the cluster does not start again"
expect_code 0 as web -e "$first" status --stale k
says secret
expect_code 116 as removed -e "$first" status --stale k
expect_code 116 "$lockstep" cluster backup "$dir/plain"
