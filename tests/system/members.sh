#!/bin/bash
# A cluster grows from one node to three and shrinks again while clients are busy
# (docs/operations.md, "Add, remove or move a node").
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep, dir and bin
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"

seed=${LOCKSTEP_SEED:-$(($(date +%s) % 100000))}

next_fence()
{
    # shellcheck disable=SC2016 # for the inner shell
    "$lockstep" lock members/fence --ttl 10s -- sh -c 'echo "$LOCKSTEP_FENCE"'
}

# The digests change all the time under load.
healthy()
{
    "$lockstep" cluster status --check >/dev/null 2>&1
}

# Sets peer and client.
choose_addresses()
{
    local ports
    ports=$(PYTHONPATH="$source_dir/tests/support" python3 -c 'import cluster; print(*cluster.free_ports(2))')
    peer=127.0.0.1:${ports% *}
    client=127.0.0.1:${ports#* }
}

story "one node becomes three under load, and no client has an error to handle (seed $seed)"
start_cluster 1
"$bin/load_check" --endpoints "$LOCKSTEP_ENDPOINTS" --clients 30 --seconds 300 --seed "$seed" &
load=$!
children+=("$load")
before=$(next_fence)
for node in 2 3; do
    local_cluster add >"$dir/out" || fail "node $node is not added: $(cat "$dir/out")"
    says "^node $node is a member"
done
LOCKSTEP_ENDPOINTS=$(cat "$dir/cluster/endpoints")
wait_until 30 "the cluster to be healthy" healthy
expect_code 0 "$lockstep" cluster status --check

story "the command refuses what it cannot do, and changes nothing"
expect_code 119 "$lockstep" cluster add 2=127.0.0.1:7500/127.0.0.1:7400
says "REFUSED: the cluster has a member with this node-id"
expect_code 64 "$lockstep" cluster add 4
says 'allowed is NODE=PEER/CLIENT'
expect_code 119 "$lockstep" cluster add 4=0.0.0.0:7500/127.0.0.1:7400
says "REFUSED: an address is not valid"
expect_code 117 "$lockstep" cluster remove 9
says "node 9 is not a member of this cluster"
expect_code 0 "$lockstep" cluster status --check

story "a mistyped address of a new node changes nothing, and the corrected command adds it"
hold_refusing_address
choose_addresses
"$bin/lockstepd" --node-id=4 --cluster=local --data-dir="$dir/fourth" --listen="$client" --peer-listen="$peer" \
    --peers="$(grep -o '[0-9]=[0-9.:/]*' "$dir/cluster/node-1/lockstepd.conf" | tr '\n' ,)4=$peer/$client" 2>"$dir/fourth.log" &
fourth=$!
children+=("$fourth")
expect_code 119 "$lockstep" cluster add "4=$refusing/$client"
says "REFUSED: no new node answers at this address"
expect_code 119 "$lockstep" cluster add "4=$peer/$refusing"
says "REFUSED: correct the addresses .* 4=$peer/$client"
expect_code 117 "$lockstep" cluster remove 4
says "its members are 1, 2, 3"
expect_code 0 "$lockstep" cluster add "4=$peer/$client"
expect_code 0 "$lockstep" cluster remove 4
wait_until 30 "node 4 to end" has_ended "$fourth"

story "a node moves to other addresses"
choose_addresses
expect_code 0 "$lockstep" cluster move "3=$peer/$client"
says "^node 3 is known at its new addresses"
sed -i "s/^listen = .*/listen = $client/; s/^peer-listen = .*/peer-listen = $peer/" "$dir/cluster/node-3/lockstepd.conf"
local_cluster restart 3 >/dev/null || fail "node 3 does not start at its new addresses"
LOCKSTEP_ENDPOINTS=${LOCKSTEP_ENDPOINTS%,*},$client
wait_until 30 "the cluster to be healthy" healthy

story "three nodes become one again"
for node in 3 2; do
    local_cluster remove "$node" >"$dir/out" || fail "node $node is not removed: $(cat "$dir/out")"
    says "^node $node is removed"
done
after=$(next_fence)
((after > before)) || fail "fence $after was granted after fence $before"
kill -TERM "$load"
wait "$load" || fail "a client saw an error (seed $seed)"

story "a founding node stops when it is removed"
local_cluster remove >/dev/null
start_cluster 3
node=$(($(leader) % 3 + 1))
expect_code 0 "$lockstep" cluster remove "$node"
wait_until 30 "node $node to end" grep -q 'event=exit code=6 .*was removed' "$dir/cluster/node-$node/log"
