#!/usr/bin/env bash
# Builds, demonstrates, tests and measures CoreEngine.
#   ./build.sh                  builds everything, leaves the tool at out/coreengine
#   ./build.sh demo [args]      builds the tool, then runs the demonstration
#   ./build.sh test [args]      builds, then runs the tests; args go to "dotnet test" (such as --filter Raft_S1)
#   ./build.sh test-long        builds, then runs the tests of category Long, which "test" leaves out
#   ./build.sh test-monitoring  runs only the long tests that use Chromium and Prometheus
#   ./build.sh test-hosts       runs "bench hosts" across namespaces, for each protocol and transport; needs root
#   ./build.sh pack             builds the NuGet packages into out/packages
#   ./build.sh bench [args]     builds, then runs the load tool
#   ./build.sh bench crdt-peers [sections]
#                               measures documents beside other CRDT libraries, and at ten times the size
#   ./build.sh types [args]     builds, then runs the microbenchmarks; args such as --filter '*Page*'
#   ./build.sh nemesis [--hotstuff] [--fabric] [--minutes M] [--seed S]
#                               builds, then injects process, network and disk faults into a real cluster and checks it
#   ./build.sh soak [--minutes M] [--seed S]
#                               runs one TLS cluster on 2 GiB volumes under overwrites and faults; needs root
#   ./build.sh acceptance       takes the Orders sample through crashes, new addresses and a restore; needs root
#   ./build.sh postgres [--effects N] [--leader-changes N] [--database-kills N]
#                               runs the tests that need PostgreSQL, then an outbox under faults, on a private server
#   ./build.sh upgrade [COMMIT] upgrades a running cluster of a release to this build, one replica at a time
#   ./build.sh platforms [aot] [arm64] [musl] [windows]
#                               tests the packages with NativeAOT, qemu, musl and Wine; needs Debian on x64
#   ./build.sh rdma             runs a cluster on Soft-RoCE in a qemu guest; needs Debian on x64
#   ./build.sh twins [--random COUNT]
#                               runs all Twins scenarios on the HotStuff core, or random ones
#   ./build.sh mutants [args]   builds, then checks that the simulator detects each mutant; --search, --only Name
#   ./build.sh test-mutants     builds, then checks that ordinary tests detect the mutants that name them; [Name...]
#   ./build.sh fuzz [targets]   fuzzes decoders and whole replicas; --seconds S, --seed N, --corpus DIR, --keep
#   ./build.sh lint             checks the C# formatting and the shell scripts; the analyzers run in the build
#   ./build.sh check            lint, then build
# Missing tools are installed through apt-get when that is allowed; only the .NET SDK is required.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
configuration=Release
framework=net10.0
sdk_package=dotnet-sdk-10.0
released=bdaa3b4

# English output, for the sums below; no build servers that outlive the script and hold its output open.
export DOTNET_CLI_UI_LANGUAGE=en DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 MSBUILDDISABLENODEREUSE=1

say() { printf '%s\n' "$*" >&2; }

stop() {
    say "build.sh: $*"
    exit 1
}

has() { command -v "$1" >/dev/null 2>&1; }

# True for root, and for one who may become root without being asked.
may_install() {
    has apt-get && { [ "$(id -u)" = 0 ] || { has sudo && sudo -n true 2>/dev/null; }; }
}

apt() {
    local become=()
    [ "$(id -u)" = 0 ] || become=(sudo -n)
    "${become[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=60 -o Acquire::Retries=1 \
        -o Acquire::http::Timeout=20 "$@" >/dev/null 2>&1
}

# The first try goes by the package lists that are there, the second by fresh ones. Says nothing when it may not.
install() {
    may_install || return 1
    say "installing $*"
    apt install -y --no-install-recommends "$@" || { apt update && apt install -y --no-install-recommends "$@"; }
    hash -r
}

# Packages of the tools that are not there. Arguments: command:package, or path:package; a path may be a glob.
missing() {
    local pair
    for pair in "$@"; do
        has "${pair%%:*}" || compgen -G "${pair%%:*}" >/dev/null || printf '%s\n' "${pair#*:}"
    done | sort -u
}

