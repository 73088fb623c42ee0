#!/usr/bin/env bash
# Builds, demonstrates, tests and measures CoreEngine.
#   ./build.sh                  builds everything except the mutants, leaves the tools at out/coreengine{,-lab}
#   ./build.sh demo [args]      builds the tools, then runs the demonstration
#   ./build.sh test             builds and runs the quick tests of every feature
#   ./build.sh test --all       also runs the analyzers, every seed and the tests of category Slow, as CI does
#   ./build.sh test --all --lint
#                               also runs lint, beside the build
#   ./build.sh test --filter F  builds everything, then runs the tests that match, such as DisplayName~Raft_S1_
#   ./build.sh test --project NAME [args]
#                               builds and runs one test project, such as Protocol, without the analyzers
#   ./build.sh test-long        builds, then runs the tests of category Long, which "test --all" leaves out
#   ./build.sh test-monitoring  runs only the long tests that use Chromium and Prometheus
#   ./build.sh test-hosts       runs "bench hosts" across namespaces, for each protocol and transport; needs root
#   ./build.sh test-kubernetes [rollout] [volume] [resize]
#                               runs the sample's manifest under a real API server and controllers; needs root
#   ./build.sh test-systemd     runs the sample's unit in three containers that boot systemd; needs root
#   ./build.sh test-images [server] [orders]
#                               builds the container images with buildah, and runs a cluster of each; needs root
#   ./build.sh pack             builds the NuGet packages into out/packages
#   ./build.sh api-docs         builds a browsable API reference into out/api-docs, with docfx
#   ./build.sh bench [args]     builds, then runs the load tool
#   ./build.sh bench width [--rows PATTERN...]
#                               measures each feature through each interface, beside floors, Redis, Garnet and Orleans
#   ./build.sh bench manual     runs the benchmarks of docs/performance.md in turn; needs root
#   ./build.sh bench crdt-peers [sections]
#                               measures documents beside other CRDT libraries and servers, and at ten times the size
#   ./build.sh bench regions [sections] [--quick]
#                               measures clusters on long and thin links and slow disks, beside etcd; needs root
#   ./build.sh types [args]     builds, then runs the microbenchmarks; args such as --filter '*Page*'
#   ./build.sh nemesis [--hotstuff | --zones] [--fabric] [--minutes M] [--seed S]
#                               builds, then injects process, network and disk faults into a real cluster and checks it
#   ./build.sh soak [--minutes M] [--seed S]
#                               runs one TLS cluster on 2 GiB volumes under overwrites and faults; needs root
#   ./build.sh operator [--real] [MINUTES [SEED]]
#                               wipes, resizes, recovers and restores hosts on virtual time, in steps drawn from seeds;
#                               --real: in real time, and servers too
#   ./build.sh acceptance [orders] [kubernetes] [systemd] [clients] [machines]
#                               orders: takes the sample through releases, rollbacks, crashes and a restore; needs root
#                               kubernetes, systemd: wipes and resizes it with that recipe's settings; need root
#                               clients: scales it to 12 clients and back while its replicas restart; needs root
#                               machines: grows, repairs, shrinks and restores a service with every kind of state
#   ./build.sh postgres [--effects N] [--leader-changes N] [--database-kills N]
#                               runs the tests that need PostgreSQL or MariaDB, then an outbox under faults
#   ./build.sh upgrade [COMMIT] rolls a cluster from 0.6.0 to this build, and upgrades earlier ones after a full stop
#   ./build.sh platforms [aot] [readytorun] [trimmed] [single-file] [arm64] [musl] [windows]
#                               tests the packages with NativeAOT, qemu, musl and Wine; needs Debian on x64
#   ./build.sh rdma             runs a cluster on Soft-RoCE in a qemu guest, and cuts its links; needs Debian on x64
#   ./build.sh power-cuts [ext4] [xfs] [btrfs]
#                               starts a replica on what a qemu guest had made durable; needs root and Debian on x64
#   ./build.sh twins [--random COUNT]
#                               runs all Twins scenarios on the HotStuff core, or random ones
#   ./build.sh mutants [args]   builds, then checks that the simulator detects each mutant; --search, --only Name
#   ./build.sh test-mutants     builds, then checks that ordinary tests detect the mutants that name them; [Name...]
#   ./build.sh fuzz [targets]   fuzzes decoders and whole replicas; --seconds S, --seed N, --corpus DIR, --keep
#   ./build.sh lint             checks the C# formatting, shell scripts and JavaScript; the analyzers run in the build
#   ./build.sh check            lint, then build
# Missing tools are installed through apt-get when that is allowed; only the .NET SDK is required.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
configuration=Release
framework=net11.0
# The commits of 0.1.0, 0.2.0, 0.3.0, 0.4.0, 0.5.0 and 0.6.0.
releases=(bdaa3b4 d157cc7b 84418fd7 3c79f724 bb79fc27 78b49cf7)

