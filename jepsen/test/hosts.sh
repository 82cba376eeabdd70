#!/bin/bash
# Runs tests whose nodes need hosts of their own.
# usage: hosts.sh LOCKSTEPD LATE_WRITES_LIBRARY NAMESPACE...
set -eu

jepsen=$(cd "$(dirname "$0")/.." && pwd)
LOCKSTEPD=$(realpath "$1")
LATE_WRITES=$(realpath "$2")
shift 2
export LOCKSTEPD LATE_WRITES LOCKSTEP_SOURCE_DIR=${LOCKSTEP_SOURCE_DIR:-$(dirname "$jepsen")}
if ! "$jepsen/namespaces" true; then
    printf 'hosts cannot be made here\n'
    exit 77
fi
"$jepsen/namespaces" "$jepsen/test/run.sh" "$@"