# True when an SDK is there that global.json accepts.
has_sdk() { has dotnet && (cd "$root" && dotnet --version) >/dev/null 2>&1; }

need_sdk() {
    local place
    for place in "${DOTNET_ROOT:-}" "$HOME/.dotnet" /usr/share/dotnet /usr/lib/dotnet; do
        has_sdk && break
        [ -x "$place/dotnet" ] && PATH="$place:$PATH"
    done
    if ! has_sdk; then
        install "$sdk_package" || true
        has_sdk || stop "the .NET 10 SDK is required: install $sdk_package, or see https://dot.net/download"
    fi

    # Programs started by their own name look for the runtime here, also where it was not installed system-wide.
    local home
    home=$(dirname "$(readlink -f "$(command -v dotnet)")")
    if [ -z "${DOTNET_ROOT:-}" ] && [ -d "$home/shared/Microsoft.NETCore.App" ]; then
        export DOTNET_ROOT=$home
    fi
}

# Tools without which something is left out. Arguments: what is left out, then command:package pairs.
want() {
    local consequence=$1 packages
    shift
    packages=$(missing "$@" | xargs)
    [ -n "$packages" ] || return 0
    # shellcheck disable=SC2086
    install $packages || true
    packages=$(missing "$@" | xargs)
    [ -z "$packages" ] || say "build.sh: install $packages (apt-get install $packages); otherwise: $consequence"
}

want_compiler() {
    want "no native library, the portable ring calls libc directly" \
        cmake:cmake make:make cc:gcc /usr/include/stdio.h:libc6-dev
    want "no transport through libfabric" /usr/include/rdma/fi_rma.h:libfabric-dev
}

want_test_tools() {
    want "tests of the transport through libfabric are skipped" \
        "/usr/lib/$(uname -m)-linux-gnu/libfabric.so.1:libfabric1"
    want "tests that need them are skipped" strace:strace spin:spin redis-cli:redis-tools redis-benchmark:redis-tools
    want "the key interoperability tests are skipped" openssl:openssl
    want_nemesis_tools
    want_fuzzer
}

