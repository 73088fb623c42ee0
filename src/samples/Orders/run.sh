#!/usr/bin/env bash
# Starts three instances on http://localhost:5001, 5002 and 5003. Ctrl+C stops them. Their data stays in ./data.
# Arguments go to "dotnet build". PORT=6000 moves them to 6001, 6002 and 6003.
# ONLY=2 starts just that instance, without a build.
set -euo pipefail
cd "$(dirname "$0")"
if [ -z "${ONLY:-}" ]; then
    dotnet build -c Release --nologo -v q -p:RunAnalyzers=false "$@"
elif [[ $ONLY != [123] ]]; then
    echo "ONLY is '$ONLY'. Set it to the replica to start: 1, 2 or 3." >&2
    exit 2
fi

pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; wait' EXIT
for id in ${ONLY:-1 2 3}; do
    url=http://localhost:$((${PORT:-5000} + id))
    dotnet bin/Release/net11.0/Orders.dll --urls "$url" --CoreEngine:Replica "$id" &
    pids+=($!)
    echo "Replica $id: $url, process $!, dashboard $url/admin/dashboard"
done
if [ -n "${AdminPassword:-}" ]; then
    echo "The dashboards ask for the user admin and your AdminPassword."
else
    echo "The dashboards admit nobody, because AdminPassword is not set."
fi
printf 'To restart replica 2 after it has stopped, set the same variables and run: ONLY=2 %s%q\n' \
    "${PORT:+PORT=$PORT }" "$PWD/run.sh"
for pid in "${pids[@]}"; do
    wait "$pid" || status=$?
done
exit "${status:-0}"