# English output, for the sums below; no build servers that outlive the script and hold its output open.
export DOTNET_CLI_UI_LANGUAGE=en DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 MSBUILDDISABLENODEREUSE=1

say() { printf '%s\n' "$*" >&2; }

# Prints the comment at the top of this file.
usage() { sed -n '2,/^[^#]/s/^# //p' "$root/build.sh"; }

stop() {
    say "build.sh: $*"
    exit 1
}

# shellcheck source=tools/install.sh
source "$root/tools/install.sh"
# shellcheck source=tools/packages.sh
source "$root/tools/packages.sh"
# shellcheck source=tools/tests.sh
source "$root/tools/tests.sh"
# shellcheck source=tools/deployment.sh
source "$root/tools/deployment.sh"

# What makes short runs of the compiler shorter: no profiling of its own code, fewer collections, a faster JIT.
compiler_settings=(DOTNET_TieredPGO=0 DOTNET_GCgen0size=0x8000000 DOTNET_EnableWriteXorExecute=0
    DOTNET_TC_CallCountingDelayMs=0 DOTNET_TC_CallCountThreshold=0x1000)

report_built() {
    local project arrow
    while read -r project arrow _; do
        [ "$arrow" != '->' ] || say "  built $project"
    done
}

stop_compiler() {
    local base
    base=$(cd "$root" && dotnet --info | sed -n 's/^ *Base Path: *//p')
    timeout 30 dotnet "$base/Roslyn/bincore/VBCSCompiler.dll" "-pipename:coreengine-$$" -shutdown >/dev/null 2>&1 \
        || say "build.sh: the compiler server did not stop; it exits after ten idle minutes"
}

# Arguments go to "dotnet build". Prints each finished project, and each error once. One compiler server of its own
# serves all projects. It ends with the build, unless that succeeds and "builds_more" is set.
compile() {
    local log status=0
    log=$(mktemp)
    say "building $(basename "$1")"
    (cd "$root" && env "${compiler_settings[@]}" dotnet build "$@" -c "$configuration" --nologo -v m \
        -p:UseSharedCompilation=true -p:SharedCompilationId="coreengine-$$") 2>&1 \
        | tee "$log" | report_built || status=1
    [[ $status = 0 && -n ${builds_more:-} ]] || stop_compiler
    if [ "$status" = 0 ]; then
        rm -f "$log"
        return 0
    fi
    grep -E '(error|warning) [A-Z]+[0-9]*:' "$log" | sed 's/ *\[[^]]*proj\]$//' | sort -u >&2 || cat "$log" >&2
    rm -f "$log"
    return 1
}

build() {
    need_sdk
    want_compiler
    compile CoreEngine.sln || stop "the build failed"
    lay_out
}

# The solution leaves out the mutants, a second copy of the engine. A warm compiler builds them twice as fast.
build_with_mutants() {
    local layout status=0
    need_sdk
    want_compiler
    builds_more=true compile CoreEngine.sln || stop "the build failed"
    lay_out &
    layout=$!
    compile tests/CoreEngine.Mutants.Tests || status=1
    wait "$layout" || status=1
    [ "$status" = 0 ] || stop "the build failed"
}

# Builds one project and its references. The analyzers take most of a build's time and are left to the full build.
build_project() {
    need_sdk
    want_compiler
    compile "$1" -p:RunAnalyzers=false || stop "the build failed"
}