want_fuzzer() {
    local archives=(/usr/lib/llvm-*/lib/clang/*/lib/linux/libclang_rt.fuzzer_no_main-"$(uname -m)".a)
    want "the fuzzer cannot run" c++:g++ "${COREENGINE_LIBFUZZER:-${archives[0]}}:libclang-rt-dev"
}

want_nemesis_tools() {
    want "the faults that need them are skipped: partitions, power loss, failing disk calls" \
        ip:iproute2 nft:nftables nsenter:util-linux mkfs.ext4:e2fsprogs fallocate:util-linux strace:strace \
        faketime:faketime pgrep:procps
}

# What makes short runs of the compiler shorter: no profiling of its own code, and fewer collections.
compiler_settings=(DOTNET_TieredPGO=0 DOTNET_GCgen0size=0x8000000)

# Arguments go to "dotnet build". Prints each finished project, and each error once. One compiler server of its own
# serves all projects, and ends with the build.
compile() {
    local log status=0 id=coreengine-$$ base
    log=$(mktemp)
    say "building $(basename "$1")"
    (cd "$root" && env "${compiler_settings[@]}" dotnet build "$@" -c "$configuration" --nologo -v m \
        -p:UseSharedCompilation=true -p:SharedCompilationId="$id") 2>&1 \
        | tee "$log" | sed -un 's/^ *\([A-Za-z.]*\) -> .*/  built \1/p' >&2 || status=1
    base=$(cd "$root" && dotnet --info | sed -n 's/^ *Base Path: *//p')
    timeout 30 dotnet "$base/Roslyn/bincore/VBCSCompiler.dll" "-pipename:$id" -shutdown >/dev/null 2>&1 \
        || say "build.sh: the compiler server did not stop; it exits after ten idle minutes"
    if [ "$status" = 0 ]; then
        rm -f "$log"
        return 0
    fi
    grep -E '(error|warning) [A-Z]+[0-9]+' "$log" | sed 's/ *\[[^]]*proj\]$//' | sort -u >&2 || cat "$log" >&2
    rm -f "$log"
    return 1
}

# Replaces the assemblies in a copy of the tool with ReadyToRun images. Only changed assemblies are compiled again.
precompile() {
    local project=$root/tools/ReadyToRun
    say "precompiling the tool"
    dotnet publish "$project" -c "$configuration" -o "$project/bin/images" --nologo -v q \
        -p:UseSharedCompilation=false -nodeReuse:false >&2 \
        && cp "$project"/bin/images/{CoreEngine*,System.CommandLine}.dll "$1"
}

# Puts the tool into out/: a new folder takes the place of the old one, so that a replica that still runs keeps its files.
lay_out() {
    local built=$root/src/CoreEngine.Cli/bin/$configuration/$framework out=$root/out
    mkdir -p "$out"
    rm -rf "$out/cli.new"
    cp -R "$built" "$out/cli.new"
    precompile "$out/cli.new" || say "build.sh: the tool could not be precompiled; it works, but starts more slowly"
    rm -rf "$out/cli"
    mv "$out/cli.new" "$out/cli"
    cat >"$out/coreengine.new" <<'WRAPPER'
#!/bin/sh
# Starts the tool; finds the runtime also where it was not installed system-wide.
here=$(dirname "$(readlink -f "$0")")
if [ -z "$DOTNET_ROOT" ]; then
    home=$(dirname "$(readlink -f "$(command -v dotnet)")")
    if [ -d "$home/shared/Microsoft.NETCore.App" ]; then
        export DOTNET_ROOT="$home"
    fi
fi
# Keeps the JIT's background thread alive. The runtime aborts if it must restart that thread with no descriptor free.
export DOTNET_TC_BackgroundWorkerTimeoutMs="${DOTNET_TC_BackgroundWorkerTimeoutMs:-FFFFFFFF}"
exec "$here/cli/CoreEngine.Cli" "$@"
WRAPPER
    chmod +x "$out/coreengine.new"
    mv "$out/coreengine.new" "$out/coreengine"
}

build() {
    need_sdk
    want_compiler
    compile CoreEngine.sln || stop "the build failed"
    lay_out
}

# Builds one project and its references. The analyzers take most of a build's time and are left to the full build.
build_project() {
    need_sdk
    want_compiler
    compile "$1" -p:RunAnalyzers=false || stop "the build failed"
}

# Builds the native library for another platform. Arguments: runtime identifier, compiler, its flags.
cross_compile() {
    local build=$root/out/cross/build/$1 target=$COREENGINE_CROSS_NATIVE/$1/native
    has "$2" && has cmake || return 0
    rm -rf "$build"
    cmake -S "$root/native" -B "$build" -DCMAKE_C_COMPILER="$2" -DCMAKE_C_FLAGS="${3:-}" -DFABRIC_INCLUDE=OFF >/dev/null
    cmake --build "$build" >/dev/null
    mkdir -p "$target"
    cp "$build/libcoreengine_native.so" "$target"
}

build_cross_libraries() {
    if [ "$(uname -m)" != x86_64 ] || [ ! -d /usr/lib/x86_64-linux-gnu ]; then
        say "build.sh: packaging the native library for this system only; the others need Debian or Ubuntu on x64"
        return 0
    fi
    want_compiler
    want "the packages lack the native library for arm64 or musl" musl-gcc:musl-tools \
        aarch64-linux-gnu-gcc:gcc-aarch64-linux-gnu /usr/aarch64-linux-gnu/include/stdio.h:libc6-dev-arm64-cross
    export COREENGINE_CROSS_NATIVE=$root/out/cross/runtimes
    rm -rf "$COREENGINE_CROSS_NATIVE"
    cross_compile linux-arm64 aarch64-linux-gnu-gcc
    # musl comes without the kernel's headers.
    cross_compile linux-musl-x64 musl-gcc "-idirafter /usr/include -idirafter /usr/include/x86_64-linux-gnu"
}

platforms() {
    local platform
    [ $# != 0 ] || set -- aot arm64 musl windows
    for platform in "$@"; do
        case $platform in
            aot) want "NativeAOT cannot link" objcopy:binutils /usr/include/zlib.h:zlib1g-dev ;;
            arm64) want "arm64 cannot run" qemu-aarch64-static:qemu-user-static clang:clang ;;
            musl) ;;
            windows) want "Windows programs cannot run" wine:wine /usr/lib/wine/wine64:wine64 strace:strace ;;
            *) stop "unknown platform \"$platform\"; one of: aot arm64 musl windows" ;;
        esac
    done
    pack
    for platform in "$@"; do
        "$root/tests/platforms/prepare.sh" "$platform"
        "$root/tests/platforms/run.sh" "$platform"
    done
}

