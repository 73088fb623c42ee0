#!/usr/bin/env bash
# Runs a script in an emulated machine: boot.sh 'SCRIPT [ARGUMENT...]' 'MODULE...' [QEMU OPTION...]. Needs Debian on x64.
# The guest boots Debian's kernel, which is unpacked under out/ and not installed. It sees this machine's files
# read-only and has no network adapter. KERNEL names another kernel's metapackage. Without arguments, it only unpacks.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
job=${1:-}
modules="crc32_generic crc32c_generic virtio_pci 9pnet_virtio 9p ${2:-}"
kernel=$root/out/guest/${KERNEL:=linux-image-amd64}
work=$root/out/guest/${job%%.*}

unpack_kernel() {
    local package
    package=$(apt-cache depends "$KERNEL" | sed -n 's/^ *Depends: //p' | head -n 1)
    [ -n "$package" ] || { echo "no kernel package is known; run apt-get update" >&2 && exit 1; }
    apt-get -qq download "$package"
    mkdir -p kernel.new
    dpkg-deb --fsys-tarfile "$package"_*.deb | tar -x -C kernel.new
    rm "$package"_*.deb
    mv kernel.new "$kernel"
}

# Copies a module into the initramfs, and lists it after the modules that it needs.
add_module() {
    local file needed
    file=$(find "$kernel" -name "$1.ko*" -print -quit)
    [ -n "$file" ] && [ ! -f "initramfs/$1.ko" ] || return 0
    xz -dcf "$file" >"initramfs/$1.ko"
    for needed in $(tr '\0' '\n' <"initramfs/$1.ko" | sed -n 's/^depends=//p' | tr , ' '); do
        add_module "$needed"
    done
    echo "$1" >>initramfs/modules
}

mkdir -p "$work"
cd "$work"
[ -d "$kernel" ] || unpack_kernel
[ $# != 0 ] || exit 0
shift 2
rm -rf initramfs data-*
"$root/out/coreengine" format data-1 data-2 data-3 --segment-bytes 4194304 >/dev/null
mkdir -p initramfs/host
cp "$(command -v busybox)" initramfs/busybox
for module in $modules; do
    add_module "$module"
done
cat >initramfs/init <<INIT
#!/busybox sh
for module in \$(/busybox cat /modules); do /busybox insmod "/\$module.ko"; done
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
/busybox mount -t proc proc /host/proc
/busybox mount -t sysfs sys /host/sys
/busybox mount -t devtmpfs dev /host/dev
/busybox mount -t tmpfs run /host/run
export HOME=/run TMPDIR=/run DOTNET_ROOT='${DOTNET_ROOT:-}' DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1
# Recompiling hot methods costs more than it saves under emulation.
export DOTNET_EnableWriteXorExecute=0 DOTNET_TieredPGO=0 DOTNET_TC_CallCounting=0 DOTNET_EnableDiagnostics=0
/busybox chroot /host /usr/bin/env PATH='$PATH:/usr/sbin' bash '$root/tests/guest/'$job
echo "guest exit code \$?"
/busybox poweroff -f
INIT
chmod +x initramfs/init
(cd initramfs && find . | ./busybox cpio -o -H newc) >initramfs.cpio 2>/dev/null

# With norandmaps the guest's processes share the emulator's translations.
timeout --foreground 3600 qemu-system-x86_64 -accel tcg "$@" -cpu Westmere -smp 1 -m 3G -nic none \
    -nodefaults -display none -serial stdio -no-reboot -kernel "$kernel"/boot/vmlinuz-* -initrd initramfs.cpio \
    -append 'console=ttyS0 quiet panic=-1 mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests' \
    -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap </dev/null | tee guest.log
grep -q '^guest exit code 0' guest.log
