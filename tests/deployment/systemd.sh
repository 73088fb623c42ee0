#!/usr/bin/env bash
# Boots three containers with systemd, and installs orders.service in each as the manual says.
# Started by "./build.sh test-systemd".
# shellcheck source=tests/deployment/common.sh
source "$(dirname "$0")/common.sh"

# The containers see only a control group of the test's own, which has no controllers.
mount -t cgroup2 cgroup /sys/fs/cgroup
groups=$(mktemp -d "/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/coreengine-XXXXXX")
containers=()

clean_up() {
    disown -a
    echo 1 >"$groups/cgroup.kill"
    await grep 'populated 0' "$groups/cgroup.events"
    find "$groups" -depth -type d -delete
}
trap clean_up EXIT

# Arguments: a host's number, and a command.
on() { nsenter --all --target "$(pgrep -P "${containers[$1]}" -x systemd)" env -i PATH=/usr/sbin:/usr/bin "${@:2}"; }

boot() {
    mkdir -p "$groups/$1"
    (
        echo 0 >"$groups/$1/cgroup.procs"
        SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 exec systemd-nspawn --boot --directory "node$1" --register=no --keep-unit \
            --network-namespace-path "/run/netns/host$1" --link-journal=no --resolv-conf=off --console=read-only \
            --bind-ro "$dotnet_home:/usr/share/dotnet"
    ) >>"node$1.log" 2>&1 &
    containers[$1]=$!
    await on "$1" systemctl is-active multi-user.target
}

reboot_host() {
    on "$1" systemctl poweroff --no-block
    wait "${containers[$1]}"
    boot "$1"
}

# The directory /disk stands for the second disk.
install_host() {
    cp -a "$built/systemd" "node$1"
    cp hosts "node$1/etc/hosts"
    echo "node$1" >"node$1/etc/hostname"
    mkdir -p "node$1"/{disk,mnt/backups,etc/orders}
    echo '/disk /mnt/backups none bind,nofail' >"node$1/etc/fstab"
    cp -r "$built/orders" "node$1/opt/orders"
    cp "$root/src/samples/Orders/deploy/orders.service" "node$1/etc/systemd/system"
    cp certificates/{trust.pem,"replica-$1".{pem,key}} "node$1/etc/orders"
    echo "AdminPassword=$password" >"node$1/etc/orders/environment"
    boot "$1"
    on "$1" sh -ec 'useradd --system orders; install -d -o orders /mnt/backups/orders
        chown -R orders /etc/orders; chmod -R go= /etc/orders; systemctl enable --quiet --now orders'
}

property() { on "$1" systemctl show orders --value --property "$2"; }

has_backup() { compgen -G "node$1/disk/orders/*.backup"; }

coreengine certificates --cluster orders >/dev/null
for host in 1 2 3; do
    install_host "$host"
done
check_orders 1 2 3
check_password 1
await has_backup 1
passed "first start, with the admin password and a scheduled backup"

prints $'/var/lib/orders\n/mnt/backups/orders' on 1 nsenter --mount --target "$(property 1 MainPID)" \
    find /var/lib/orders /mnt/backups/orders /etc/orders /opt/orders /var/log -maxdepth 0 -writable >writable.log \
    || fail "the service can write to other directories than its own two"
passed "the unit makes other directories read-only"

on 1 systemctl kill --signal=KILL orders
await prints 1 property 1 NRestarts
check_orders 1 2 3
passed "systemd restarts a killed replica"

for host in 1 2 3; do
    on "$host" systemctl stop orders
    prints 0 property "$host" ExecMainStatus >/dev/null || fail "replica $host did not stop cleanly"
    await place $((host % 3 + 1))
    on "$host" systemctl start orders
    check_orders "$host"
done
passed "each replica stops cleanly and starts again"

on 2 sh -ec 'systemctl stop orders; rm -r /var/lib/orders; systemctl start orders'
check_orders 2 1 3
passed "a replica that lost its state directory rejoins"

echo 'missing /mnt/backups ext4 nofail' >node3/etc/fstab
reboot_host 3
await on 3 systemctl is-failed mnt-backups.mount
await http 3 /health/ready
await on 3 journalctl --unit orders --boot --grep 'A backup failed'
place 3 || fail "the replica does not serve without its backup disk"
passed "a server boots and serves without its backup disk"

rm -f node3/disk/orders/*
echo '/disk /mnt/backups none bind,nofail' >node3/etc/fstab
on 3 sh -ec 'systemctl daemon-reload; mount /mnt/backups; systemctl restart orders'
await has_backup 3
check_orders 1 2 3
passed "backups resume once the disk is mounted and the service restarted"