pack() {
    local project
    build_cross_libraries
    build_project src/CoreEngine.Hosting
    build_project src/CoreEngine.Cli
    lay_out
    rm -rf "$root/out/packages"
    for project in "$root"/src/*/*.csproj; do
        grep -q '<IsPackable>true' "$project" || continue
        (cd "$root" && dotnet pack "$project" -c "$configuration" --no-build --nologo -v q -o out/packages)
    done
    ls "$root"/out/packages/*.nupkg
}

lint() {
    need_sdk
    want "the shell scripts cannot be checked" shellcheck:shellcheck
    cd "$root"
    dotnet format whitespace --folder --verify-no-changes --exclude out '**/obj' '**/bin' \
        || stop "the formatting differs; run: dotnet format whitespace CoreEngine.sln"
    shellcheck build.sh .ci/run bench/*.sh src/samples/*/*.sh tests/*/*.sh || stop "shellcheck failed"
}

run_nemesis() {
    local settings
    build_project tests/CoreEngine.Nemesis
    mapfile -t settings < <(environment_of "$root/tests/CoreEngine.Nemesis")
    exec env "${settings[@]}" \
        dotnet "$root/tests/CoreEngine.Nemesis/bin/$configuration/$framework/CoreEngine.Nemesis.dll" "$@"
}

# Builds the tool of a commit once, under out/releases, and upgrades a cluster from it.
upgrade() {
    local commit tree tool
    want "the release cannot be checked out" git:git
    commit=$(git -C "$root" rev-parse --short --verify --quiet "$1^{commit}") \
        || stop "commit $1 is not in this clone; in a shallow clone, run: git fetch --unshallow"
    tree=$root/out/releases/$commit
    tool=$tree/src/CoreEngine.Cli/bin/$configuration/$framework/CoreEngine.Cli
    if [ ! -x "$tool" ]; then
        want "the release writes no compressed data" /usr/include/lz4.h:liblz4-dev
        mkdir -p "$tree"
        # Keeps MSBuild from importing this tree's file into a release that has none.
        printf '<Project />\n' >"$root/out/releases/Directory.Build.targets"
        git -C "$root" archive "$commit" | tar -x -C "$tree"
        build_project "$tree/src/CoreEngine.Cli"
    fi
    run_nemesis upgrade "$tool"
}

# Gives the tests that start many replicas the tool that users get, which spends far less time in the JIT.
use_precompiled_tool() {
    local tests
    for tests in CoreEngine.Cli.Tests CoreEngine.Nemesis; do
        cp --remove-destination "$root"/out/cli/{CoreEngine*,System.CommandLine}.dll \
            "$root/tests/$tests/bin/$configuration/$framework"
    done
}

# Lines KEY=VALUE of the project's test.env: what that project's tests need and no other's.
environment_of() {
    if [ -f "$1/test.env" ]; then
        grep -E '^[A-Za-z_][A-Za-z0-9_]*=' "$1/test.env"
    fi
}

# The number behind a word of the runner's last line, such as "Passed!  - Failed: 0, Passed: 12, Skipped: 0"; 0 without one.
count() {
    local number
    number=$(sed -n "s/^[A-Z][a-z]*! *- .*$1: *\([0-9][0-9]*\),.*\$/\1/p" "$2" | tail -n 1)
    printf '%s\n' "${number:-0}"
}

test_projects() {
    sed -n 's/^Project(.*"\(tests[^"]*\.csproj\)".*$/\1/p' "$root/CoreEngine.sln" | tr '\134' '/' | sort \
        | (cd "$root" && xargs grep -L '<IsTest>false')
}

# One project; its output goes to the screen and to the log. Its exit code is the runner's.
run_project() {
    local project=$1 log=$2 settings totals name built
    shift 2
    name=$(basename "$project" .csproj)
    built=$root/$(dirname "$project")/bin/$configuration/$framework
    totals=$built/commit-run.txt
    rm -f "$totals"
    mapfile -t settings < <(environment_of "$root/$(dirname "$project")")
    printf '%s\n' "== $name${settings[*]:+ (${settings[*]})}"
    set +e
    # Test processes end before the JIT's profiling pays off.
    (cd "$root" && env DOTNET_TieredPGO=0 "${settings[@]}" dotnet test "$built/$name.dll" --nologo \
        --logger "trx;LogFileName=$name.trx" \
        --blame-hang-timeout 12m --blame-hang-dump-type none --results-directory "$root/out/test-results" "$@") 2>&1 \
        | tee "$log" \
        | grep -v -e '^Test run for' -e '^A total of' -e '^$' -e '^Additionally, path' -e 'Results File' \
            -e '^WARNING: Overwriting' -e "^Data collector 'Blame'"
    local status=${PIPESTATUS[0]}
    set -e
    [ ! -f "$totals" ] || printf '  %s\n' "simulation: $(cat "$totals")"
    return "$status"
}

# Tests that know no clock but a simulated one: they take what time the others leave.
is_patient() {
    case $(basename "$1" .csproj) in
        CoreEngine.Crypto.Tests | CoreEngine.HotStuff.Tests) true ;;
        CoreEngine.Model.Tests | CoreEngine.Mutants* | CoreEngine.Protocol.Tests | CoreEngine.Simulation.Tests | CoreEngine.Tidy) true ;;
        *) false ;;
    esac
}

# Projects one after the other; the file "sums" takes a line "passed failed skipped" of each.
run_lane() {
    local sums=$1 projects=$2 project log broken failed
    shift 2
    log=$(mktemp)
    for project in $projects; do
        broken=0
        run_project "$project" "$log" "$@" || broken=1
        failed=$(count Failed "$log")
        # A run that broke off without counting a failure is a failure all the same.
        [ "$broken" = 0 ] || [ "$failed" != 0 ] || failed=1
        printf '%s %s %s\n' "$(count Passed "$log")" "$failed" "$(count Skipped "$log")" >>"$sums"
    done
    rm -f "$log"
}

# Two lanes side by side, the patient one behind at every turn; what it says comes at its end. The last line is the sum.
run_tests() {
    local place timed="" patient="" project lane passed failed skipped
    place=$(mktemp -d)
    for project in $(test_projects); do
        # The simulator's come first of theirs: they take longest.
        if is_patient "$project"; then
            patient="$project $patient"
        else
            timed="$timed $project"
        fi
    done
    (renice -n 19 -p "$BASHPID" >/dev/null 2>&1 || true
        run_lane "$place/patient" "$patient" "$@") >"$place/said" 2>&1 &
    lane=$!
    run_lane "$place/timed" "$timed" "$@"
    wait "$lane" || say "build.sh: the tests were aborted"
    cat "$place/said"
    read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p + 0, f + 0, s + 0 }' "$place"/timed "$place"/patient)
    [ "$(cat "$place/timed" "$place/patient" | wc -l)" = "$(test_projects | wc -l)" ] || failed=$((failed + 1))
    rm -rf "$place"
    [ $((passed + failed)) != 0 ] || say "build.sh: no test ran"
    printf '%s\n' "$passed passed, $failed failed$([ "$skipped" = 0 ] || printf ', %s skipped' "$skipped")"
    [ "$failed" = 0 ] && [ "$passed" != 0 ]
}

# Unpacks Debian's Prometheus under out/, because installing the package would start a service.
want_prometheus() {
    local tools=$root/out/prometheus
    PATH=$PATH:$tools/usr/bin
    has prometheus && return 0
    mkdir -p "$tools"
    (cd "$tools" && { apt-get -qq download prometheus || { apt update && apt-get -qq download prometheus; }; } \
        && dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb) \
        || say "build.sh: put prometheus on the PATH; otherwise: its tests are skipped"
}

# Unpacks Debian's PostgreSQL into the given directory, because installing the package would start a service.
unpack_postgres() {
    local cache=$root/out/postgres package libraries
    has apt-get || return 1
    apt-cache show postgresql >/dev/null 2>&1 || apt update || return 1
    package=$(apt-cache depends postgresql | sed -n 's/^ *Depends: \(postgresql-[0-9]*\)$/\1/p' | head -n 1)
    mkdir -p "$cache"
    compgen -G "$cache/${package}_*.deb" >/dev/null \
        || (cd "$cache" && { apt-get -qq download "$package" || { apt update && apt-get -qq download "$package"; }; }) \
        || return 1
    dpkg-deb -x "$(compgen -G "$cache/${package}_*.deb" | tail -n 1)" "$1" || return 1
    if ldd "$1"/usr/lib/postgresql/*/bin/{postgres,initdb} | grep 'not found' >/dev/null; then
        # LLVM is large, and only the JIT needs it.
        mapfile -t libraries < <(apt-cache depends "$package" | sed -n 's/^ *Depends: \(lib.*\)$/\1/p' | grep -v llvm)
        install "${libraries[@]}"
    fi
}

