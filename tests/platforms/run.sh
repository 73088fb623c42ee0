#!/usr/bin/env bash
# Tests one platform that prepare.sh has built. Started by "./build.sh platforms"; see docs/platforms.md.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
out=$root/out/platforms
platform=$1
port=$((20000 + RANDOM % 10000))
pids=()

# Windows programs do not log in UTF-8.
export LC_ALL=C.UTF-8
grep() { LC_ALL=C command grep "$@"; }

fail() {
    echo "$platform: FAILED: $*; the logs are in $PWD" >&2
    exit 1
}

enter() {
    rm -rf "${out:?}/$platform/$1"
    mkdir "$out/$platform/$1"
    cd "$out/$platform/$1"
}

# Arguments: mode, replica ID, number of replicas.
start() {
    touch "$2.log"
    "${replica[@]}" "$1" "$2" "${3:-3}" "$port" >>"$2.log" 2>&1 </dev/null &
    pids[$2]=$!
}

crash() {
    local id
    for id in "$@"; do
        kill -9 "${pids[id]}" || true
    done
    for id in "$@"; do
        wait "${pids[id]}" || true
        unset "pids[id]"
    done
} 2>/dev/null
trap 'crash "${!pids[@]}"' EXIT

count() { grep -c "^$2" "$1.log" || true; }

# Arguments: replica ID, the start of a line, and how many such lines its log must reach.
await() {
    local deadline=$((SECONDS + 300))
    until [ "$(count "$1" "$2")" -ge "${3:-1}" ]; do
        kill -0 "${pids[$1]}" 2>/dev/null || [ "$(count "$1" "$2")" -ge "${3:-1}" ] || fail "replica $1 exited"
        [ "$SECONDS" -lt "$deadline" ] || fail "timeout waiting for '$2' from replica $1"
        sleep 0.2
    done
}

await_writes() { await "$1" 'ack ' $(($(count "$1" 'ack ') + $2)); }

