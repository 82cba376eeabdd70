# shellcheck shell=bash disable=SC1091,SC2034
# The start of each test in this folder. Its first argument is the suite, bookworm or trixie.
#
# The test "prepare" keeps these folders in $store, for the other tests and for its next run:
#
#   base      a minimal Debian
#   builder   base with the build tools
#   machine   base with systemd. The packages are in /packages, their dependencies in apt's cache
set -eu -o pipefail

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
suite=${1:?which suite, bookworm or trixie?}
store=${LOCKSTEP_CHROOTS:-/var/tmp}/lockstep-packages-$suite
inside=/
. "$root/deploy/chroot.sh"

say()
{
    printf '== %s\n' "$*"
}

fail()
{
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

skip()
{
    printf 'skipped: %s\n' "$*"
    exit 77
}

needs() # PROGRAM...
{
    local program
    for program; do
        command -v "$program" >/dev/null || skip "$program is missing"
    done
}

[ "$(id -u)" -eq 0 ] || skip "only root can make a chroot"
needs debootstrap
mkdir -p "$store"
[ -O "$store" ] || fail "$store belongs to another user"
