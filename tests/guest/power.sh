#!/usr/bin/env bash
# Cuts the power of a replica: power.sh FILE-SYSTEM... A guest records its block writes (record.sh). For every seventh
# acknowledgement, this rebuilds the disk from what was durable then, and starts the replica on it.
# Needs root, and its own mount and network namespaces.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/guest/replica.sh
source "$root/tests/guest/replica.sh"
writes=360
failed=0

format() {
    truncate -s 640M "$kind.empty"
    truncate -s 1G "$kind.log"
    "mkfs.$kind" -q "$kind.empty" >/dev/null
    mount -o loop "$kind.empty" disk
    "$root/out/coreengine" format disk/data --segment-bytes 4194304 >/dev/null
    unmount
    cp --sparse=always "$kind.empty" "$kind.disk"
}

check() {
    local count made=0 lost=0
    for ((count = 3; count <= writes; count += 7)); do
        cp --sparse=always "$kind.empty" cut
        cuts replay "$kind.log" cut "$count" >marks
        mount -o loop cut disk
        if ! start_replica auto || ! cuts check $port <marks || ! redis-cli -e -p $port set after 1 >/dev/null; then
            echo "$kind: the cut after $count acknowledgements fails"
            lost=$((lost + 1))
        fi
        kill_replica
        unmount
        made=$((made + 1))
    done
    echo "$kind: $lost of $made power cuts failed"
    failed=$((failed + lost))
}

mkdir -p "$root/out/guest"
cc -O2 -Wall -Wextra -Werror -o "$root/out/guest/cuts" "$root/tests/guest/cuts.c"
work=$(mktemp -d -p "$root/out/guest")
trap 'kill_replica; cd /; umount -lq "$work/disk" || true; rm -rf "$work"' EXIT
cd "$work"
mkdir disk
ip link set lo up
drives=()
for kind in "$@"; do
    format
    for file in "$kind.disk" "$kind.log"; do
        drives+=(-drive "file=$work/$file,format=raw,if=virtio,cache=unsafe")
    done
done
"$root/tests/guest/boot.sh" "record.sh $*" "virtio_blk dm-delay dm-log-writes $*" "${drives[@]}"
for kind in "$@"; do
    check
done
[ "$failed" = 0 ]
