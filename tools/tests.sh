# shellcheck shell=bash
# Builds, schedules and counts the tests. Sourced by build.sh.
: "${root:?}" "${configuration:?}" "${framework:?}"

# The projects that use no real clock, and so can run at the lowest priority. The longest come first.
simulated_time=(CoreEngine.Simulation.Tests CoreEngine.Mutants.Tests CoreEngine.HotStuff.Tests CoreEngine.Protocol.Tests
    CoreEngine.Tidy CoreEngine.Analyzers.Tests CoreEngine.Crypto.Tests CoreEngine.Model.Tests)

# The projects that also have tests with the trait Time=Virtual. Those run as a job of their own, named PROJECT.virtual,
# at the lowest priority. The longest come first.
partly_virtual=(CoreEngine.Cli.Tests CoreEngine.Recipes.Tests CoreEngine.Hosting.Tests CoreEngine.Tests)

# The projects whose tests are all of category Slow. The default run does not build them.
slow_projects=(CoreEngine.Mutants.Tests CoreEngine.Nemesis CoreEngine.Package.Tests CoreEngine.Tidy)

# For the tests and the processes that they start. The JIT postpones all optimization while new methods keep being
# called, which in a test run is always. So it counts calls at once, and optimizes only what is called often. It is
# also faster if it need not remap its pages.
test_settings=(DOTNET_TieredPGO=0 DOTNET_TC_CallCountingDelayMs=0 DOTNET_TC_CallCountThreshold=0x1000
    DOTNET_EnableWriteXorExecute=0 DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0)

# Simulations open thousands of replicas. Keeping freed memory saves the page faults, a third of their time.
simulation_settings=(MALLOC_MMAP_MAX_=0 MALLOC_TRIM_THRESHOLD_=1073741824 MALLOC_TOP_PAD_=67108864
    DOTNET_GCRetainVM=1 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=0x4000000)

# Gives the tests that start many replicas the tool's assemblies, which spend far less time in the JIT.
use_precompiled_tool() {
    local tests image copy
    for tests in "$@"; do
        for image in "$root"/out/cli/{CoreEngine*,System.CommandLine}.dll; do
            copy=$root/tests/$tests/bin/$configuration/$framework/${image##*/}
            [ ! -f "$copy" ] || cp --remove-destination "$image" "$copy"
        done
    done
}

# The number behind a word of the runner's last line, such as "Passed!  - Failed: 0, Passed: 12, Skipped: 0"; 0 without one.
count() {
    local number
    number=$(sed -n "s/^[A-Z][a-z]*! *- .*$1: *\([0-9][0-9]*\),.*\$/\1/p" "$2" | tail -n 1)
    printf '%s\n' "${number:-0}"
}

# Arguments: a list of words, and a word.
contains() { [[ " $1 " = *" $2 "* ]]; }

# The names of the test projects, which are also their folders under tests/.
test_projects() {
    sed -n 's/^Project(.*"\(tests[^"]*\.csproj\)".*$/\1/p' "$root/CoreEngine.sln" | tr '\134' '/' | sort \
        | (cd "$root" && xargs grep -L '<IsTest>false') | cut -d / -f 2
}

# The test project that a name such as Protocol, CoreEngine.Tidy or tests/CoreEngine.Tests stands for.
find_test_project() {
    local name project
    name=$(basename -- "$1" .csproj)
    for project in $(test_projects); do
        case $project in
            "$name" | "$name.Tests" | "CoreEngine.$name" | "CoreEngine.$name.Tests")
                printf '%s\n' "$project"
                return 0
                ;;
        esac
    done
    stop "unknown test project \"$1\"; one of: $(test_projects | xargs)"
}

# Sets "arguments" to those after the first, with the first joined to their filter.
narrow_filter() {
    local condition=$1 previous='' argument
    shift
    arguments=()
    for argument in "$@"; do
        [ "$previous" != --filter ] || argument="($argument)&$condition"
        arguments+=("$argument")
        previous=$argument
    done
}

