#!/usr/bin/env bash
# Runs inside the guest of boot.sh: three replicas replicate over verbs;ofi_rxm, each with its own adapter on a switch.
# One is killed, and a follower and then the leader lose their links.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
tool=$root/out/coreengine
address=127.0.0.1
pids=()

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
  "segmentBytes": 4194304, "heartbeatMs": 250, "electionMinMs": 1500, "electionMaxMs": 3000,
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

fail() {
    echo "$*"
    exit 1
}

leader_at() { redis-cli -p "720$1" ce.admin status | grep -o '"leader":[0-9]*' | sed -n '1s/.*://p'; }

# Cuts a link for longer than a connection attempt lasts. A shard that waited for one would pause for two seconds.
# Arguments: the replica to cut off, the replica to write at, what to do to the port.
outage() {
    local end began took longest=0
    ip link set "port$1" "$3"
    ip neighbour flush all
    expect "$2" OK set cut "$1"
    for ((end = SECONDS + 12; SECONDS < end;)); do
        began=${EPOCHREALTIME/./}
        expect "$2" OK set cut "$1"
        took=$(((${EPOCHREALTIME/./} - began) / 1000))
        longest=$((took > longest ? took : longest))
        sleep 0.25
    done
    grep -q "fabric link to replica $1 was dropped" "$2.log" || grep -q "replica $2 was dropped" "$1.log" \
        || fail "nobody reported the lost link"
    [ "$longest" -lt 1500 ] || fail "a write of the majority took $longest ms"
    write "$2"
    ip link set "port$1" up master switch
    verify "$1"
    echo "replica $1 lost its link ($3) and caught up; the others' longest write took $longest ms"
}

# Soft-RoCE works in one network namespace only. A table for each address sends its packets out of its own adapter,
# ahead of the rule that would deliver them locally.
echo 1 | tee /proc/sys/net/ipv4/conf/all/{accept_local,arp_ignore} >/dev/null
ip -batch - <<LINKS
link set lo up
link add switch up type bridge
rule add priority 2 table local
rule delete priority 0
LINKS
for replica in 1 2 3; do
    ip -batch - <<LINKS
link add eth$replica up mtu 4200 type veth peer name port$replica mtu 4200
link set port$replica up master switch
address add 10.77.0.$replica/24 dev eth$replica
route add 10.77.0.0/24 dev eth$replica table $replica
route add throw 10.77.0.$replica table $replica
rule add priority 1 iif lo from 10.77.0.$replica table $replica
LINKS
    rdma link add "rxe$replica" type rxe netdev "eth$replica"
done
ulimit -l unlimited
cd "$(mktemp -d)"
trap finish EXIT
echo "Linux $(uname -r), $(rdma link show | wc -l) adapters"
cp -r "$root"/out/guest/rdma/data-* .
configure 1 eth1
configure 2 10.77.0.2
configure 3 rxe3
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
leader=$(leader_at 1)
outage $((leader % 3 + 1)) "$leader" nomaster
[ "$(leader_at "$leader")" = "$leader" ] || fail "the leader changed although only a follower was cut off"
outage "$leader" $((leader % 3 + 1)) down
echo "$(cat /sys/class/net/port?/statistics/rx_bytes | xargs) bytes entered the switch"
