#!/usr/bin/env bash
# Records what a refactoring must not change, for a built checkout of any commit. Compare two results with "diff -r".
#   tools/baseline.sh TREE NAME [tests] [mutants] [traces] [help]    writes to out/baseline/NAME; all parts by default
set -euo pipefail
usage="usage: tools/baseline.sh TREE NAME [tests] [mutants] [traces] [help]"
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tree=$(cd "${1:?$usage}" && pwd)
out=$root/out/baseline/${2:?$usage}
shift 2
[ $# != 0 ] || set -- tests mutants traces help
tool=$tree/out/coreengine
built=bin/Release/net11.0
export DOTNET_CLI_UI_LANGUAGE=en DOTNET_NOLOGO=1

need() {
    [ -e "$1" ] && return 0
    echo "baseline.sh: $1 is missing; in that tree, run ./build.sh && ./build.sh test --project Mutants" >&2
    exit 1
}

record_tests() {
    local project name
    for project in "$tree"/tests/CoreEngine.*/*.csproj; do
        grep -q '<IsTest>false' "$project" && continue
        name=$(basename "$project" .csproj)
        need "$tree/tests/$name/$built/$name.dll"
        dotnet test "$tree/tests/$name/$built/$name.dll" --list-tests | sed -n 's/^    //p'
    done | LC_ALL=C sort >"$out/tests.txt"
}

# The mutants that the simulator detects, without their times.
record_mutants() {
    need "$tree/tests/CoreEngine.Mutants/$built/CoreEngine.Mutants.dll"
    (cd "$tree" && dotnet "tests/CoreEngine.Mutants/$built/CoreEngine.Mutants.dll") \
        | sed -E 's/;? +([0-9.]+( s)?|seconds)$//' >"$out/mutants.txt"
}

# The line with the speed is left out, because it differs between runs.
record_traces() {
    local seed
    for seed in $(seq 20); do
        "$tool-lab" simulate --seed "$seed" --trace --save "$out" | grep -v ' x real time' >"$out/seed-$seed.txt"
    done
}

# Arguments: a command. Prints its help, then that of its subcommands.
print_help() {
    local text command
    text=$("$tool" "$@" --help)
    printf '$ coreengine %s\n%s\n\n' "${*:+$* }--help" "$text"
    sed -n '/^Commands:/,$s/^  \([a-z][a-z-]*\).*/\1/p' <<<"$text" | while read -r command; do
        print_help "$@" "$command" </dev/null
    done
}

need "$tool"
mkdir -p "$out"
for part in "$@"; do
    case $part in
        tests) record_tests ;;
        mutants) record_mutants ;;
        traces) record_traces ;;
        help) print_help >"$out/help.txt" ;;
        *)
            echo "baseline.sh: unknown part \"$part\"; $usage" >&2
            exit 2
            ;;
    esac
done
echo "$out"
