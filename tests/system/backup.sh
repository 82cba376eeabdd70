#!/bin/bash
# `lockstep cluster backup`: it has everything that was acknowledged before, and FILE is replaced as a whole or not at all.
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep, dir, bin and binary_dir
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"

seed=${LOCKSTEP_SEED:-$(($(date +%s) % 100000))}
file=$dir/files/state.snap
mkdir "$dir/files"

# The number of the node that gave the last backup, from the command's line.
giver()
{
    sed -n 's/.* bytes, from node \([0-9]*\)$/\1/p' "$dir/out"
}

is_stopped()
{
    grep -q 'State:[[:space:]]*T' "/proc/$1/status"
}

# Begin a backup that stops when it has the first piece. Sets backup_pid, and giving to the node that it comes from.
begin_backup()
{
    local node
    env LD_PRELOAD="$binary_dir/tests/system_stopped_write.so" ASAN_OPTIONS="${ASAN_OPTIONS:-}:verify_asan_link_order=0" \
        "$lockstep" cluster backup "$file" >"$dir/out" 2>"$dir/err" &
    backup_pid=$!
    children+=("$backup_pid")
    wait_until 60 "the first piece of a backup" is_stopped "$backup_pid"
    giving=
    for node in 1 2 3; do
        if [ "$(grep -c 'event=backup_begun' "$dir/cluster/node-$node/log")" != "$(grep -c 'event=backup_sent' "$dir/cluster/node-$node/log")" ]; then
            giving=$node
        fi
    done
    [ -n "$giving" ] || fail "no node is in the middle of a backup"
}

# The only thing in the directory is the last complete backup.
untouched()
{
    equal "$(ls -A "$dir/files")" state.snap "files"
    equal "$(sha256sum <"$file")" "$sum" "the former backup"
}

is_whole()
{
    equal "$("$bin/backup_check" holds "$1" kept/3)" "number 3" "the value in $1"
}

start_cluster 3
"$bin/backup_check" fill "$LOCKSTEP_ENDPOINTS" 100 || fail "the locks get no values"

story "under load, a backup has each lock that was acknowledged before it began (seed $seed)"
"$bin/load_check" --endpoints "$LOCKSTEP_ENDPOINTS" --clients 20 --seconds 300 --seed "$seed" &
load=$!
children+=("$load")
for ((i = 0; i < 4; i++)); do
    "$lockstep" acquire "kept/$i" --ttl 1h --value "number $i" >/dev/null || fail "acquire"
    expect_code 0 "$lockstep" cluster backup "$file"
    says "^$file: everything up to log entry [0-9]*, [0-9]* bytes, from node [123]$"
    equal "$("$bin/backup_check" holds "$file" "kept/$i")" "number $i" "the value in the backup"
done
equal "$(stat -c %a "$file")" 600 "the permissions of the file"
kill -TERM "$load"
wait "$load" || fail "a client had an error to handle"
expect_code 0 "$lockstep" -o json cluster backup "$file"
json "d['bytes'] == $(stat -c %s "$file") and d['index'] > 0 and d['node_id'] in (1, 2, 3) and d['file'] == '$file'"
sum=$(sha256sum <"$file")

story "an interrupted backup leaves the former one, and its node is free for the next client"
signals=(HUP TERM) # bash lets its jobs ignore SIGINT
if python3 -c 'import os, sys; os.open(sys.argv[1], os.O_TMPFILE | os.O_RDWR)' "$dir/files" 2>/dev/null; then
    signals+=(KILL) # backup_file W2
fi
for signal in "${signals[@]}"; do
    begin_backup
    kill -"$signal" "$backup_pid"
    kill -CONT "$backup_pid" 2>/dev/null
    wait "$backup_pid" && fail "the interrupted backup says that it is complete"
    untouched
done