# Arguments: tls or plaintext, and the text that Engine.Backends must contain.
cluster() {
    local id leader
    enter "$1"
    [ "$1" != tls ] || "$root/out/coreengine" certificates --cluster "$(printf %016x 1 1)" --out tls >/dev/null
    for id in 1 2 3; do start write $id; done
    for id in 1 2 3; do await_writes $id 10; done
    grep -q "^backends .*$2" 1.log || fail "the backends do not include '$2'"
    timeout 300 "${replica[@]}" write 1 3 "$port" >second.log 2>&1 || true
    grep -q 'in use by another process' second.log || fail "the directory lock did not stop a second process"

    # The others write enough to trim their logs, so that the old leader needs a snapshot.
    leader=$(awk '/^ack / && $4 { leader = $4 } END { print leader }' 1.log)
    crash "$leader"
    await_writes $((leader % 3 + 1)) 120
    start write "$leader"
    await_writes "$leader" 20
    await "$leader" restored

    crash 1 2 3
    for id in 1 2 3; do start list $id; done
    for id in 1 2 3; do
        await $id listed
        awk '/^has / { print $2 }' $id.log >$id.applied
        cmp -s 1.applied $id.applied || fail "replicas 1 and $id differ"
    done
    touch stop
    for id in 1 2 3; do
        await $id closed
        wait "${pids[id]}" || fail "replica $id did not exit cleanly"
        unset "pids[id]"
        "$root/out/coreengine" verify data/*$id >verify.log || fail "the data of replica $id does not verify"
    done
    awk '/^ack .* leader/ { print $2 }' [123].log | sort >acknowledged
    [ -z "$(sort 1.applied | comm -13 - acknowledged)" ] || fail "an acknowledged write was lost"
    [ -z "$(sort 1.applied | uniq -d)" ] || fail "a write was applied twice"
    ! grep -E '^fault|Exception' [123].log || fail "a replica logged a failure"
    echo "$platform, $1: all $(wc -l <acknowledged) acknowledged writes survived killing the leader, then all replicas"
}

sql() {
    enter sql
    TZ=JST-9 timeout 300 ../Replica sql >sql.log 2>&1 || fail "the SQLite checks"
    echo "$platform: the SQLite checks passed"
}

replicated() {
    enter replicated
    timeout 300 ../Replica replicated >checks.log 2>&1 || fail "the checks of replicated classes"
    echo "$platform: the checks of replicated classes passed"
}

# Wine implements FlushFileBuffers with fsync, which strace can fail.
failed_flush() {
    enter flush
    start write 1 1
    await_writes 1 10
    strace -qq -f -p "${pids[1]}" -o strace.log -e trace=fsync -e inject=fsync:error=EIO &
    await 1 'fault .*Windows error'
    crash 1
    wait $!
    echo "$platform: a failed flush stopped the replica"
}

unchecked_users() {
    enter users
    timeout 300 "${replica[@]}" write 1 3 "$port" >refused.log 2>&1 </dev/null || true
    grep -q 'cannot tell which local user' refused.log || fail "replicas started without TLS outside development"
    echo "$platform: replicas without TLS were refused outside development"
}

# Wine maps the rights of Everyone to those of other users, and back.
private_files() {
    local tool=(timeout 300 wine "$out/windows/tool/CoreEngine.Cli.exe")
    [ -z "$(find data -mindepth 1 -maxdepth 1 -perm /007)" ] || fail "other users can enter a data directory"
    # Wine adds the parent's rights even to a protected list, so the parent stays private.
    chmod -R o+rX data/*1
    start write 1
    await 1 backends $(($(count 1 backends) + 1))
    crash 1
    [ -z "$(find data -maxdepth 1 -name '* 1' -perm /007)" ] || fail "a replica left its directory open to others"
    "${tool[@]}" keys --replicas 4 --dir keys >keys.log 2>&1 </dev/null || fail "creating keys"
    [ "$(find keys -name '*.key' ! -perm /007 | wc -l)" -ge 4 ] || fail "other users can read a new key"
    echo "$platform: data directories and keys are private"
}

# Arguments go to the tool's demonstration, which checks its own result.
demo() {
    enter demo
    timeout 300 wine "$out/windows/tool/CoreEngine.Lab.exe" demo "$@" >demo.log 2>&1 || fail "demo $*"
    echo "$platform: coreengine-lab demo $* passed"
}

case $platform in
    aot)
        replica=("$out/aot/Replica")
        sql
        replicated
        cluster plaintext '+ [A-Za-z_]*, native library'
        cluster tls 'TLS 1.3'
        ;;
    readytorun | trimmed | single-file)
        sql
        replicated
        ;;
    arm64)
        replica=(qemu-aarch64-static -L "$out/arm64-root" "$out/arm64/Replica")
        cluster tls ', native library.*TLS 1.3'
        ;;
    musl)
        enter native
        ! grep -q GLIBC_ ../libcoreengine_native.so || fail "the package supplied a library for glibc"
        ../test_native file >test.log || fail "the native library's tests"
        echo "$platform: the packaged native library passed its tests"
        ;;
    windows)
        # Not under out/: the prefix links to /, and "dotnet format" follows links even in excluded folders.
        WINEPREFIX=$(mktemp -d)
        trap 'crash "${!pids[@]}"; rm -rf "$WINEPREFIX"' EXIT
        export WINEPREFIX WINEDEBUG=-all
        # With W^X, the .NET runtime crashes under Wine 8 when it frees generated code.
        export DOTNET_EnableWriteXorExecute=0
        # The overrides keep Wine from offering to download Mono and Gecko.
        WINEDLLOVERRIDES='mscoree,mshtml=' wine winecfg -v win10 2>"$out/wine.log"
        replica=(wine "$out/windows/Replica.exe")
        unchecked_users
        export DOTNET_ENVIRONMENT=Development
        cluster plaintext FlushFileBuffers
        private_files
        failed_flush
        unset DOTNET_ENVIRONMENT
        demo --seconds 10
        demo --crdt
        demo --byzantine
        ;;
    *) fail "unknown platform" ;;
esac
