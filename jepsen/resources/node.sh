#!/bin/sh
# One node of a test, in the directory of this script. Runs on the node's machine, as root. See usage().
set -eu

dir=$(cd "$(dirname "$0")" && pwd)

usage()
{
    cat <<END
usage: node.sh COMMAND [ARGUMENT...]

Set-up
  configure NUMBER ADDRESS...
                  write the settings of node NUMBER, in a cluster of all ADDRESSes
  option OPTION   add an option of lockstepd, such as --io-uring=off
  preload FILE    load a library into the node
  small-disk      put the data on a file system of 64 MiB, in small files, for fill
  netem           fail if the kernel cannot make links slow
  remove          kill the node, and remove all that this script has made

Faults
  start           start the node if it does not run
  kill            SIGKILL, and wait for the end
  pause, resume   SIGSTOP, SIGCONT
  clock xRATE     restart the node with clocks that run RATE times as fast. Needs libfaketime
  clock +SECONDS  move its time of day. The first of these commands restarts the node
  clock right     give it the machine's clocks again
  fill, free      fill the disk; take that back, and restart the node
  cut ADDRESS...  drop all packets from these addresses. Needs nft
  heal            take that back

What a fault has done
  state           running, stopped or absent
  rate            the rate that libfaketime gives the running node, such as x1.01
  ahead           by how many seconds the time in the node's log is ahead of the machine's
  disk-errors     the lines of the log that say that a full disk has ended the node
  dropped         how many packets cut has dropped
  queues          the kernel's counters of queued packets, with those of netem
END
}

# The node's pid, if it runs.
pid()
{
    read -r number 2>/dev/null <"$dir/pid" && [ "$(cat "/proc/$number/comm" 2>/dev/null)" = lockstepd ] && echo "$number"
}

configure()
{
    number=$1
    shift
    peers=
    count=0
    for address; do
        count=$((count + 1))
        peers="$peers${peers:+,}
    $count=$address:7500/$address:7400"
        [ "$count" -ne "$number" ] || own=$address
    done
    cat >"$dir/lockstepd.conf" <<END
[node]
node-id = $number
cluster = jepsen
data-dir = $dir/disk/data
[clients]
listen = $own:7400
[replication]
peer-listen = $own:7500
peers =$peers
[proposals]
check-invariants = always
END
    mkdir -p "$dir/disk"
    touch "$dir/log" "$dir/options" "$dir/preload"
    LD_LIBRARY_PATH="$dir/lib" "$dir/lockstepd" --config "$dir/lockstepd.conf" --check-config >/dev/null
}

# The node reserves a log segment in advance, so it meets a full disk only when it needs another.
small_disk()
{
    mountpoint -q "$dir/disk" || mount -t tmpfs -o size=64m lockstep "$dir/disk"
    printf '%s\n' --log-segment=1MiB --snapshot-after=4MiB --log-trailing=4MiB >>"$dir/options"
}