# Runs one job; its output goes to the screen and to the log. Its exit code is the runner's.
run_project() {
    local job=$1 name=${1%.virtual} log=$2 report built status arguments=("${@:3}") settings=("${test_settings[@]}")
    local TIMEFORMAT='  took %0R s, and %0U s + %0S s of CPU'
    shift 2
    built=$root/tests/$name/bin/$configuration/$framework
    report=$built/report.txt
    if [ "$job" != "$name" ]; then
        narrow_filter Time=Virtual "$@"
        report=$built/report.virtual.txt
    elif contains "$jobs" "$job.virtual"; then
        narrow_filter 'Time!=Virtual' "$@"
    fi
    # Only this project runs long enough to repay the JIT's profiling.
    [ "$name" != CoreEngine.Simulation.Tests ] || settings+=(DOTNET_TieredPGO=1)
    rm -f "$report" "$root/out/test-results/$job.trx"
    printf '%s\n' "== $job"
    set +e
    time (cd "$root" && env "${settings[@]}" VSTEST_ARTIFACTS_DIRECTORY="$root/out/test-results" \
        dotnet test "$built/$name.dll" --nologo \
        --logger "trx;LogFileName=$job.trx" \
        --blame-hang-timeout "${hang_timeout:-12m}" --blame-hang-dump-type none \
        --results-directory "$root/out/test-results" "${arguments[@]}") 2>&1 \
        | tee "$log" \
        | grep -v -e '^Test run for' -e '^A total of' -e '^$' -e '^Additionally, path' -e 'Results File' \
            -e '^WARNING: Overwriting' -e "^Data collector 'Blame'" -e '^Starting test execution'
    status=${PIPESTATUS[0]}
    set -e
    [ ! -f "$report" ] || sed 's/^/  /' "$report"
    return "$status"
}

# Runs the listed projects that no other lane has claimed. Each adds a line "passed failed skipped" to the file "sums".
run_lane() {
    local place=$1 projects=$2 project log broken failed
    shift 2
    for project in $projects; do
        mkdir "$place/$project" 2>/dev/null || continue
        log=$place/$project/log
        : >"$log"
        broken=0
        run_project "$project" "$log" "$@" 2>&1 || broken=1
        failed=$(count Failed "$log")
        # A run that broke off without counting a failure is a failure all the same.
        [ "$broken" = 0 ] || [ "$failed" != 0 ] || failed=1
        printf '%s %s %s\n' "$(count Passed "$log")" "$failed" "$(count Skipped "$log")" >>"$place/sums"
    done
}

# Argument: the jobs that ran.
print_slowest_tests() {
    local project results
    echo "== the slowest tests"
    for project in $1; do
        results=$root/out/test-results/$project.trx
        [ -f "$results" ] || continue
        sed -n 's/.*<UnitTestResult .* testName="CoreEngine\.\([^"(]*\).* duration="\([^"]*\)".*/\2:\1/p' "$results"
    done | awk -F : '{ s[$4] += $1 * 3600 + $2 * 60 + $3 } END { for (t in s) printf "%7.1f s  %s\n", s[t], t }' \
        | sort -rn | sed -n 1,20p
}

# Arguments: the projects, then arguments for "dotnet test". Tests that use real time run one project after another.
# The others run at the lowest priority in two lanes, so that no core idles while a real-time test waits or a project
# uses one thread. Those lanes print at the end. The last line is the sum.
run_tests() {
    local projects=$1 jobs=$1 place timed='' simulated='' project lane lanes=() passed failed skipped start=$SECONDS
    shift
    for project in "${partly_virtual[@]}"; do
        if [ "$projects" != "$project" ] && contains "$projects" "$project" && contains "$*" --filter; then
            simulated="$simulated $project.virtual"
            jobs="$jobs $project.virtual"
        fi
    done
    for project in "${simulated_time[@]}"; do
        # A single project stays in the foreground.
        if [ "$projects" != "$project" ] && contains "$projects" "$project"; then
            simulated="$simulated $project"
        fi
    done
    for project in $projects; do
        contains "$simulated" "$project" || timed="$timed $project"
    done
    place=$(mktemp -d)
    for lane in 1 2; do
        (renice -n 19 -p "$BASHPID" >/dev/null 2>&1 || true
            # These get hardly any processor time until the other lane ends, which is no hang.
            export VSTEST_CONNECTION_TIMEOUT=2400 "${simulation_settings[@]}"
            hang_timeout=40m run_lane "$place" "$simulated" "$@") >"$place/lane-$lane" 2>&1 &
        lanes+=($!)
    done
    if contains "$timed" CoreEngine.Allocation.Tests && contains "$timed" CoreEngine.ReleasedData.Tests; then
        # The allocation tests come first and mostly wait for the disk, and these use one core.
        run_lane "$place" CoreEngine.ReleasedData.Tests "$@" >"$place/lane-3" 2>&1 &
        lanes+=($!)
    fi
    run_lane "$place" "$timed" "$@"
    for lane in "${lanes[@]}"; do
        wait "$lane" || say "build.sh: the tests were aborted"
    done
    cat "$place"/lane-*
    print_slowest_tests "$jobs"
    echo "set-up and build took $start s, the tests $((SECONDS - start)) s"
    [ -z "${left_out:-}" ] || printf '%s\n' "$left_out"
    read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p + 0, f + 0, s + 0 }' "$place/sums")
    [ "$(wc -l <"$place/sums")" = "$(wc -w <<<"$jobs")" ] || failed=$((failed + 1))
    rm -rf "$place"
    [ $((passed + failed)) != 0 ] || say "build.sh: no test ran"
    printf '%s\n' "$passed passed, $failed failed$([ "$skipped" = 0 ] || printf ', %s skipped' "$skipped")"
    [ "$failed" = 0 ] && [ "$passed" != 0 ]
}

