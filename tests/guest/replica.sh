# shellcheck shell=bash
# A single replica on disk/data, for power.sh and record.sh.
: "${root:?}"

port=7201
replica=

# Returns once it serves reads. Argument: its disk ring.
start_replica() {
    cat >replica.json <<JSON
{ "replica": 1, "directory": "disk/data", "listen": "127.0.0.1:7101", "client": "127.0.0.1:$port", "peers": [],
  "segmentBytes": 4194304, "proposalTimeoutMs": 120000, "diskRing": "$1" }
JSON
    "$root/out/coreengine" run --config replica.json >replica.log 2>&1 &
    replica=$!
    local deadline=$((SECONDS + 600))
    until grep -qs 'ready:' replica.log && [ "$(redis-cli -p $port exists nothing)" = 0 ]; do
        if ! kill -0 "$replica" 2>/dev/null || [ "$SECONDS" -gt "$deadline" ]; then
            tail -n 2 replica.log
            return 1
        fi
        sleep "${poll:-0.1}"
    done
}

kill_replica() {
    kill -9 "$replica" 2>/dev/null || true
    wait "$replica" 2>/dev/null || true
    replica=
}

# The kernel closes the files of an io_uring a moment after its process has ended.
unmount() {
    local attempt
    for ((attempt = 0; attempt < 100; attempt++)); do
        ! umount disk 2>/dev/null || return 0
        sleep 0.1
    done
    umount disk
}

cuts() { "$root/out/guest/cuts" "$@"; }
