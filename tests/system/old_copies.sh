#!/bin/bash
# A node is reset to an old copy of its data directory, like a virtual machine to its snapshot
# (docs/operations.md, "Replace a node").
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep, dir and bin
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"

seed=${LOCKSTEP_SEED:-$(($(date +%s) % 100000))}
fence=0

# The fence of a new grant is greater than all before it.
check_fence()
{
    local before=$fence
    # shellcheck disable=SC2016 # for the inner shell
    fence=$("$lockstep" lock copies/fence --wait 60s -- sh -c 'echo "$LOCKSTEP_FENCE"')
    ((fence > before)) || fail "fence \"$fence\" was granted after fence $before"
}

all_threads_stopped()
{
    ! grep -q 'State:[[:space:]]*[^T[:space:]]' "/proc/$1"/task/*/status
}

take_copy()
{
    local pid
    pid=$(pid_of_node "$1")
    kill -STOP "$pid"
    wait_until 20 "node $1 to stop" all_threads_stopped "$pid"
    cp -r "$dir/cluster/node-$1/data" "$dir/copy"
    kill -CONT "$pid"
}

reset_to_copy()
{
    local_cluster kill "$1"
    rm -rf "$dir/cluster/node-$1/data"
    mv "$dir/copy" "$dir/cluster/node-$1/data"
}

# Hands leadership to the node if it does not have it yet.
leads()
{
    [ "$(local_cluster leader)" = "$1" ] && return
    "$lockstep" cluster transfer "$1"
    return 1
}

is_named()
{
    "$lockstep" cluster status --check >"$dir/out" 2>&1
    (($? == 119)) && grep -q "OUTDATED: node $1 came back with an old copy" "$dir/out"
}

# reset_and_repair NODE LEADER
reset_and_repair()
{
    local node=$1 second=$(($1 % 3 + 1)) begin
    take_copy "$node"
    wait_until 30 "node $2 to lead" leads "$2"
    expect_code 0 "$lockstep" acquire "copies/held-$node" --ttl 1h
    check_fence
    wait_until 30 "all nodes to have the lock" "$lockstep" cluster status --check
    sleep 2 # tidy: sleep because nodes tell each other once a second how much they have on disk
    reset_to_copy "$node"
    begin=$(now_ms)
    local_cluster restart "$node" >/dev/null 2>&1
    wait_until 10 "status to name node $node" is_named "$node"
    printf '  named after %s ms\n' $(($(now_ms) - begin))
    grep -q "node $node has an old copy" "$dir"/cluster/node-*/log || fail "no log names node $node"
    wait_until 10 "node $node to end" grep -q 'event=exit code=6 ' "$dir/cluster/node-$node/log"

    local_cluster replace "$node" >"$dir/out" || fail "node $node is not replaced"
    expect_code 0 "$lockstep" cluster status --check

    wait_until 30 "node $node to lead" leads "$node" # so that its own state decides
    local_cluster kill "$second"
    expect_code 120 "$lockstep" lock "copies/held-$node" --try -- true
    check_fence
    local_cluster restart "$second" >/dev/null || fail "node $second does not come back"
}

export LOCKSTEPD_LOG_SEGMENT=1MiB # less to copy
start_cluster 3
"$bin/load_check" --endpoints "$LOCKSTEP_ENDPOINTS" --clients 30 --seconds 300 --seed "$seed" &
load=$!
children+=("$load")
check_fence

story "a leader is reset under load, named and replaced; then a second node fails (seed $seed)"
first=$(leader)
reset_and_repair "$first" "$first"

story "the same with a follower"
reset_and_repair $(((first + 1) % 3 + 1)) "$first"
kill -TERM "$load"
wait "$load" || fail "a client saw an error (seed $seed)"

story "nodes that know nothing of the reset forget a lock, but repeat no fence"
old=$(leader)
absent=$((old % 3 + 1))
witness=$((absent % 3 + 1))
local_cluster kill "$absent"
take_copy "$old"
expect_code 0 "$lockstep" acquire copies/forgotten --ttl 1h
check_fence
local_cluster kill "$witness"
reset_to_copy "$old"
local_cluster restart "$absent" >/dev/null & # waits for a leader, which needs both
starting=$!
children+=("$starting")
local_cluster restart "$old" >/dev/null || fail "the two nodes elect no leader"
wait "$starting" || fail "node $absent does not come back"
check_fence
expect_code 0 "$lockstep" lock copies/forgotten --try -- true