story "another client is served by another node meanwhile, and a node that is killed by another one, too"
begin_backup
expect_code 0 "$lockstep" cluster backup "$dir/other.snap"
[ "$(giver)" != "$giving" ] || fail "node $giving gives two backups at a time"
begun_by=$giving
local_cluster kill "$begun_by"
kill -CONT "$backup_pid"
wait "$backup_pid" || fail "the backup does not go on with another node: $(cat "$dir/err")"
"$bin/backup_check" holds "$file" kept/3 >/dev/null || fail "the backup of another node is not whole"
local_cluster restart "$begun_by" >/dev/null || fail "node $begun_by does not come back"
sum=$(sha256sum <"$file")

story "what keeps FILE from being written is named, and FILE stays as it is"
expect_code 119 bash -c "ulimit -f 64; '$lockstep' cluster backup '$file'"
says "no space for $file, which needs 1 MB"
untouched
expect_code 119 "$lockstep" cluster backup "$dir/files"
says "is not a regular file"
expect_code 119 "$lockstep" cluster backup "$dir/missing/state.snap"
says "cannot open the directory of $dir/missing/state.snap: No such file or directory"
expect_code 64 "$lockstep" cluster backup
says "needs the name of a file"
if [ "$(id -u)" != 0 ]; then
    chmod a-w "$dir/files"
    expect_code 119 "$lockstep" cluster backup "$file"
    says "cannot create a file beside $file: Permission denied"
    chmod u+w "$dir/files"
fi
untouched

story "links are followed, and stay"
ln -s links/second "$dir/first"
mkdir "$dir/links"
ln -s ../linked.snap "$dir/links/second"
for _ in new existing; do
    expect_code 0 "$lockstep" cluster backup "$dir/first"
    [[ -L $dir/first && -L $dir/links/second ]] || fail "a link was replaced"
    is_whole "$dir/linked.snap"
done
ln -s loop "$dir/loop"
expect_code 119 "$lockstep" cluster backup "$dir/loop"

story "standard output, descriptors and pipes get the backup and nothing else"
ln -s /proc/self/fd/1 "$dir/output"
for word in - "$dir/output"; do
    expect_code 0 "$lockstep" cluster backup "$word"
    says "everything up to log entry .*, $(stat -c %s "$dir/out") bytes"
    is_whole "$dir/out"
done
[ -L "$dir/output" ] || fail "the link to standard output was replaced"
"$lockstep" -o json cluster backup - 2>/dev/null | cat >"$dir/piped" || fail "no backup into a pipe"
is_whole "$dir/piped"
exec 7>"$dir/deleted"
rm "$dir/deleted"
expect_code 0 "$lockstep" cluster backup /dev/fd/7
is_whole /dev/fd/7
exec 7>&-
mkfifo "$dir/fifo"
cat "$dir/fifo" >"$dir/piped" &
children+=($!)
expect_code 0 "$lockstep" cluster backup "$dir/fifo"
wait $!
is_whole "$dir/piped"

story "a stream that fails is reported, and a terminal is refused"
expect_code 0 "$lockstep" cluster backup /dev/null
expect_code 119 "$lockstep" cluster backup /dev/full
says "No space left on device"
expect_code 119 bash -c "'$lockstep' cluster backup - >&-"
for word in - /dev/tty; do
    expect_code 64 python3 -c 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))' \
        "$lockstep" cluster backup "$word" </dev/null
    says "is a terminal"
done

story "only an empty file or a backup is overwritten without --force"
echo notes >"$dir/notes"
expect_code 119 "$lockstep" cluster backup "$dir/notes"
equal "$(head -c 6 "$dir/notes")" notes "a file that is no backup"
expect_code 0 "$lockstep" cluster backup "$dir/notes" --force
is_whole "$dir/notes"
expect_code 0 "$lockstep" cluster backup "$(mktemp -p "$dir")"

story "without a leader, nobody can say what was acknowledged: there is no backup"
for node in 1 2; do
    local_cluster kill "$node"
done
expect_code 122 "$lockstep" --request-timeout 2s cluster backup "$file"
untouched
