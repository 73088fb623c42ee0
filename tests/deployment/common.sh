# shellcheck shell=bash
# What the deployment tests share: a network of five hosts, clients of the Orders sample, and checks.
set -euo pipefail
shopt -s inherit_errexit nullglob

# Every process, mount and network device ends with this process tree, and no route leads out of it.
if [ "$$" != 1 ]; then
    exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"
fi

root=$(cd "$(dirname "$0")/../.." && pwd)
built=$root/out/deployment
work=$built/run-$(basename "$0" .sh)
# shellcheck disable=SC2034 # Each test uses it.
dotnet_home=$(dirname "$(readlink -f "$(command -v dotnet)")")
password=test-password
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY all_proxy ALL_PROXY

rm -rf "$work"
mkdir -p "$work"
cd "$work"
touch acknowledged failures
mount -t tmpfs run /run
ip link set lo up
ip link add br0 up type bridge
ip address add 10.77.0.254/24 dev br0
for host in 1 2 3 4 5; do
    ip netns add "host$host"
    ip link add "cable$host" up master br0 type veth peer name eth0 netns "host$host"
    ip -n "host$host" address add "10.77.0.$host/24" dev eth0
    ip -n "host$host" link set eth0 up
    ip -n "host$host" link set lo up
    echo "10.77.0.$host node$host" >>hosts
done

passed() { echo "passed after $SECONDS s: $*"; }

fail() {
    tail -n 8 "$work"/*.log "$work/failures" | cut -c -300
    echo "FAILED after $SECONDS s: $*; the logs are in $work"
    exit 1
} >&2

# Repeats a command until it succeeds, for up to two minutes.
await() {
    local deadline=$((SECONDS + 120))
    until "$@" >"$work/await.log" 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for: $*"
        sleep 0.5
    done
}

# Arguments: the expected output, and a command.
prints() {
    local actual
    actual=$("${@:2}") && echo "$actual" && [ "$actual" = "$1" ]
}

coreengine() { dotnet "$root/src/CoreEngine.Cli/bin/Release/net11.0/CoreEngine.Cli.dll" "$@"; }

# Arguments: a host's number, a path, and options for curl. Calls that host's loopback, or else "server" from there.
http() { nsenter --net="/run/netns/host$1" curl -fsS --max-time 15 "http://${server:-127.0.0.1:8080}$2" "${@:3}"; }

# Places a new order at a host, and records the outcome.
place() {
    local id=$SRANDOM$SRANDOM reply
    if reply=$(http "$1" "/orders/$id" --retry 2 -X PUT --json '{"item":"tea","quantity":2}' 2>&1); then
        echo "$id" >>"$work/acknowledged"
    else
        echo "$(date +%T) host $1: $reply" >>"$work/failures"
        return 1
    fi
}

# Each of these hosts must become healthy, take an order, and hold every acknowledged order once.
check_orders() {
    local host
    for host in "$@"; do
        await prints Healthy http "$host" /health/ready
        place "$host" || fail "host $host is healthy, but refused an order"
        sort "$work/acknowledged" >"$work/expected"
        http "$host" /orders | jq -r '.[].id' | sort >"$work/actual"
        [ -z "$(comm -23 "$work/expected" "$work/actual")" ] || fail "host $host lost an order"
        [ -z "$(uniq -d "$work/actual")" ] || fail "host $host applied an order twice"
    done
}

check_password() {
    prints 200 http "$1" /admin/backup -u "admin:$password" -o /dev/null -w '%{http_code}' >/dev/null \
        || fail "AdminPassword did not reach the service"
}
