#!/usr/bin/env bash
# Builds what run.sh needs for one platform, from the packages in out/packages. Started by "./build.sh platforms".
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
out=$root/out/platforms
platform=$1
rm -rf "${out:?}/$platform"
mkdir -p "$out/$platform"

# Arguments: the runtime identifier, then options for "dotnet publish".
publish() {
    local package=("$root"/out/packages/CoreEngine.[0-9]*.nupkg) version
    version=$(basename "${package[0]}" .nupkg)
    # Earlier builds would otherwise pile up in the cache.
    rm -rf "$out"/nuget/coreengine* "$out/build"
    dotnet publish "$root/tests/platforms" --nologo -v q --self-contained -o "$out/$platform" -r "$@" \
        --artifacts-path "$out/build" --disable-build-servers -p:NuGetAudit=false -p:RestorePackagesPath="$out/nuget" \
        -p:EngineVersion="${version#CoreEngine.}" -p:RestoreAdditionalProjectSources="$root/out/packages"
}

# Unpacks Debian's arm64 libraries, without adding the architecture to this system.
fetch_arm64_libraries() {
    local state=$out/apt package
    local apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o "Dir::State::Lists=$state/lists"
        -o "Dir::Cache=$state" -o Dir::State::Status=/dev/null)
    mkdir -p "$state/lists/partial" "$state/archives/partial"
    "${apt[@]}" update
    "${apt[@]}" install -y --download-only --no-install-recommends openssl libstdc++6
    for package in "$state"/archives/*.deb; do
        dpkg-deb -x "$package" "$state/root"
    done
    [ -e "$state/root/lib" ] || ln -s usr/lib "$state/root/lib"
    mv "$state/root" "$out/arm64-root"
    rm -rf "$state"
}

case $platform in
    aot) publish linux-x64 -p:PublishAot=true ;;
    readytorun) publish linux-x64 -p:PublishReadyToRun=true ;;
    trimmed) publish linux-x64 -p:PublishTrimmed=true ;;
    single-file) publish linux-x64 -p:PublishSingleFile=true ;;
    arm64)
        [ -d "$out/arm64-root" ] || fetch_arm64_libraries
        # The JIT is too slow under emulation.
        publish linux-arm64 -p:PublishAot=true -p:ObjCopyName=aarch64-linux-gnu-objcopy
        ;;
    musl)
        publish linux-musl-x64
        musl-gcc "$root"/native/test_*.c -L"$out/musl" -lcoreengine_native -Wl,-rpath,"$out/musl" -o "$out/musl/test_native"
        ;;
    windows)
        publish win-x64
        for tool in Cli Lab; do
            dotnet publish "$root/src/CoreEngine.$tool" --nologo -v q --self-contained -o "$out/windows/tool" -r win-x64 \
                --disable-build-servers -p:NuGetAudit=false -p:RunAnalyzers=false -p:BuildProjectReferences=false
        done
        ;;
    *)
        echo "unknown platform \"$platform\"; one of: aot readytorun trimmed single-file arm64 musl windows" >&2
        exit 2
        ;;
esac
