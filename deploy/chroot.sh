# shellcheck shell=bash disable=SC2154,SC2016
# Makes and enters chroots of Debian, for deploy/try-in-debian and tests/packages.
# The caller defines say() and fail(), and sets suite, chroot (the folder) and inside (the working
# directory of commands).

check_machine()
{
    [ "$(id -u)" -eq 0 ] || fail "a chroot can only be made by root"
    for tool in debootstrap git unshare ip; do
        command -v "$tool" >/dev/null || fail "$tool is missing (packages: debootstrap git util-linux iproute2)"
    done
    mirror=$(apt-get indextargets --format '$(ORIGIN) $(LABEL) $(COMPONENT) $(CREATED_BY) $(REPO_URI)' |
        sed -n 's/^Debian Debian main Packages //p' | head -n 1)
    [ -n "$mirror" ] || fail "apt knows no Debian mirror here (has \"apt-get update\" been run?)"
}

# What apt in the chroot needs to reach the mirror as this machine does.
copy_apt_access()
{
    mkdir -p "$chroot/etc/apt/apt.conf.d" "$chroot/etc/ssl/certs" "$chroot/usr/local/share/ca-certificates"
    apt-config dump | grep -E '^Acquire::(https?|Check-Valid-Until|Check-Date|Proxy|Retries)' \
        >"$chroot/etc/apt/apt.conf.d/00machine" || true
    cp -L /etc/resolv.conf "$chroot/etc/resolv.conf"
    if [ -e /etc/ssl/certs/ca-certificates.crt ]; then
        cp -L /etc/ssl/certs/ca-certificates.crt "$chroot/etc/ssl/certs/"
    fi
    find /usr/local/share/ca-certificates -name '*.crt' -exec cp -t "$chroot/usr/local/share/ca-certificates" {} +
}

# Anybody can create these names in a temporary directory, and root would write to them and run them.
check_own()
{
    local path
    for path in "$chroot" "$chroot.log" "$chroot.lock"; do
        [ ! -L "$path" ] || fail "$path is a link: remove it, or choose another directory"
        [ ! -e "$path" ] || [ -O "$path" ] || fail "$path is somebody else's: choose another directory"
    done
}

# rm --one-file-system does not stop at a bind mount of the same file system.
check_unmounted()
{
    ! cut -d ' ' -f 5 /proc/self/mountinfo | grep -qF "$(realpath -m "$chroot" | sed 's/ /\\040/g')/" ||
        fail "something is mounted inside $chroot: unmount it first"
}

# A base system is complete when the mark is there; half a one has a log beside it, and is made anew.
make_chroot()
{
    check_own
    check_unmounted
    if [ -e "$chroot/etc/lockstep-chroot" ]; then
        say "using $chroot"
        return
    fi
    [ -e "$chroot.log" ] || [ -z "$(ls -A "$chroot" 2>/dev/null)" ] ||
        fail "$chroot is not a chroot that this program has made: move it away"
    rm -rf --one-file-system "$chroot"
    mkdir -p "$chroot"
    say "making $chroot from $mirror"
    unshare --mount -- debootstrap --variant=minbase "$suite" "$chroot" "$mirror" >"$chroot.log" 2>&1 ||
        {
            tail -n 20 "$chroot.log" >&2
            fail "debootstrap failed; all it said is in $chroot.log"
        }
    touch "$chroot/etc/lockstep-chroot"
    rm -f "$chroot.log"
}

# Run a command in the chroot; $1 says with which network, "machine" or "none".
enter()
{
    local net=()
    [ "$1" = machine ] || net=(--net)
    shift
    local environment=(HOME=/var/tmp PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
        TERM="${TERM:-dumb}")
    local variable
    for variable in http_proxy https_proxy no_proxy HTTP_PROXY HTTPS_PROXY NO_PROXY; do
        [ -z "${!variable:-}" ] || environment+=("$variable=${!variable}")
    done
    # The first shell prepares the namespaces, and only then goes into the chroot.
    unshare --mount --pid --fork --kill-child --ipc --uts "${net[@]}" -- sh -euc '
        chroot=$1
        inside=$2
        shift 2
        mount --make-rprivate /
        mount --rbind /dev "$chroot/dev"
        mount -t tmpfs tmpfs "$chroot/dev/shm"
        mount -t proc proc "$chroot/proc"
        mount -t sysfs -o ro sysfs "$chroot/sys"
        ip link set lo up
        exec chroot "$chroot" env -i "$@"
    ' sh "$chroot" "$inside" "${environment[@]}" sh -c 'cd "$0" && exec "$@"' "$inside" "$@" </dev/null
}
