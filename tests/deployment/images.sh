#!/usr/bin/env bash
# Builds the Dockerfiles on local base images, and runs three replicas of each. Started by "./build.sh test-images".
# shellcheck source=tests/deployment/common.sh
source "$(dirname "$0")/common.sh"

# Isolation by chroot needs no control groups, and keeps a container in the network namespace that starts it.
export BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=$work/storage.conf TMPDIR=$work
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\nrunroot = "/run/containers"\n' "$work/storage" >storage.conf
# Buildah keeps a cache in /var/lib/containers, wherever its storage is.
mount -t tmpfs cache /var/lib
packages=$(dotnet nuget locals global-packages --list | cut -d ' ' -f 2-)
containers=()

# Arguments: the image's name, its Debian, and the parts of .NET that Microsoft's image of that name has.
make_base() {
    local container files
    container=$(buildah from scratch)
    files=$(buildah mount "$container")
    cp -a "$built/$2/." "$files"
    (cd "$dotnet_home" && cp -a --parents dotnet host shared/Microsoft.NETCore.App "${@:3}" "$files/usr/share/dotnet")
    # Without sources, apt-get accepts only what is installed, and NuGet only what this machine has restored.
    rm -f "$files/etc/apt/sources.list"
    echo '<configuration><packageSources><clear /><add key="local" value="/packages" /></packageSources>
        </configuration>' >"$files/NuGet.Config"
    buildah config --env PATH=/usr/sbin:/usr/bin --env ASPNETCORE_HTTP_PORTS=8080 "$container"
    buildah commit --quiet --rm "$container" "$1" >/dev/null
}

# Arguments: the Dockerfile's name, and further parts of .NET for its runtime image.
build_image() {
    make_base runtime runtime "${@:2}"
    buildah build --pull-never --build-arg SDK_IMAGE=localhost/sdk --build-arg RUNTIME_IMAGE=localhost/runtime \
        --volume "$packages:/packages:ro" -f "$root/tools/docker/$1.Dockerfile" -t "$1" "$root" >"build-$1.log" 2>&1 \
        || fail "$1.Dockerfile does not build"
    passed "$1.Dockerfile builds"
}

# Arguments: an image, a host's number, and options for "buildah run", which ignores the image's command by itself.
start() {
    local command volume=$work/$1-$2 container
    mapfile -t command < <(buildah inspect --type image "$1" | jq -r '.OCIv1.config | .Entrypoint + .Cmd | .[]')
    container=$(buildah from --pull-never --add-host=node{1:10.77.0.1,2:10.77.0.2,3:10.77.0.3} "$1")
    # Like Docker, gives a new volume the content and the owner that its directory has in the image.
    [ -d "$volume" ] || cp -a "$(buildah mount "$container")/data" "$volume"
    nsenter --net="/run/netns/host$2" buildah run --hostname "node$2" --volume "$volume:/data" \
        --volume "$work/$1:/etc/coreengine:ro" "${@:3}" "$container" -- "${command[@]}" >>"$1-$2.log" 2>&1 &
    containers[$2]=$!
}

stop_all() {
    local process host
    for process in $(pgrep -u 1654 -x dotnet); do
        kill "$process"
    done
    for host in 1 2 3; do
        wait "${containers[$host]}" || fail "container $host did not stop cleanly"
    done
}

# Arguments: an image, and its cluster's name. Prepares the directory that its containers mount.
make_certificates() {
    coreengine certificates --cluster "$2" --out "$1/certificates" >/dev/null
    rm "$1/certificates/authority.key"
    chown -R 1654 "$1"
}

test_server() {
    local round host
    build_image server
    install -D "$root/tools/docker/replica.json" server/replica.json
    echo "$RANDOM-admin" >server/admin.password
    echo "$RANDOM-client" >server/client.password
    local -x REDISCLI_AUTH
    REDISCLI_AUTH=$(cat server/client.password)
    make_certificates server shop
    for round in 1 2; do
        for host in 1 2 3; do
            start server "$host"
        done
        await prints OK redis-cli -h 10.77.0.1 SET "key$round" value
        for host in 1 2 3; do
            await prints value redis-cli -h "10.77.0.$host" GET key1
        done
        [[ $(env -u REDISCLI_AUTH redis-cli -h 10.77.0.1 GET key1) = NOAUTH* ]] || fail "the port needs no password"
        stop_all
    done
    passed "three servers replicate a key, and keep it in new containers"
}

test_orders() {
    local round host tls=CoreEngine__TransportSecurity_ files=/etc/coreengine/certificates
    build_image orders shared/Microsoft.AspNetCore.App
    make_certificates orders orders
    for round in 1 2; do
        for host in 1 2 3; do
            start orders "$host" --env 'CoreEngine__Address=node{id}:7101' --env "${tls}_TrustFile=$files/trust.pem" \
                --env "${tls}_CertificateFile=$files/replica-{id}.pem" --env "${tls}_KeyFile=$files/replica-{id}.key"
        done
        check_orders 1 2 3
        stop_all
    done
    passed "three replicas of the sample take orders, and keep them in new containers"
}

[ $# != 0 ] || set -- server orders
make_base sdk sdk sdk sdk-manifests packs shared/Microsoft.AspNetCore.App
for image in "$@"; do
    case $image in
        server) test_server ;;
        orders) test_orders ;;
        *) fail "unknown image \"$image\"; one of: server orders" ;;
    esac
done
buildah rm --all >/dev/null
buildah rmi --all --force >/dev/null
