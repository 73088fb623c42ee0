#!/usr/bin/env bash
# Writes the sample data of a release, and what the release prints when it opens that data.
#   write.sh COMMIT TREE [SAMPLE...]    TREE is a checkout of the release after "./build.sh pack"
# The archives must open in every later version, so never rewrite a committed one.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=${1:?name the commit of the release}
tree=$(cd "${2:?name the checkout of the release}" && pwd)
shift 2
[ $# != 0 ] || set -- log snapshot typed sql-scripts documents replay recipes signed-raft hotstuff \
    versions transactions web-farm zones raised-shards healed packed-names tags-and-limits classes spare-copy json-formats
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The samples are compiled against the release's packages, as an application would be.
sqlite=$(sed -n 's/.*"Microsoft.Data.Sqlite" Version="\([^"]*\)".*/\1/p' "$tree/Directory.Packages.props")
mkdir "$work/src"
cp "$here"/../CoreEngine.ReleasedData.Tests/Samples/*.cs "$here/../../src/CoreEngine.Lab/Cluster/FreePorts.cs" "$work/src"
# Releases up to 0.6.0 wrote these samples with JSON contexts.
if grep -qs 'class JsonFormat<' "$tree/src/CoreEngine/Typed/JsonFormat.cs"; then
    cp "$here"/json-contexts/*.cs "$work/src"
fi
# Up to 0.6.0, every class was deterministic, and the attribute had no such setting.
if ! grep -qs 'ReplicatedAttribute.Deterministic' "$tree"/src/CoreEngine/PublicAPI.*.txt; then
    sed -i -E 's/Deterministic = true(, )?//' "$work"/src/*.cs
fi
cat >"$work/src/Samples.csproj" <<PROJECT
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <Nullable>enable</Nullable>
    <InvariantGlobalization>true</InvariantGlobalization>
    <RestorePackagesPath>$work/packages</RestorePackagesPath>
    <RestoreAdditionalProjectSources>$tree/out/packages</RestoreAdditionalProjectSources>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="CoreEngine.Recipes;CoreEngine.Crypto;CoreEngine.Yjs" Version="*" />
    <PackageReference Include="Microsoft.Data.Sqlite" Version="$sqlite" />
  </ItemGroup>
</Project>
PROJECT
dotnet build "$work/src" -c Release -o "$work/bin" -v q --nologo --disable-build-servers

# Sessions and keys expire by the wall clock. ReleasedDataTests uses the time of the check below.
run_at() {
    TZ=UTC FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 \
        faketime -m "2026-01-01 $1" dotnet "$work/bin/Samples.dll" "${@:2}"
}

for sample in "$@"; do
    data=$work/$sample
    mkdir "$data"
    written=00:00:00 backed_up=00:30:00
    case $sample in
        # A store retains outcomes for ten minutes.
        transactions) written=00:58:00 backed_up=00:59:00 ;;
        signed-raft) "$tree/out/coreengine" keys --replicas 3 --dir "$data/keys" ;;
        hotstuff) "$tree/out/coreengine" keys --replicas 4 --dir "$data/keys" ;;
    esac
    run_at "$written" write "$sample" "$data"
    case $sample in
        typed | documents | recipes | versions | transactions | raised-shards | packed-names | classes | json-formats)
            cp -R "$data" "$data.copy"
            run_at "$backed_up" back-up "$sample" "$data.copy"
            cp "$data.copy/backup" "$data"
            ;;
    esac
    tar -C "$data" --sort=name --owner=0 --group=0 --numeric-owner -c . | gzip -9n >"$data.tar.gz"
    run_at 01:00:00 check "$sample" "$data" >"$here/$name-$sample.txt"
    mv "$data.tar.gz" "$here/$name-$sample.tar.gz"
done