run_all_tests() { run_tests "$(test_projects | xargs)" "$@"; }

# Builds only what the quick tests need, and runs them.
run_quick_tests() {
    local project projects='' paths='' filter=$root/out/QuickTests.slnf
    local left_out="Left out: the analyzers, the tests of category Slow (more seeds, longer waits), and the projects
${slow_projects[*]}. To include them, run: ./build.sh test --all"
    for project in $(test_projects); do
        if ! contains "${slow_projects[*]}" "$project"; then
            projects="$projects $project"
            paths="${paths:+$paths, }\"tests/$project/$project.csproj\""
        fi
    done
    mkdir -p "$root/out"
    printf '{ "solution": { "path": "../CoreEngine.sln", "projects": [%s] } }\n' "$paths" >"$filter"
    build_project "$filter"
    run_tests "$projects" --filter 'Category!=Long&Category!=Slow' "$@"
}

# Builds a test project and its references, without analyzers.
build_test_project() {
    case $1 in
        CoreEngine.Model.Tests | CoreEngine.Protocol.Tests | CoreEngine.HotStuff.Tests | CoreEngine.Tidy) ;;
        *) want_test_tools ;;
    esac
    build_project "tests/$1"
    if [ "$1" = CoreEngine.Cli.Tests ] || [ "$1" = CoreEngine.Nemesis ]; then
        lay_out
        use_precompiled_tool "$1"
    fi
}

