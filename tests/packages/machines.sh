# shellcheck shell=bash disable=SC2154,SC2016
# Machines with systemd, made of namespaces. Machine N has the address 10.0.0.N, on a bridge without
# a connection to any other network.

# Runs the command in new namespaces, which take all processes and mounts with them when it ends.
isolate() # COMMAND...
{
    local hierarchy
    hierarchy=$(findmnt -nf -t cgroup2 -o TARGET) || skip "cgroup2 is not mounted"
    cgroups=$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/lockstep-machines-$$
    mkdir "$cgroups" || skip "cannot make a cgroup"
    scratch=$(mktemp -d "$store/machines.XXXXXX")
    trap 'rm -rf --one-file-system "$scratch"; wait_until find "$cgroups" -type d -delete' EXIT
    export cgroups scratch
    unshare --net --mount-proc --pid --fork --kill-child -- "$@"
}

make_network()
{
    mount -t tmpfs tmpfs /run
    ip link add switch up type bridge
}

# Runs shell commands on a machine, as root, in the directory with the packages.
on() # MACHINE COMMANDS
{
    nsenter --all --target "${init[$1]}" env -i PATH=/usr/sbin:/usr/bin LC_ALL=C.UTF-8 \
        DEBIAN_FRONTEND=noninteractive bash -ec "cd /packages; $2"
}

start_machine() # MACHINE
{
    local disk name
    disk=$(mktemp -d "$scratch/XXXXXX")
    name=${disk##*/}
    mkdir "$disk"/{upper,work,root} "$cgroups/$name"
    mount -t overlay overlay "$disk/root" \
        -o "lowerdir=$store/machine,upperdir=$disk/upper,workdir=$disk/work"
    : >"$disk/root/etc/resolv.conf"
    rm -f "$disk/root"/etc/systemd/system/timers.target.wants/*
    ip netns add "$name"
    ip link add "port$1" up master switch type veth peer eth0 address "2:0:0:0:0:$1" netns "$name"
    ip -n "$name" address add "10.0.0.$1/24" dev eth0
    ip -n "$name" link set eth0 up
    (
        echo 0 >"$cgroups/$name/cgroup.procs"
        exec nsenter --net="/run/netns/$name" \
            unshare --mount --pid --fork --ipc --uts --cgroup "$here/boot" "$disk/root"
    ) &
    wait_until pgrep -x -P $! systemd
    init[$1]=$(pgrep -P $!)
    wait_until on "$1" 'systemctl is-active multi-user.target'
}

destroy_machine() # MACHINE
{
    ip link delete "port$1"
    kill -KILL "${init[$1]}"
}
