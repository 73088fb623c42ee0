#!/usr/bin/env bash
# etcd, dotNext, Kommander and CoreEngine under the same load on this machine; see docs/performance.md.
#   bench/peers.sh [--seconds S] [--repetitions N] [--payloads B...] [--outstanding N...] [--json FILE]
# etcd is Debian's etcd-server; where it is missing and packages may be installed, it is installed.
# A newer etcd gets rows of its own: the binary that ETCD_CURRENT names, or else conda-forge's if micromamba is present.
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

version_of() { "$1" --version | sed -n 's/^etcd Version: //p'; }

current=${ETCD_CURRENT:-}
if [ -z "$current" ] && command -v micromamba >/dev/null 2>&1; then
    conda=$root/out/etcd/bin/etcd
    [ -x "$conda" ] || micromamba create -q -y -p "$root/out/etcd" -c conda-forge etcd >&2 || true
    if [ -x "$conda" ] && ! printf '%s\n' "$(version_of "$conda")" "$(version_of etcd)" | sort -C -V; then
        current=$conda
    fi
fi

if [ -n "$current" ]; then
    set -- --etcd-current "$current" "$@"
else
    printf 'peers.sh: found no etcd newer than %s; set ETCD_CURRENT to measure one\n' "$(version_of etcd)" >&2
fi

kommander=$root/bench/CoreEngine.Kommander
"$root/build.sh"
dotnet build "$kommander" -c Release --no-dependencies --disable-build-servers --nologo -v q >&2
exec "$root/build.sh" bench peers --kommander "$kommander/bin/Release/net11.0/CoreEngine.Kommander.dll" "$@"
