#!/usr/bin/env bash
# Writes the sample data directories of a release: write.sh NAME FOLDER, where FOLDER is that release's out/cli.
# Run ./build.sh first. The archives must open in every later version, so never rewrite a committed one.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=${1:?name the release} release=${2:?name the folder with the assemblies of the release}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$release" "$work/host"
cp "$here"/../CoreEngine.Tests.Host/bin/Release/net10.0/CoreEngine.Tests.Host.{dll,runtimeconfig.json} "$work/host"
for kind in log snapshot; do
    # Sessions and keys expire by the wall clock. ReleasedDataTests opens the samples one hour after this time.
    TZ=UTC FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 faketime -m '2026-01-01 00:00:00' \
        dotnet "$work/host/CoreEngine.Tests.Host.dll" write-sample "$kind" "$work/$kind"
    tar -C "$work/$kind" --sort=name --owner=0 --group=0 --numeric-owner -c . | gzip -9n >"$here/$name-$kind.tar.gz"
done
