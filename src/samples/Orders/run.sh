#!/usr/bin/env bash
# Starts three instances on http://localhost:5001, 5002 and 5003. Ctrl+C stops them. Their data stays in ./data.
# Arguments go to "dotnet build". PORT=6000 moves them to 6001, 6002 and 6003.
set -euo pipefail
cd "$(dirname "$0")"
dotnet build -c Release --nologo -v q -p:RunAnalyzers=false "$@"

pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; wait' EXIT
for id in 1 2 3; do
    url=http://localhost:$((${PORT:-5000} + id))
    dotnet bin/Release/net11.0/Orders.dll --urls "$url" --CoreEngine:Replica "$id" &
    pids+=($!)
    echo "Replica $id: $url, process $!"
done
for pid in "${pids[@]}"; do
    wait "$pid" || status=$?
done
exit "${status:-0}"