# The "test" command: [--all [--lint]] [--project NAME]... and arguments for "dotnet test".
test_command() {
    local projects='' project quick=true lints=false arguments=()
    while [ $# != 0 ]; do
        if [ "$1" = --project ]; then
            [ $# -gt 1 ] || stop "--project needs a name; one of: $(test_projects | xargs)"
            project=$(find_test_project "$2")
            contains "$projects" "$project" || projects="${projects:+$projects }$project"
            quick=false
            shift
        elif [ "$1" = --all ]; then
            quick=false
        elif [ "$1" = --lint ]; then
            lints=true
        else
            arguments+=("$1")
        fi
        shift
    done
    if $lints && { $quick || [ -n "$projects" ]; }; then
        stop "--lint needs --all, without --project; to lint alone, run: ./build.sh lint"
    fi
    if [[ " ${arguments[*]}" == *" --filter"* ]]; then
        quick=false
    elif ! $quick; then
        arguments+=(--filter 'Category!=Long')
    fi
    if $quick; then
        want_test_tools
        run_quick_tests "${arguments[@]}"
    elif [ -z "$projects" ]; then
        if $lints; then
            build_beside_lint
        else
            want_test_tools
            build_with_mutants
        fi
        use_precompiled_tool CoreEngine.{Cli,Hosting,Recipes,ReleasedData,Yjs}.Tests CoreEngine.{Nemesis,Tests}
        run_all_tests "${arguments[@]}"
    else
        for project in $projects; do
            build_test_project "$project"
        done
        run_tests "$projects" "${arguments[@]}"
    fi
}

# Arguments: --real for real time, how many minutes to begin new seeds, and the first seed.
test_operator() {
    local real=0
    if [ "${1:-}" = --real ]; then
        real=1
        shift
    fi
    [[ $# -le 2 && "$*" =~ ^[0-9\ ]*$ ]] || stop "usage: ./build.sh operator [--real] [MINUTES [SEED]]"
    [ "$real" = 1 ] || test_settings+=("${simulation_settings[@]}")
    COREENGINE_OPERATOR_MINUTES=${1:-5} COREENGINE_OPERATOR_SEED=${2:-} COREENGINE_OPERATOR_REAL=$real \
        hang_timeout=$((${1:-5} + 12))m test_command --project Cli --filter SeededOperatorTests.FreshSeeds
}

test_postgres() {
    local tests=CoreEngine.Recipes.Tests
    need_postgres
    need_mariadb
    build_project tests/CoreEngine.Postgres
    build_project "tests/$tests"
    dotnet test "$root/tests/$tests/bin/$configuration/$framework/$tests.dll" --nologo \
        --filter 'Category=Postgres|Category=MariaDB'
    "$root/tests/CoreEngine.Postgres/bin/$configuration/$framework/CoreEngine.Postgres" "$@"
}

# Runs in a network namespace that has only loopback, so the browser cannot reach other hosts.
test_monitoring() {
    local isolate=(unshare --net) tests=CoreEngine.Hosting.Tests
    want "the dashboard is not tested in a browser" chromium:chromium ip:iproute2
    want_prometheus
    want_node "the Editor sample is not tested"
    build_project src/samples/WebFarm
    ! has npm || "$root/src/samples/WebFarm/install-client.sh" || stop "the SignalR client could not be installed"
    build_project src/samples/Editor
    ! has npm || "$root/src/samples/Editor/bundle.sh" || stop "the Editor sample's page could not be bundled"
    [ "$(id -u)" = 0 ] || isolate+=(--map-root-user)
    "${isolate[@]}" sh -c 'ip link set lo up && exec "$@"' - \
        dotnet test "$root/tests/$tests/bin/$configuration/$framework/$tests.dll" --nologo \
        --filter "Category=Long&FullyQualifiedName~$tests.Monitoring"
}

# Builds a mutated copy of each project that a mutant with a test edits, then runs those tests against the copies.
test_mutants() {
    local project
    (cd "$root/tests/CoreEngine.Mutants/Mutants" && grep -l '^test: ' ./*.mutant \
        | xargs sed -n 's|^@@ src/\([^/]*\)/.*|\1|p') | sort -u | while read -r project; do
        dotnet build "$root/src/$project" -c "$configuration" --nologo -v q --no-restore --no-dependencies \
            -p:Mutate="$project" </dev/null || exit 1
    done
    "$root/tests/CoreEngine.Mutants.Weaver/bin/$configuration/$framework/CoreEngine.Mutants.Weaver" test "$root" "$@"
}

# Arguments: further tools that the guest needs, as for "want".
prepare_guest() {
    want "the guest cannot run" qemu-system-x86_64:qemu-system-x86 busybox:busybox-static xz:xz-utils ip:iproute2 \
        redis-cli:redis-tools "$@"
    build_project src/CoreEngine.Lab
    lay_out
    "$root/tests/guest/boot.sh"
}

test_rdma() {
    prepare_guest /etc/libibverbs.d/rxe.driver:ibverbs-providers
    # The guest's clock counts instructions, so slow emulation does not trigger the engine's timeouts.
    "$root/tests/guest/boot.sh" rdma.sh 'veth bridge rdma_ucm rdma_rxe' -icount shift=0
}

test_power_cuts() {
    local kind
    [ $# != 0 ] || set -- ext4 xfs btrfs
    for kind in "$@"; do
        contains 'ext4 xfs btrfs' "$kind" || stop "unknown file system \"$kind\"; one of: ext4 xfs btrfs"
    done
    [ "$(id -u)" = 0 ] || stop "power-cuts needs root, to mount the disks"
    prepare_guest dmsetup:dmsetup mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs mkfs.btrfs:btrfs-progs
    unshare --mount --net "$root/tests/guest/power.sh" "$@"
}
