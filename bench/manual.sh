#!/usr/bin/env bash
# Prints every figure of docs/performance.md, by running its commands in turn. It takes hours, and needs root.
# A command that fails is named at the end, and the others still run.
set -uo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
mkdir -p artifacts
failed=()

run() {
    printf '\n## %s\n' "$*"
    "$@" </dev/null || failed+=("$*")
}

run bench/peers.sh --seconds 2 --payloads 256 --outstanding 1 16 256 --plot artifacts/peers.svg
while read -ra arguments; do
    run ./build.sh bench "${arguments[@]}"
done <<'COMMANDS'
width --rows ^(set|get)/resp/256B(-1-connection|-pipelined)?$ ^(mget|incr|mixed)/resp/ orleans
width --rows ^transfer ^command/embedded/(10kB$|100-records) ^query/embedded/(1-|1k|write) ^live/embedded/5k
width --rows ^growth ^alarm ^feed/embedded/10-c ^outbox/embedded/9k-effects$ ^proof/embedded/256B-1
cost --rows server
cost --rows hosts
cost --rows sizes --seconds 15
farm --seconds 2.5
cache --seconds 30
clients
ladder --rows raw typed sqlite-keyed store-put --warm 3 --seconds 2
ladder --rows generated generated-values --warm 2 --seconds 1.5
http --services stock
tls --seconds 1.5
overhead --seconds 20
groups --seconds 1.5
shards --seconds 1.5
transactions --seconds 7
hog
pause
snapshot --mib 1024
backup
failover --rounds 7
heal
growth
outage
regions
hotstuff --seconds 1 --repetitions 3
documents
crdt-peers akka copies text text-scale yjs
COMMANDS
run out/coreengine-lab simulate --seeds 40 --jobs 1

[ ${#failed[@]} = 0 ] || printf 'failed, or missed a target: %s\n' "${failed[@]}" >&2
[ ${#failed[@]} = 0 ]