platforms() {
    local platform
    [ $# != 0 ] || set -- aot readytorun trimmed single-file arm64 musl windows
    for platform in "$@"; do
        case $platform in
            aot) want "NativeAOT cannot link" objcopy:binutils /usr/include/zlib.h:zlib1g-dev ;;
            arm64) want "arm64 cannot run" qemu-aarch64-static:qemu-user-static clang:clang ;;
            musl | readytorun | trimmed | single-file) ;;
            windows) want "Windows programs cannot run" wine:wine /usr/lib/wine/wine64:wine64 strace:strace ;;
            *) stop "unknown platform \"$platform\"; one of: aot readytorun trimmed single-file arm64 musl windows" ;;
        esac
    done
    pack
    for platform in "$@"; do
        "$root/tests/platforms/prepare.sh" "$platform"
        "$root/tests/platforms/run.sh" "$platform"
    done
}

# docfx reads the built libraries and their XML comments. Its default filter omits EditorBrowsable(Never) types.
api_docs() {
    local version=2.81.0 work=$root/out/api-docs-work library
    local docfx=$root/out/tools/docfx-$version/docfx
    build_project src/CoreEngine.Yjs
    build_project src/CoreEngine.Clients
    # Building the lab also builds the simulator, and collects the third-party libraries.
    build_project src/CoreEngine.Lab
    [ -x "$docfx" ] || dotnet tool install docfx --version "$version" --tool-path "$(dirname "$docfx")" >&2 \
        || stop "docfx $version could not be installed; check that NuGet is reachable"
    rm -rf "$work" "$root/out/api-docs"
    mkdir -p "$work/assemblies" "$work/references"
    cp "$root"/tools/api-docs/* "$work"
    for library in CoreEngine{,.Model,.Protocol,.IO,.Crypto,.Recipes,.Hosting,.Yjs,.Clients,.Simulation}; do
        cp "$root/src/$library/bin/$configuration/$framework/$library".{dll,xml} "$work/assemblies"
    done
    cp "$root/src/CoreEngine.Cli/bin/$configuration/$framework"/{DistributedLock,K4os,NSec}.*.dll "$work/references"
    cp "$root/src/CoreEngine.Clients/bin/$configuration/$framework"/{Google,Grpc}.*.dll "$work/references"
    "$docfx" "$work/docfx.json" --logLevel warning || stop "docfx failed"
    say "to browse the reference, run: $docfx serve $root/out/api-docs"
}

want_lint_tools() {
    need_sdk
    want "the shell scripts cannot be checked" shellcheck:shellcheck
    want_node "the JavaScript cannot be checked"
}

lint() {
    want_lint_tools
    cd "$root"
    env "${compiler_settings[@]}" dotnet format whitespace --folder --verify-no-changes \
        --exclude out '**/obj' '**/bin' \
        || stop "the formatting differs; run: dotnet format whitespace CoreEngine.sln"
    shellcheck build.sh .ci/* tools/*.sh bench/*.sh src/samples/*/*.sh tests/*/*.sh || stop "shellcheck failed"
    install_npm tools/eslint || stop "npm could not install ESLint"
    out/eslint/node_modules/.bin/eslint -c out/eslint/eslint.config.mjs tests/redis-clients tools/eslint \
        bench/CoreEngine.CrdtBench/npm src/CoreEngine.Hosting/Dashboard src/samples/Editor/client \
        tests/CoreEngine.Yjs.Tests tests/grpc-client src/samples/WebFarm/chat.js || stop "ESLint failed"
}

# Lint mostly uses one core, and so do the installation of tools and the start of the build.
build_beside_lint() {
    local linter
    export COREENGINE_LINTS=true
    want_lint_tools
    lint &
    linter=$!
    want_test_tools
    build_with_mutants
    wait "$linter" || stop "lint failed"
}

run_nemesis() {
    build_project tests/CoreEngine.Nemesis
    exec env DOTNET_TieredPGO=0 \
        dotnet "$root/tests/CoreEngine.Nemesis/bin/$configuration/$framework/CoreEngine.Nemesis.dll" "$@"
}

# Builds the sample, and each later release of it from a patched copy, under out/acceptance.
accept_orders() {
    local builds=$root/out/acceptance patches=$root/tests/CoreEngine.Nemesis/Acceptance/Releases release
    local copy=$builds/samples/Orders
    want_nemesis_tools
    want "the releases cannot be built" patch:patch
    rm -rf "$builds"
    mkdir -p "$copy"
    cp "$root"/src/samples/Directory.* "$builds/samples"
    cp "$root"/src/samples/Orders/*.{cs,csproj,json} "$copy"
    build_project src/CoreEngine.Clients
    for release in 0 1 2 3; do
        [ "$release" = 0 ] || patch -s -p1 -d "$copy" <"$patches/$release.patch"
        compile "$copy" --no-dependencies -p:CoreEngineSource="$root" || stop "release $release does not build"
        cp -r "$copy/bin/$configuration/$framework" "$builds/$release"
    done
    run_nemesis acceptance "$builds"
}

# Runs a scenario on the sample, with the settings at a path in its folder.
accept_recipe() {
    local sample=$root/src/samples/Orders
    want_nemesis_tools
    build_project "$sample"
    run_nemesis "$1" "$sample/$2" "$sample/bin/$configuration/$framework/Orders"
}

# Builds the service in tests/acceptance from the packages, under out/acceptance-machines.
accept_machines() {
    local out=$root/out/acceptance-machines version
    pack >/dev/null
    version=$(package_version)
    # Earlier builds would otherwise pile up in the cache.
    rm -rf "$out"/nuget/coreengine*
    compile tests/acceptance -o "$out/service" --artifacts-path "$out/build" -p:NuGetAudit=false \
        -p:EngineVersion="$version" -p:RestorePackagesPath="$out/nuget" \
        -p:RestoreAdditionalProjectSources="$root/out/packages" || stop "the service does not build"
    run_nemesis machines "$out/service/Shop" "$root/out/coreengine"
}

acceptance() {
    local scenario
    [ $# != 0 ] || set -- orders kubernetes systemd clients machines
    for scenario in "$@"; do
        case $scenario in
            orders) (accept_orders) ;;
            kubernetes) (accept_recipe recipe deploy/kubernetes.yaml) ;;
            systemd) (accept_recipe recipe deploy/orders.service) ;;
            clients) (accept_recipe clients deploy) ;;
            machines) (accept_machines) ;;
            *) stop "unknown scenario \"$scenario\"; one of: orders kubernetes systemd clients machines" ;;
        esac
    done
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
        # The releases were written for an earlier SDK, whose compiler had fewer warnings.
        rm "$tree/global.json"
        sed -i -E "s/>net[0-9.]+</>$framework</; s/(<TreatWarningsAsErrors>)true/\1false/" "$tree/Directory.Build.props"
        build_project "$tree/src/CoreEngine.Cli"
    fi
    if [ "$1" = "${releases[-1]}" ]; then
        COREENGINE_RELEASED_TOOL=$tool test_command --project Cli --filter Category=Upgrade
    fi
    run_nemesis upgrade "$tool"
}

crdt_peers() {
    if [[ -n ${COREENGINE_DATA:-} && ($# = 0 || " $* " = *" text "* || " $* " = *" yjs "*) ]]; then
        want_node "Yjs and Loro cannot be measured"
        export COREENGINE_NPM_PEERS=$root/out/npm-peers
        mkdir -p "$COREENGINE_NPM_PEERS"
        cp "$root"/bench/CoreEngine.CrdtBench/npm/* "$COREENGINE_NPM_PEERS"
        npm install --prefix "$COREENGINE_NPM_PEERS" --ignore-scripts --no-audit --no-fund --loglevel=error ||
            stop "npm could not install Yjs and Loro"
    fi
    build_project bench/CoreEngine.CrdtBench
    exec "$root/bench/CoreEngine.CrdtBench/bin/$configuration/$framework/CoreEngine.CrdtBench" "$@"
}

# Redis is conda-forge's if possible, because Debian's is old.
want_redis_peer() {
    local redis=$root/out/redis
    if [ ! -x "$redis/bin/redis-server" ]; then
        micromamba create -q -y -p "$redis" -c conda-forge redis-server >&2 || say "build.sh: using Debian's Redis"
    fi
    export PATH=$redis/bin:$PATH
    want "Redis cannot be measured" redis-server:redis-server redis-benchmark:redis-tools
}

# A peer that cannot be installed is reported in its rows.
want_width_peers() {
    local version=2.2.16
    local garnet=$root/out/tools/garnet-$version
    export PATH=$garnet:$PATH
    [ -x "$garnet/garnet-server" ] || dotnet tool install garnet-server --version "$version" --tool-path "$garnet" >&2 \
        || say "build.sh: Garnet could not be installed"
    compile bench/CoreEngine.Orleans --no-dependencies || say "build.sh: the Orleans peer does not build"
}

regions() {
    [ "$(id -u)" = 0 ] || stop "bench regions needs root, for network namespaces and mounts"
    # RUNLEVEL asks the etcd package not to start its service.
    RUNLEVEL=1 want "the benchmark cannot run" etcd:etcd-server ip:iproute2 unshare:util-linux mount:mount cc:gcc \
        /usr/include/fuse3/fuse.h:libfuse3-dev
    build_project bench/CoreEngine.Load
    lay_out
    exec "$root/bench/CoreEngine.Load/bin/$configuration/$framework/CoreEngine.Load" regions "$@"
}

main() {
    local command=${1:-build} release
    [ $# = 0 ] || shift
    case $command in
        help | -h | --help) usage ;;
        build) build ;;
        pack) pack ;;
        api-docs) api_docs ;;
        platforms) platforms "$@" ;;
        demo)
            build_project src/CoreEngine.Lab
            lay_out
            exec "$root/out/coreengine-lab" demo "$@"
            ;;
        test)
            if [[ ${1:-} =~ ^(-h|--help)$ ]]; then
                usage
            else
                test_command "$@"
            fi
            ;;
        test-long)
            want_test_tools
            want_redis_clients
            build_with_mutants
            use_precompiled_tool CoreEngine.Cli.Tests CoreEngine.Nemesis
            # A simulator seed must give the same run in a Debug build.
            configuration=Debug build_project src/CoreEngine.Lab
            export COREENGINE_DEBUG_TOOL=$root/src/CoreEngine.Lab/bin/Debug/$framework/CoreEngine.Lab.dll
            # The "postgres" and "upgrade" commands run the tests that need their set-up.
            local others='Category!=Postgres&Category!=MariaDB&Category!=Upgrade'
            run_all_tests --filter "Category=Long&$others&FullyQualifiedName!~Hosting.Tests.Monitoring" "$@"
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
        test-kubernetes | test-systemd | test-images) test_deployment "${command#test-}" "$@" ;;
        bench)
            [ "${1:-}" != crdt-peers ] || crdt_peers "${@:2}"
            [ "${1:-}" != manual ] || exec "$root/bench/manual.sh"
            [ "${1:-}" != regions ] || regions "${@:2}"
            [[ ! ${1:-} =~ ^(cache|clients|cost|farm|width)$ ]] || want_redis_peer
            # It starts a client with the packages' precompiled assemblies.
            [ "${1:-}" != clients ] || pack >/dev/null
            [ "${1:-}" != cost ] || RUNLEVEL=1 want "etcd cannot be measured" etcd:etcd-server
            [ "${1:-}" != growth ] || want "traffic cannot be counted" ss:iproute2
            [ "${1:-}" != http ] || want "the web services cannot be loaded" wrk:wrk
            build
            [ "${1:-}" != width ] || want_width_peers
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
        acceptance) acceptance "$@" ;;
        rdma) test_rdma ;;
        power-cuts) test_power_cuts "$@" ;;
        operator) test_operator "$@" ;;
        postgres) test_postgres "$@" ;;
        upgrade)
            [ $# != 0 ] || set -- "${releases[@]}"
            for release in "$@"; do
                say "upgrading from $release"
                (upgrade "$release")
            done
            ;;
        twins)
            build_project tests/CoreEngine.HotStuff.Tests
            exec dotnet "$root/tests/CoreEngine.HotStuff.Tests/bin/$configuration/$framework/CoreEngine.HotStuff.Tests.dll" "$@"
            ;;
        mutants)
            if [ $# = 0 ]; then
                build
                test_mutants
            fi
            build_project tests/CoreEngine.Mutants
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
        *) stop "unknown command \"$command\"; see ./build.sh --help" ;;
    esac
}

main "$@"
