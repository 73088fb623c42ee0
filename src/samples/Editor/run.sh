#!/usr/bin/env bash
# Starts three instances on http://localhost:5001, 5002 and 5003. Ctrl+C stops them. Their data stays in ./data, or in
# $DATA. Arguments go to "dotnet build". PORT=6000 moves them to 6001, 6002 and 6003.
# ONLY=2 starts just that instance, without a build.
set -euo pipefail
cd "$(dirname "$0")"
if [ -z "${ONLY:-}" ]; then
    ./bundle.sh
    dotnet build -c Release --nologo -v q -p:RunAnalyzers=false "$@"
elif [[ $ONLY != [123] ]]; then
    echo "ONLY is '$ONLY'. Set it to the replica to start: 1, 2 or 3." >&2
    exit 2
fi

# The replicas reach each other 100 ports higher. A cluster stores these addresses, so later starts keep them.
port=${PORT:-5000} data=${DATA:-data}
mkdir -p "$data"
[ -s "$data/peer-port" ] || echo $((port + 100)) >"$data/peer-port"
peer_port=$(<"$data/peer-port")
shared=(--webroot obj/page --CoreEngine:FormatIfEmpty true)
for id in 1 2 3; do
    shared+=("--CoreEngine:Peers:$id=localhost:$((peer_port + id))" "--Replicas:$id=http://localhost:$((port + id))")
done

pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; wait' EXIT
for id in ${ONLY:-1 2 3}; do
    url=http://localhost:$((port + id))
    dotnet bin/Release/net11.0/Editor.dll --urls "$url" "${shared[@]}" \
        --CoreEngine:Replica "$id" --CoreEngine:Directory "$data/$id" &
    pids+=($!)
    echo "Replica $id: $url, process $!, dashboard $url/coreengine"
done
printf 'To restart replica 2 after it has stopped: ONLY=2 %s%s%q\n' \
    "${PORT:+PORT=$PORT }" "${DATA:+DATA=$(printf %q "$DATA") }" "$PWD/run.sh"
for pid in "${pids[@]}"; do
    wait "$pid" || status=$?
done
exit "${status:-0}"
