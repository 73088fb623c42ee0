#!/usr/bin/env bash
# Runs "bench hosts" briefly for Raft and HotStuff on each transport, with every host in its own network and PID
# namespace. Needs root. It checks that the runs pass; the figures mean nothing, because the hosts share one machine.
# An argument selects the runs whose options match it, such as "hotstuff.*fabric".
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
load=$root/bench/CoreEngine.Load/bin/Release/net11.0/CoreEngine.Load
work=$root/out/hosts
only=${1:-.}

# The bridge and the names of the namespaces exist only inside this process tree.
if [ "$$" != 1 ]; then
    exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"
fi
mkdir -p /run/netns
mount -t tmpfs netns /run/netns
ip link add br0 up type bridge
for host in 1 2 3 4; do
    ip netns add "host$host"
    ip link add "cable$host" up master br0 type veth peer name eth0 netns "host$host"
    ip -n "host$host" address add "10.77.0.$host/24" dev eth0
    ip -n "host$host" link set eth0 up
    ip -n "host$host" link set lo up
done

# Arguments: the number of hosts, a pattern for the reported backend, and options.
measure() {
    local count=$1 backend=$2 host pid pids=() addresses status=0
    shift 2
    [[ "$*" =~ $only ]] || return 0
    mapfile -t addresses < <(seq -f '10.77.0.%g' "$count")
    rm -rf "$work"
    mkdir -p "$work"
    for host in $(seq "$count"); do
        ip netns exec "host$host" unshare --pid --fork --kill-child --mount-proc \
            "$load" hosts "${addresses[@]}" --trusted-network --directory "$work/$host" --wait 60 --warm 0 \
            --election 3000 --seconds 2 --repetitions 1 --payloads 256 --outstanding 16 "$@" \
            >"$work/$host.log" 2>&1 &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
    if [ "$status" = 0 ] && grep -Eq "^engine: .*$backend" "$work/1.log" && grep -Eq ' [1-9][0-9,]*/s ' "$work/1.log"
    then
        echo "passed: $* $(grep -o '[0-9,]*/s  p50.*us' "$work/1.log")"
    else
        echo "FAILED: $*"
        tail -n 8 "$work"/*.log
        failed=1
    fi
}

# The runs are too short for optimized code to pay off.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCounting=0
failed=0
for cluster in 3:raft 4:hotstuff; do
    count=${cluster%:*}
    protocol=(--protocol "${cluster#*:}")
    fabric=(--transport fabric --provider 'tcp;ofi_rxm' --interface eth0)
    measure "$count" '; io_uring over TCP.*plaintext' "${protocol[@]}" --transport iouring
    measure "$count" '; io_uring over TCP.*TLS' "${protocol[@]}" --transport iouring --tls
    measure "$count" '; pipes over TCP.*plaintext' "${protocol[@]}" --transport pipelines
    measure "$count" '; pipes over TCP.*TLS' "${protocol[@]}" --transport pipelines --tls
    measure "$count" 'fabric.*hellos.*plaintext' "${protocol[@]}" "${fabric[@]}"
    measure "$count" 'fabric.*hellos.*TLS' "${protocol[@]}" "${fabric[@]}" --tls
done
exit "$failed"
