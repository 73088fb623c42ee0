#!/usr/bin/env bash
# etcd and CoreEngine under the same load on this machine, both rows side by side; see docs/performance.md.
#   bench/peers.sh [--seconds S] [--repetitions N] [--payloads B...] [--outstanding N...] [--json FILE]
# etcd is Debian's etcd-server; where it is missing and packages may be installed, it is installed.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

if ! command -v etcd >/dev/null 2>&1; then
    printf 'installing etcd-server\n' >&2
    become=()
    [ "$(id -u)" = 0 ] || become=(sudo -n)
    # The package would start a member of its own: only the program is wanted.
    "${become[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 \
        apt-get -qq install -y --no-install-recommends etcd-server >/dev/null || {
        printf 'peers.sh: etcd is missing: apt-get install etcd-server, or give --etcd PROGRAM to "bench peers"\n' >&2
        exit 1
    }
fi

exec "$root/build.sh" bench peers "$@"
