# shellcheck shell=bash
# Stands in for the scheduler, the kubelet, cluster DNS and kube-proxy. Pod orders-N runs as a process on host N + 1.
# Whatever its image, it runs the published sample, and is not restarted after a crash.
# It is down while the file "down-NAME" exists.
: "${built:?}" "${dotnet_home:?}" "${token:?}"

pods=api/v1/namespaces/default/pods

# Arguments: a path, and options for curl.
api() {
    curl -fsS --cacert api/apiserver.crt -H "Authorization: Bearer $token" "https://10.77.0.254:6443/$1" "${@:2}"
}

run_kubelet() {
    local name uid
    api api/v1/nodes --json '{"metadata":{"name":"node"}}' >/dev/null
    while sleep 1; do
        api "$pods" | jq -r '.items[] | select(.spec.nodeName == null).metadata | "\(.name) \(.uid)"' >unscheduled
        while read -r name uid; do
            has_volumes "$name" || continue
            api "$pods/$name/binding" --json "{\"metadata\":{\"name\":\"$name\"},\"target\":{\"name\":\"node\"}}" \
                >/dev/null
            run_pod "$name" "pods/$uid" &
        done <unscheduled
        publish_endpoints
    done
}

# The scheduler leaves a pod pending while one of its claims is missing or being deleted.
has_volumes() {
    local claim
    for claim in $(api "$pods/$1" | jq -r '.spec.volumes[].persistentVolumeClaim.claimName // empty'); do
        kubectl get "pvc/$claim" -o json | jq -e '.metadata.deletionTimestamp == null' >/dev/null || return 1
    done
}

# Writes the pods' names to "hosts", and the addresses behind the Service "orders" to "endpoints".
publish_endpoints() {
    # shellcheck disable=SC2016 # These are jq's variables.
    local ready='.items[] | .metadata.labels["kubernetes.io/service-name"] as $service | .ports as $ports
        | .endpoints[]? | select(.conditions.ready)'
    api apis/discovery.k8s.io/v1/namespaces/default/endpointslices >slices.json
    jq -r "$ready"' | select(.hostname) | "\(.addresses[0]) \(.hostname).\($service)"' slices.json >hosts.new
    cmp -s hosts.new hosts || cat hosts.new >hosts
    jq -r "$ready"' | select($service == "orders") | "\(.addresses[0]):\($ports[] | select(.name == "http").port)"' \
        slices.json >endpoints.new
    mv endpoints.new endpoints
}

# Queries the manifest of the pod that this process runs.
spec() { jq -r ".spec | $1" "$pod/pod.json"; }

run_pod() {
    local name=$1 pod=$2 host=$((${1##*-} + 1)) process='' ready reported='' probes
    mkdir -p "$pod"
    api "$pods/$name" >"$pod/pod.json"
    mapfile -t probes < <(spec ".containers[0] | .startupProbe, .livenessProbe, .readinessProbe | .httpGet
        | \"http://10.77.0.$host:\(.port)\(.path)\"")
    while [[ $(api "$pods/$name") != *'"deletionTimestamp"'* ]]; do
        if [[ -e down-$name && -n $process ]]; then
            kill -KILL "$(pgrep -P "$process")"
            process=''
        elif [[ ! -e down-$name && -z $process ]]; then
            start_container >>"$name.log" 2>&1 &
            process=$!
        fi
        ready=False
        ! curl -fs --max-time 5 --fail-early "${probes[@]}" >/dev/null || ready=True
        [ "$ready" = "$reported" ] || report
        reported=$ready
        sleep 1
    done
    [ -z "$process" ] || stop_container
    api "$pods/$name?gracePeriodSeconds=0" -X DELETE >/dev/null
}

report() {
    jq -n --arg ready "$ready" --arg ip "10.77.0.$host" \
        '{status: {phase: "Running", podIP: $ip, podIPs: [{$ip}], conditions: [{type: "Ready", status: $ready}]}}' \
        | api "$pods/$name/status" -X PATCH -H 'Content-Type: application/merge-patch+json' -d @- >/dev/null
}

stop_container() {
    sleep "$(spec '.containers[0].lifecycle.preStop.sleep.seconds // 0')"
    kill -TERM "$(pgrep -P "$process")"
    wait "$process" || echo "$name exited with code $? after SIGTERM" >>failures
}

# Like the kubelet, reads the ConfigMaps and Secrets again at each start.
start_container() {
    local group source path variables mounts=()
    group=$(spec .securityContext.fsGroup)
    for source in $(spec '.containers[0].envFrom[]
        | if .secretRef then "secret/" + .secretRef.name else "configmap/" + .configMapRef.name end'); do
        kubectl get "$source" -o json | jq -r '.kind as $kind | .data | to_entries[]
            | .key + "=" + if $kind == "Secret" then .value | @base64d else .value end'
    done >"$pod/environment"
    spec '.containers[0].env[]? | .name + "=" + (.value // error("valueFrom is not supported"))' >>"$pod/environment"
    mapfile -t variables <"$pod/environment"
    for path in /usr /etc /bin /lib /lib64 /sys; do
        mounts+=(--ro-bind-try "$path" "$path")
    done
    while read -r source path; do
        mounts+=(--bind "$(make_volume "$source")" "$path")
    done < <(spec '.containers[0].volumeMounts[] | "\(.name) \(.mountPath)"')
    exec nsenter --net="/run/netns/host$host" bwrap "${mounts[@]}" --proc /proc --dev /dev --perms 1777 --tmpfs /tmp \
        --ro-bind hosts /etc/hosts --ro-bind "$dotnet_home" /dotnet --ro-bind "$built/orders" /app --chdir /app \
        --unshare-uts --hostname "$(spec .hostname)" \
        setpriv --reuid "$(spec .securityContext.runAsUser)" --regid "$group" --clear-groups \
        env -i HOME=/ "${variables[@]}" /dotnet/dotnet Orders.dll
}

# Prints the directory of a volume. It belongs to root and the pod's fsGroup, and a new claim gets an empty one.
make_volume() {
    local volume=".volumes[] | select(.name == \"$1\")" secret directory=$pod/$1 file content
    secret=$(spec "$volume.secret.secretName // empty")
    if [ -z "$secret" ]; then
        directory=$(kubectl get "pvc/$(spec "$volume.persistentVolumeClaim.claimName")" -o 'jsonpath={.metadata.uid}')
        directory=volumes/$directory
    fi
    install -d -g "$group" -m 2775 "$directory"
    [ -z "$secret" ] || kubectl get "secret/$secret" -o json | jq -r '.data | to_entries[] | "\(.key) \(.value)"' \
        | while read -r file content; do
            base64 -d <<<"$content" >"$directory/$file"
            chmod "$(printf %o "$(spec "$volume.secret.defaultMode")")" "$directory/$file"
        done
    echo "$directory"
}