# In a subshell, so that only the node gets the variables.
start()
(
    ! pid >/dev/null || exit 0
    preload=$(cat "$dir/preload")
    if [ -e "$dir/rate" ] || [ -e "$dir/offset" ]; then
        set -- /usr/lib/*/faketime/libfaketime.so.1
        [ -e "$1" ] || {
            echo "libfaketime is missing: install the package faketime" >&2
            exit 1
        }
        preload="$preload $1"
        if [ -e "$dir/rate" ]; then
            FAKETIME="+0 $(cat "$dir/rate")"
            export FAKETIME
        else
            export FAKETIME_TIMESTAMP_FILE="$dir/offset" FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1
        fi
    fi
    set -- --config "$dir/lockstepd.conf"
    while read -r option; do
        set -- "$@" "$option"
    done <"$dir/options"
    LD_LIBRARY_PATH="$dir/lib" setsid env LD_PRELOAD="$preload" "$dir/lockstepd" "$@" </dev/null >>"$dir/log" 2>&1 &
    echo "$!" >"$dir/pid"
    # The process has its name a moment later, and other commands know it by that.
    while kill -0 "$!" 2>/dev/null && ! pid >/dev/null; do :; done
)

kill_node()
{
    number=$(pid) || return 0
    kill -9 "$number"
    tail --sleep-interval=0.05 --pid="$number" -f /dev/null
}

set_clock()
{
    case "$1" in
    right)
        rm -f "$dir/offset" "$dir/rate"
        pid >/dev/null || return 0
        ;;
    x*)
        rm -f "$dir/offset"
        echo "$1" >"$dir/rate"
        ;;
    *)
        # A running node reads the file at any moment, and notices a new offset.
        echo "$1" >"$dir/offset.new"
        if [ -e "$dir/offset" ]; then
            mv "$dir/offset.new" "$dir/offset"
            return
        fi
        rm -f "$dir/rate"
        mv "$dir/offset.new" "$dir/offset"
        ;;
    esac
    kill_node
    start
}

show_state()
{
    number=$(pid) || number=none
    case $(cut -d ' ' -f 3 "/proc/$number/stat" 2>/dev/null) in
    '' | Z | X) echo absent ;;
    T) echo stopped ;;
    *) echo running ;;
    esac
}

show_rate()
{
    number=$(pid) && grep -qs libfaketime "/proc/$number/maps" || return 0
    tr '\0' '\n' <"/proc/$number/environ" | sed -n 's/^FAKETIME=+0 //p'
}

# SIGUSR1 only makes the node write a line. Prints nothing if none comes within five seconds.
show_ahead()
{
    seen=$(wc -l <"$dir/log")
    signal_node -USR1
    for _ in $(seq 100); do
        time=$(sed -n "1,${seen}d; s/^ts=\([^ ]*\) .* event=signal_ignored .*/\1/p" "$dir/log" | tail -n 1)
        if [ -n "$time" ]; then
            echo $(($(date -d "$time" +%s) - $(date +%s)))
            return
        fi
        sleep 0.05 # tidy: sleep because the log can only be polled
    done
}

cut_off()
{
    nft -f - <<END
table ip lockstep {
    chain input {
        type filter hook input priority 0
        ip saddr { $(IFS=, && echo "$*") } counter drop
    }
}
END
}

has_cut()
{
    nft list table ip lockstep >/dev/null 2>&1
}

heal()
{
    ! has_cut || nft delete table ip lockstep
}

show_dropped()
{
    if has_cut; then
        nft list table ip lockstep | awk '{ for (i = 1; i < NF; i++) if ($i == "packets") sum += $(i + 1) } END { print sum + 0 }'
    else
        echo 0
    fi
}

check_netem()
{
    if ! tc qdisc add dev lo root netem delay 1ms 2>/dev/null; then
        echo "this kernel has no netem, which the fault packet needs" >&2
        exit 1
    fi
    tc qdisc del dev lo root
}

signal_node()
{
    ! number=$(pid) || kill "$1" "$number"
}

remove()
{
    kill_node
    heal
    ! mountpoint -q "$dir/disk" || umount "$dir/disk"
    rm -rf "$dir/disk" "$dir/log" "$dir/pid" "$dir/rate" "$dir/offset" "$dir/options" "$dir/preload" \
        "$dir/lockstepd.conf"
}

command=${1:-help}
[ $# -eq 0 ] || shift
case "$command" in
configure) configure "$@" ;;
option) echo "$1" >>"$dir/options" ;;
preload) echo "$1" >"$dir/preload" ;;
small-disk) small_disk ;;
start) start ;;
kill) kill_node ;;
pause) signal_node -STOP ;;
resume) signal_node -CONT ;;
clock) set_clock "$1" ;;
fill) cat /dev/zero >>"$dir/disk/balloon" 2>/dev/null || true ;;
free)
    # A node that has just met the full disk still runs, but will end.
    kill_node
    rm -f "$dir/disk/balloon"
    start
    ;;
cut) cut_off "$@" ;;
heal) heal ;;
state) show_state ;;
rate) show_rate ;;
ahead) show_ahead ;;
disk-errors) sed -n '/ event=exit .*disk full/p' "$dir/log" ;;
dropped) show_dropped ;;
queues) tc -s qdisc show ;;
netem) check_netem ;;
remove) remove ;;
help | --help) usage ;;
*)
    echo "node.sh: there is no command \"$command\"; see --help" >&2
    exit 2
    ;;
esac
