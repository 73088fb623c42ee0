# shellcheck shell=bash
# Prepares and starts the scripts in tests/deployment. Sourced by build.sh.
: "${root:?}" "${configuration:?}"

deployment=$root/out/deployment

# Arguments: a name, and packages. Installs a small Debian with what .NET needs under out/deployment, once.
need_debian() {
    local target=$deployment/$1 packages="ca-certificates libicu72 libssl3 libstdc++6 tzdata ${*:2}"
    [ "$(cat "$target.packages" 2>/dev/null)" != "$packages" ] || return 0
    say "installing Debian into $target"
    rm -rf "$target" "$target.packages"
    mmdebstrap --quiet --variant=apt --include="$packages" bookworm "$target" || stop "Debian could not be installed"
    mkdir "$target/usr/share/dotnet"
    ln -s ../share/dotnet/dotnet "$target/usr/bin/dotnet"
    printf '%s\n' "$packages" >"$target.packages"
}

need_kubernetes() {
    [ ! -x "$deployment/kubernetes/bin/kube-apiserver" ] || return 0
    has micromamba || stop "micromamba is required, to install Kubernetes and etcd from conda-forge"
    micromamba create --quiet --yes --prefix "$deployment/kubernetes" --override-channels --channel conda-forge \
        kubernetes-server=1.34 kubernetes-client=1.34 etcd || stop "Kubernetes could not be installed"
}

# Arguments: kubernetes, systemd or images, and arguments for that script.
test_deployment() {
    [ "$(id -u)" = 0 ] || stop "test-$1 needs root, for namespaces and mounts"
    want "the test cannot run" mmdebstrap:mmdebstrap ip:iproute2 unshare:util-linux pgrep:procps curl:curl jq:jq
    mkdir -p "$deployment"
    build_project src/CoreEngine.Cli
    # This also fetches the NuGet packages that the images need.
    compile src/samples/Orders -t:Publish -p:RunAnalyzers=false -p:PublishDir="$deployment/orders/" \
        || stop "the sample could not be published"
    case $1 in
        kubernetes)
            want "the cluster cannot start" openssl:openssl bwrap:bubblewrap
            need_kubernetes
            ;;
        systemd)
            want "the containers cannot boot" systemd-nspawn:systemd-container
            need_debian systemd systemd-sysv dbus curl
            ;;
        images)
            want "the images cannot be built" buildah:buildah redis-cli:redis-tools
            need_debian runtime
            # The build has no network, so the packages that the Dockerfiles ask for must be there already.
            need_debian sdk "$(sed -n 's/^RUN .*--no-install-recommends //p' "$root"/tools/docker/*.Dockerfile | uniq)"
            ;;
    esac
    "$root/tests/deployment/$1.sh" "${@:2}"
}
