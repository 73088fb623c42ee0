#!/usr/bin/env bash
# Applies kubernetes.yaml to a real control plane, and follows the manual under load.
# Started by "./build.sh test-kubernetes".
# shellcheck source=tests/deployment/common.sh
source "$(dirname "$0")/common.sh"
token=$SRANDOM$SRANDOM
# shellcheck source=tests/deployment/kubelet.sh
source "$root/tests/deployment/kubelet.sh"

export PATH=$built/kubernetes/bin:$PATH KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
deploy=$root/src/samples/Orders/deploy

start_control_plane() {
    echo "$token,admin,admin,system:masters" >tokens.csv
    openssl genrsa -out accounts.key 2048
    etcd --data-dir etcd >etcd.txt 2>&1 &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir api --advertise-address 10.77.0.254 \
        --token-auth-file tokens.csv --authorization-mode RBAC --service-cluster-ip-range 10.78.0.0/24 \
        --service-account-issuer test --service-account-{key,signing-key}-file=accounts.key \
        --disable-admission-plugins ServiceAccount >apiserver.txt 2>&1 &
    await api readyz
    {
        kubectl config set-cluster test --server https://10.77.0.254:6443 --certificate-authority api/apiserver.crt
        kubectl config set-credentials admin --token "$token"
        kubectl config set-context test --cluster test --user admin
        kubectl config use-context test
    } >/dev/null
    kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
        --controllers statefulset,endpointslice,disruption,pvc-protection >controllers.txt 2>&1 &
    run_kubelet >kubelet.log 2>&1 &
}

# Places orders through the Service, once it has this many endpoints.
start_clients() {
    await prints "$1" grep -c . endpoints
    while sleep 0.5; do
        server=$(shuf -n 1 endpoints | grep . || echo 127.0.0.1:0) place 5 || true
    done &
    clients=$!
}

stop_clients() {
    kill "$clients"
    wait "$clients" || true
}

store_certificates() {
    coreengine certificates --cluster orders --replicas "$1" >/dev/null
    local files=(certificates/{trust.pem,replica-*})
    kubectl create secret generic orders-tls "${files[@]/#/--from-file=}" --dry-run=client -o yaml \
        | kubectl apply -f - >/dev/null
}

# Edits the manifest with sed, and applies it.
apply() {
    sed -i "$1" manifest.yaml
    kubectl apply -f manifest.yaml >/dev/null
}

await_set() { await prints "$2" kubectl get statefulset/orders -o "jsonpath={.status.$1}"; }

# Prints the pods' IDs, and marks those that are being deleted.
identities() { kubectl get pod "$@" -o 'jsonpath={..metadata.uid} {..metadata.deletionTimestamp}'; }

replace_pod() {
    kubectl delete "pod/$1"
    kubectl wait --for=create --timeout=2m "pod/$1"
} >/dev/null

# Runs the loop that the manual prints. Afterwards every pod must be a new one.
roll_out() {
    local before
    before=$(identities -l app=orders | xargs -n 1)
    sed -n '/^### Roll out/,/^)/p' "$root/docs/operations/systemd-and-kubernetes.md" | sed '1,/^```sh/d' >rollout.sh
    timeout "$((100 * $(wc -l <<<"$before")))" sh rollout.sh >>rollout.log 2>&1 || fail "the rollout did not finish"
    ! identities -l app=orders | grep -F "$before" || fail "the rollout left a pod out"
}

# Arguments: a step's name, and the number of replicas.
check() {
    local hosts
    mapfile -t hosts < <(seq "$2")
    await_set readyReplicas "$2"
    check_orders "${hosts[@]}"
    await prints "[$(seq -s , "$2")]" http 1 /voters
    [ ! -s failures ] || fail "$1: a request failed, or a pod did not stop cleanly"
    passed "$1; $(wc -l <acknowledged) orders so far"
}

# One pod is down when the rollout begins, and another one by the time that the first is back.
test_rollout() {
    local before loop
    stop_clients
    touch down-orders-2
    await_set readyReplicas 2
    before=$(identities -l app=orders)
    apply 's/orders:1/orders:2/'
    roll_out &
    loop=$!
    sleep 5
    mv down-orders-2 down-orders-1
    kubectl wait --for=condition=Ready --timeout=2m pod/orders-2 >/dev/null
    start_clients 2
    await prints 0 kubectl get pdb/orders -o 'jsonpath={.status.disruptionsAllowed}'
    sleep 10
    prints "$before" identities -l app=orders >/dev/null || fail "the rollout deleted a pod while another was down"
    rm down-orders-1
    wait "$loop"
    check "a rollout waits while a pod is down, and then finishes" 3
}

test_volume() {
    kubectl delete pvc/data-orders-1 pod/orders-1 >/dev/null
    await kubectl wait --for=condition=Ready --timeout=5s pod/orders-1
    check "a lost volume is replaced" 3
}

test_resize() {
    local pod
    store_certificates 5
    apply '/CoreEngine__Replicas:\|^  replicas:/s/3/5/'
    roll_out
    check "three pods grow to five" 5

    apply '/CoreEngine__Replicas:/s/5/3/'
    for pod in orders-0 orders-1 orders-2; do
        replace_pod "$pod"
        kubectl wait --for=condition=Ready --timeout=2m "pod/$pod" >/dev/null
    done
    replace_pod orders-3
    await prints '[1,2,3,5]' http 1 /voters
    replace_pod orders-4
    await prints '[1,2,3]' http 1 /voters
    apply '/^  replicas:/s/5/3/'
    kubectl delete --timeout=2m pvc/data-orders-3 pvc/data-orders-4 >/dev/null
    check "five pods shrink to three" 3
}

# Confirms the manual's warning.
test_rolling_update() {
    local before
    stop_clients
    touch down-orders-0
    await_set readyReplicas 2
    before=$(identities orders-2)
    apply 's/type: OnDelete/type: RollingUpdate/; s/orders:[12]/orders:3/'
    sleep 5
    [ "$(identities orders-2)" != "$before" ] || fail "RollingUpdate no longer deletes a pod while another is down"
    passed "RollingUpdate would delete a second pod"
}

start_control_plane
for manifest in "$deploy"/*.yaml; do
    kubectl apply --dry-run=server --validate=strict --warnings-as-errors -f "$manifest" >/dev/null
    passed "the API server accepts ${manifest##*/}"
done
store_certificates 3
kubectl create secret generic orders-admin --from-literal "AdminPassword=$password" >/dev/null
cp "$deploy/kubernetes.yaml" manifest.yaml
apply ''
check "first start" 3
check_password 1
await compgen -G 'volumes/*/orders/*.backup'
start_clients 3

[ $# != 0 ] || set -- rollout volume resize
for scenario in "$@"; do
    case $scenario in
        rollout) test_rollout ;;
        volume) test_volume ;;
        resize) test_resize ;;
        *) fail "unknown scenario \"$scenario\"; one of: rollout volume resize" ;;
    esac
done
test_rolling_update
