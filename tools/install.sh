# shellcheck shell=bash
# Finds the tools that a command needs, and installs missing ones through apt-get where allowed.
# Sourced by build.sh.
: "${root:?}"

sdk_package=dotnet-sdk-11.0
node_major=26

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
        has_sdk || stop "the .NET 11 SDK is required: install $sdk_package, or see https://dot.net/download"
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

has_node() { has npm && has node && [ "$(node -p 'parseInt(process.versions.node)')" -ge "$node_major" ]; }

# Argument: what is left out without it. Debian's Node.js is too old, so this takes conda-forge's.
want_node() {
    local home=$root/out/node
    has_node || PATH=$home/bin:$PATH
    has_node || ! has micromamba || micromamba create -q -y -p "$home" -c conda-forge "nodejs=$node_major" >&2 || true
    hash -r
    has_node || say "build.sh: install Node.js $node_major with npm (https://nodejs.org); otherwise: $1"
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
    want_node "the tests with Yjs and with a gRPC client are skipped"
    ! has npm || install_npm tests/grpc-client || stop "npm could not install the gRPC client"
    want "the test with gRPC for Python is skipped" protoc:protobuf-compiler protoc-gen-go:protoc-gen-go \
        grpc_python_plugin:protobuf-compiler-grpc /usr/lib/python3/dist-packages/grpc:python3-grpcio \
        /usr/lib/python3/dist-packages/google/protobuf:python3-protobuf
    want_nemesis_tools
    want_fuzzer
}

# Copies a folder with a package.json to out/, under the same name, and installs its packages there.
install_npm() {
    local target
    target=$root/out/$(basename "$1")
    mkdir -p "$target"
    cp "$root/$1"/* "$target"
    cmp -s "$target"/{package.json,installed.json} && return 0
    npm install --prefix "$target" --ignore-scripts --no-audit --no-fund --loglevel=error >&2 \
        && cp "$target"/{package.json,installed.json}
}

want_redis_clients() {
    want "the Redis client libraries are not tested" /usr/lib/python3/dist-packages/redis:python3-redis
    want_node "the Redis client libraries are not tested"
    if [ -d /usr/lib/python3/dist-packages/redis ] && has npm; then
        install_npm tests/redis-clients || stop "npm could not install redis and ioredis"
        export COREENGINE_REDIS_CLIENTS=$root/out/redis-clients
    fi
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

# Sets COREENGINE_MARIADB to the prefix of a MariaDB, unless the caller has. Unpacks Debian's under out/, because
# installing the package would start a service.
need_mariadb() {
    [ -z "${COREENGINE_MARIADB:-}" ] || return 0
    local files=$root/out/mariadb package libraries
    local packages=(mariadb-server-core mariadb-server mariadb-client-core mariadb-client galera-4)
    export COREENGINE_MARIADB=$files/usr
    if [ ! -e "$files/unpacked" ] || [ ! -e "$files/usr/lib/galera" ]; then
        mkdir -p "$files"
        (cd "$files" && { apt-get -qq download "${packages[@]}" \
            || { apt update && apt-get -qq download "${packages[@]}"; }; }) \
            || stop "MariaDB could not be downloaded; install it, and set COREENGINE_MARIADB to its prefix"
        for package in "$files"/*.deb; do
            dpkg-deb -x "$package" "$files"
            rm "$package"
        done
        touch "$files/unpacked"
    fi
    if ldd "$files/usr/sbin/mariadbd" | grep 'not found' >/dev/null; then
        mapfile -t libraries < <(apt-cache depends "${packages[0]}" | sed -n 's/^ *Depends: \(lib.*\)$/\1/p')
        install --no-upgrade "${libraries[@]}" || stop "MariaDB needs these packages: ${libraries[*]}"
    fi
}