# Sets COREENGINE_POSTGRES to the directory of initdb and postgres, unless the caller has.
need_postgres() {
    [ -z "${COREENGINE_POSTGRES:-}" ] || return 0
    # Not under out/: root runs the server as "nobody", who may be unable to read this tree.
    postgres_files=$(mktemp -d)
    trap 'rm -rf "$postgres_files"' EXIT
    chmod 755 "$postgres_files"
    unpack_postgres "$postgres_files" \
        || stop "PostgreSQL could not be downloaded; install it, and set COREENGINE_POSTGRES to its bin directory"
    COREENGINE_POSTGRES=$(echo "$postgres_files"/usr/lib/postgresql/*/bin)
    export COREENGINE_POSTGRES
}

test_postgres() {
    local tests=CoreEngine.Recipes.Tests
    need_postgres
    build_project tests/CoreEngine.Postgres
    build_project "tests/$tests"
    dotnet test "$root/tests/$tests/bin/$configuration/$framework/$tests.dll" --nologo --filter Category=Postgres
    "$root/tests/CoreEngine.Postgres/bin/$configuration/$framework/CoreEngine.Postgres" "$@"
}

# Runs in a network namespace that has only loopback, so the browser cannot reach other hosts.
test_monitoring() {
    local isolate=(unshare --net) tests=CoreEngine.Hosting.Tests
    want "the dashboard is not tested in a browser" chromium:chromium ip:iproute2
    want_prometheus
    [ "$(id -u)" = 0 ] || isolate+=(--map-root-user)
    "${isolate[@]}" sh -c 'ip link set lo up && exec "$@"' - \
        dotnet test "$root/tests/$tests/bin/$configuration/$framework/$tests.dll" --nologo \
        --filter "Category=Long&FullyQualifiedName~$tests.Monitoring"
}

# Builds a mutated copy of each project that a mutant with a test edits, then runs those tests against the copies.
test_mutants() {
    local project
    grep -lZ '^test: ' "$root"/tests/CoreEngine.Mutants/Mutants/*.mutant \
        | xargs -0 sed -n 's|^@@ src/\([^/]*\)/.*|\1|p' | sort -u | while read -r project; do
        dotnet build "$root/src/$project" -c "$configuration" --nologo -v q --no-restore --no-dependencies \
            -p:Mutate="$project" </dev/null || exit 1
    done
    "$root/tests/CoreEngine.Mutants.Weaver/bin/$configuration/$framework/CoreEngine.Mutants.Weaver" test "$root" "$@"
}

crdt_peers() {
    if [[ -n ${COREENGINE_DATA:-} && ($# = 0 || " $* " = *" text "*) ]]; then
        want "Yjs and Loro cannot be measured" node:nodejs npm:npm
        export COREENGINE_NPM_PEERS=$root/out/npm-peers
        mkdir -p "$COREENGINE_NPM_PEERS"
        cp "$root"/bench/CoreEngine.CrdtBench/npm/* "$COREENGINE_NPM_PEERS"
        npm install --prefix "$COREENGINE_NPM_PEERS" --ignore-scripts --no-audit --no-fund --loglevel=error ||
            stop "npm could not install Yjs and Loro"
    fi
    build_project bench/CoreEngine.CrdtBench
    exec "$root/bench/CoreEngine.CrdtBench/bin/$configuration/$framework/CoreEngine.CrdtBench" "$@"
}

main() {
    local command=${1:-build}
    [ $# = 0 ] || shift
    case $command in
        build) build ;;
        pack) pack ;;
        platforms) platforms "$@" ;;
        demo)
            build_project src/CoreEngine.Cli
            lay_out
            exec "$root/out/coreengine" demo "$@"
            ;;
        test)
            want_test_tools
            build
            use_precompiled_tool
            [[ " $*" == *" --filter"* ]] || set -- --filter 'Category!=Long' "$@"
            run_tests "$@"
            ;;
        test-long)
            want_test_tools
            build
            # A simulator seed must give the same run in a Debug build.
            configuration=Debug build_project src/CoreEngine.Cli
            export COREENGINE_DEBUG_TOOL=$root/src/CoreEngine.Cli/bin/Debug/$framework/CoreEngine.Cli.dll
            run_tests --filter 'Category=Long&FullyQualifiedName!~Hosting.Tests.Monitoring' "$@"
            test_monitoring
            ;;
        test-monitoring)
            build_project tests/CoreEngine.Hosting.Tests
            test_monitoring
            ;;
        test-hosts)
            want_nemesis_tools
            build_project bench/CoreEngine.Load
            exec "$root/tests/hosts/run.sh" "$@"
            ;;
        bench)
            [ "${1:-}" != crdt-peers ] || crdt_peers "${@:2}"
            build
            exec "$root/bench/CoreEngine.Load/bin/$configuration/$framework/CoreEngine.Load" "$@"
            ;;
        types)
            build
            exec "$root/bench/CoreEngine.Bench/bin/$configuration/$framework/CoreEngine.Bench" "$@"
            ;;
        nemesis)
            want_nemesis_tools
            run_nemesis "$@"
            ;;
        soak)
            want_nemesis_tools
            run_nemesis soak "$@"
            ;;
        acceptance)
            want_nemesis_tools
            build_project src/samples/Orders
            run_nemesis acceptance "$root/src/samples/Orders/bin/$configuration/$framework/Orders"
            ;;
        rdma)
            want "the guest cannot run" qemu-system-x86_64:qemu-system-x86 busybox:busybox-static xz:xz-utils \
                rdma:iproute2 redis-cli:redis-tools /etc/libibverbs.d/rxe.driver:ibverbs-providers
            build_project src/CoreEngine.Cli
            exec "$root/tests/rdma/run.sh"
            ;;
        postgres) test_postgres "$@" ;;
        upgrade) upgrade "${1:-$released}" ;;
        twins)
            build_project tests/CoreEngine.HotStuff.Tests
            exec dotnet "$root/tests/CoreEngine.HotStuff.Tests/bin/$configuration/$framework/CoreEngine.HotStuff.Tests.dll" "$@"
            ;;
        mutants)
            build
            [ $# != 0 ] || test_mutants
            exec "$root/tests/CoreEngine.Mutants/bin/$configuration/$framework/CoreEngine.Mutants" "$@"
            ;;
        test-mutants)
            build
            test_mutants "$@"
            ;;
        fuzz)
            want_fuzzer
            build_project fuzz/CoreEngine.Fuzz
            cd "$root"
            exec "$root/fuzz/CoreEngine.Fuzz/bin/$configuration/$framework/CoreEngine.Fuzz" "$@"
            ;;
        lint) lint ;;
        check)
            lint
            build
            ;;
        *) stop "unknown command \"$command\"; one of: build demo test test-long test-monitoring test-hosts pack platforms bench types mutants test-mutants twins nemesis soak acceptance postgres rdma upgrade fuzz lint check" ;;
    esac
}

main "$@"
