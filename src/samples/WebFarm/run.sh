#!/usr/bin/env bash
# Starts three instances on http://localhost:5001, 5002 and 5003. Ctrl+C stops them. Their data stays in ./data, or in
# $DATA. Arguments go to "dotnet build". PORT=6000 moves them to 6001, 6002 and 6003.
set -euo pipefail
cd "$(dirname "$0")"
./install-client.sh || echo "The other pages work without it." >&2
dotnet build -c Release --nologo -v q -p:RunAnalyzers=false "$@"

# The replicas reach each other 100 ports higher. A cluster stores these addresses, so later starts keep them.
port=${PORT:-5000} data=${DATA:-data}
mkdir -p "$data"
[ -s "$data/peer-port" ] || echo $((port + 100)) >"$data/peer-port"
peer_port=$(<"$data/peer-port")
shared=(--CoreEngine:FormatIfEmpty true)
for id in 1 2 3; do
    shared+=("--CoreEngine:Peers:$id=localhost:$((peer_port + id))")
done

pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; wait' EXIT
for id in 1 2 3; do
    url=http://localhost:$((port + id))
    dotnet bin/Release/net11.0/WebFarm.dll --urls "$url" "${shared[@]}" \
        --CoreEngine:Replica "$id" --CoreEngine:Directory "$data/$id" &
    pids+=($!)
    echo "Replica $id: $url, process $!"
done
for pid in "${pids[@]}"; do
    wait "$pid" || status=$?
done
exit "${status:-0}"
