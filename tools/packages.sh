# shellcheck shell=bash
# Lays out the tools and builds the NuGet packages. Sourced by build.sh.
: "${root:?}" "${configuration:?}" "${framework:?}"

# Compiles the assemblies of the production tool to ReadyToRun images. Only changed assemblies are compiled again.
precompile() {
    say "precompiling out/coreengine, which takes about a minute"
    rm -rf "$1"
    dotnet publish "$root/tools/ReadyToRun" -c "$configuration" -o "$1" --nologo -v q \
        -p:UseSharedCompilation=false -nodeReuse:false >&2
}

# Puts both tools into out/. The lab has its own copy of the production tool, for the replicas that it starts.
lay_out() {
    local images=$root/tools/ReadyToRun/bin/images
    if ! precompile "$images"; then
        say "build.sh: the tool could not be precompiled; it works, but starts more slowly"
        images=
    fi
    lay_out_tool coreengine cli CoreEngine.Cli "$images"
    lay_out_tool coreengine-lab lab CoreEngine.Lab "$images"
}

# Arguments: the command, its folder in out/, its project, and the folder of the images, if any. A new folder takes the
# place of the old one, so that a replica that still runs keeps its files.
lay_out_tool() {
    local wrapper=$root/out/$1 folder=$root/out/$2
    mkdir -p "$root/out"
    rm -rf "$folder.new"
    cp -R "$root/src/$3/bin/$configuration/$framework" "$folder.new"
    [ -z "$4" ] || cp "$4"/{CoreEngine*,System.CommandLine}.dll "$folder.new"
    rm -rf "$folder"
    mv "$folder.new" "$folder"
    sed "s|PROGRAM|$2/$3|" >"$wrapper.new" <<'WRAPPER'
#!/bin/sh
# Starts the tool; finds the runtime also where it was not installed system-wide.
if [ "$1" = lock ]; then
    # The program gets the caller's file limit and environment, which this shell and the runtime change.
    # Linux allows a variable 128 KiB.
    COREENGINE_CALLER=$(base64 -w0 2>/dev/null <"/proc/$$/environ") && [ ${#COREENGINE_CALLER} -lt 130000 ] ||
        COREENGINE_CALLER=-
    export COREENGINE_CALLER="$(ulimit -Sn) $COREENGINE_CALLER"
fi
here=$(dirname "$(readlink -f "$0")")
if [ -z "$DOTNET_ROOT" ]; then
    home=$(dirname "$(readlink -f "$(command -v dotnet)")")
    if [ -d "$home/shared/Microsoft.NETCore.App" ]; then
        export DOTNET_ROOT="$home"
    fi
fi
# Keeps the JIT's background thread alive. The runtime aborts if it must restart that thread with no descriptor free.
export DOTNET_TC_BackgroundWorkerTimeoutMs="${DOTNET_TC_BackgroundWorkerTimeoutMs:-FFFFFFFF}"
exec "$here/PROGRAM" "$@"
WRAPPER
    chmod +x "$wrapper.new"
    mv "$wrapper.new" "$wrapper"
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

# A hash of everything that the packages are made from. The native libraries depend on the installed headers too.
package_inputs_hash() {
    (cd "$root" && {
        find src native \( -name bin -o -name obj -o -path src/samples \) -prune -o -type f -print
        compgen -G "src/CoreEngine.Cli/bin/$configuration/$framework/runtimes/*/native/libcoreengine_native.so" || true
        find tools -name 'Pack.*' -o -name ReadyToRun.csproj
        printf '%s\n' Directory.* global.json tools/package/README.md
    } | LC_ALL=C sort | tr '\n' '\0' | xargs -0 sha256sum | sha256sum | cut -d ' ' -f 1)
}

# Prints the version to pack: the product's version and a build number, which changes only when the inputs do.
# NuGet never reads a version again once it has cached it, and "dotnet add package" ignores prereleases. The number is
# the seconds since 2026, so it also rises across clones and after out/ is deleted.
package_version() {
    local record=$root/out/package-version start_of_2026=1767225600 hash packed_hash='' number=0 now
    hash=$(package_inputs_hash) || return 1
    [ ! -f "$record" ] || read -r packed_hash number <"$record"
    if [ "$hash" != "$packed_hash" ]; then
        now=$(($(date +%s) - start_of_2026))
        number=$((now > number ? now : number + 1))
        mkdir -p "$root/out"
        printf '%s %s\n' "$hash" "$number" >"$record"
    fi
    printf '%s.%s\n' "$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$root/Directory.Build.props")" "$number"
}

pack() {
    local version
    build_cross_libraries
    build_project src/CoreEngine.Yjs
    build_project src/CoreEngine.Clients
    build_project src/CoreEngine.Lab
    lay_out
    version=$(package_version) || stop "the sources could not be read"
    rm -rf "$root/out/packages"
    say "precompiling and packing, which takes about two minutes"
    (cd "$root" && dotnet msbuild tools/Pack.proj -nologo -v:q -p:Configuration="$configuration" \
        -p:PackageVersion="$version" -p:PackageOutputPath="$root/out/packages")
    ls "$root"/out/packages/*.nupkg
}
