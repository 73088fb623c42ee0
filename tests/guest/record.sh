#!/usr/bin/env bash
# Runs inside the guest of power.sh: logs the block writes of a busy replica on each file system to a disk of the host.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/guest/replica.sh
source "$root/tests/guest/replica.sh"
export DM_DISABLE_UDEV=1
poll=2

# A recycled segment keeps its inode and time of birth, and changes its name.
list_segments() { stat -c '%i-%W %n' disk/data/seg-0* >>segments 2>/dev/null || true; }

write_round() {
    cuts write $port $(($1 * 90)) $(($1 * 90 + 90))
    list_segments
}

# Makes the blocks shared, so that the next writes must copy them. ext4 cannot share blocks.
clone() {
    case $kind in
        xfs) cp -r --reflink=always disk/data "disk/$1" ;;
        btrfs) btrfs -q subvolume snapshot disk "disk/$1" ;;
    esac
}

# Takes a snapshot amid a round of writes.
write_and_snapshot() {
    redis-cli -e -p $port ce.admin snapshot >/dev/null &
    write_round "$1"
    wait $!
}

record() {
    local sectors recycled
    sectors=$(blockdev --getsz "$1")
    # The delay keeps several writes in flight, and the log busy enough to allocate its segments.
    dmsetup create slow --table "0 $sectors delay $1 0 20"
    dmsetup create recorded --table "0 $sectors log-writes /dev/mapper/slow $2"
    mount -t "$kind" /dev/mapper/recorded disk
    : >segments
    start_replica io_uring
    grep -om 1 'io_uring ring[^,]*' replica.log
    write_round 0
    write_and_snapshot 1
    clone first
    write_round 2
    kill_replica
    start_replica portable
    clone second
    write_and_snapshot 3
    kill_replica
    unmount
    dmsetup remove --retry recorded slow
    recycled=$(sort -u segments | cut -d ' ' -f 1 | uniq -d | wc -l)
    echo "$kind on Linux $(uname -r): recorded, with $recycled recycled segments"
    [ "$recycled" != 0 ]
}

ip link set lo up
cd "$(mktemp -d)"
mkdir disk
disks=(/dev/vd?)
for kind in "$@"; do
    record "${disks[0]}" "${disks[1]}"
    disks=("${disks[@]:2}")
done
