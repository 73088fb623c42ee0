#!/usr/bin/env bash
# Runs inside the guest of run.sh: three replicas replicate over verbs;ofi_rxm, and one is killed and restarted.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
tool=$root/src/CoreEngine.Cli/bin/Release/net10.0/CoreEngine.Cli
address=10.77.0.1
pids=()

# Recompiling hot methods costs more than it saves under emulation.
export DOTNET_EnableWriteXorExecute=0 DOTNET_TieredPGO=0 DOTNET_TC_CallCounting=0
export HOME=/run TMPDIR=/run DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_EnableDiagnostics=0

finish() {
    local status=$?
    kill -9 "${pids[@]}" 2>/dev/null || true
    [ "$status" = 0 ] || tail -n 25 ./*.log
}

configure() {
    local peer peers=
    for peer in 1 2 3; do
        [ "$peer" = "$1" ] || peers+="{ \"replica\": $peer, \"address\": \"$address:710$peer\" },"
    done
    cat >"$1.json" <<JSON
{ "replica": $1, "directory": "data-$1", "listen": "$address:710$1", "client": "127.0.0.1:720$1", "peers": [$peers],
  "segmentBytes": 4194304, "heartbeatMs": 250, "electionMinMs": 2000, "electionMaxMs": 4000,
  "trustedNetwork": true, "peerTransport": "fabric", "fabricProvider": "verbs;ofi_rxm", "fabricInterface": "$2" }
JSON
}

start() {
    "$tool" run --config "$1.json" >>"$1.log" 2>&1 &
    pids[$1]=$!
}

# Repeats a command until it gets the expected reply. Arguments: replica, reply, command.
expect() {
    local replica=$1 expected=$2 reply deadline=$((SECONDS + 90))
    shift 2
    until reply=$(redis-cli -p "720$replica" "$@" 2>&1 <value) && [ "$reply" = "$expected" ]; do
        if ! kill -0 "${pids[$replica]}" || [ "$SECONDS" -gt "$deadline" ]; then
            echo "replica $replica replies '${reply:0:100}' to $*"
            return 1
        fi
        sleep 2
    done
}

# Writes a new value of 400 kB under four keys. Three rounds wrap the 4 MiB inbox rings.
write() {
    local key
    head -c 300000 /dev/urandom | base64 -w 0 >value
    for key in a b c d; do
        expect "$1" OK -x set "$key"
    done
}

verify() {
    expect "$1" "$(cat value)" get a
    expect "$1" "$(cat value)" get d
}

ip link set lo up
ip link add eth0 type dummy
ip address add "$address/24" dev eth0
ip link set eth0 up
rdma link add rxe0 type rxe netdev eth0
ulimit -l unlimited
cd "$(mktemp -d)"
trap finish EXIT
echo "Linux $(uname -r), $(rdma link show)"
cp -r "$root"/out/rdma/data-* .
configure 1 eth0
configure 2 "$address"
configure 3 rxe0
for replica in 1 2 3; do
    start "$replica"
done
for replica in 1 2 3; do
    write "$replica"
    verify $((replica % 3 + 1))
    echo "writes at replica $replica were read at the next"
done
grep -ho 'fabric verbs;ofi_rxm [^,]*' ./*.log
kill -9 "${pids[3]}"
wait "${pids[3]}" 2>/dev/null || true
write 1
start 3
verify 3
echo "replica 3 was killed and restarted, and read what it had missed"
rdma statistic show link rxe0/1
