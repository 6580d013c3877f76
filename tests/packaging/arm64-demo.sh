#!/usr/bin/env bash
# Builds Proffer for Linux on ARM64, and runs `proffer demo` in an emulated machine with Debian's kernel.
# It needs root on Debian, rustup, and the packages of `tests/install.sh --release`.
#
# QEMU's user mode would be simpler, but it lacks system calls that executors use to start tasks.
set -euo pipefail
umask 022
cd "$(dirname "$0")/../.."
triple=aarch64-unknown-linux-gnu
built=$(realpath -m "${CARGO_TARGET_DIR:-target}/other-systems")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
root=$work/root

build() {
    local zig
    zig=$(packaging/zig.sh)
    rustup target add $triple
    PATH=$zig:$PATH cargo-zigbuild build --locked --target $triple --target-dir "$built" --package proffer
}

# extract DIRECTORY PACKAGES: only unpacks them, because this machine cannot run their scripts.
extract() {
    local mirror
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    mmdebstrap --quiet --variant=extract --architectures=arm64 --skip=check/qemu --include="$2" \
        bookworm "$1" ${mirror:+"$mirror"}
}

make_root() {
    extract "$root" busybox,libc6,libgcc-s1
    mkdir -p "$root"/{dev,proc,sys,tmp,usr/bin,usr/sbin,sbin}
    install "$built/$triple/debug/proffer" "$root/usr/bin/proffer"
    echo 'root:x:0:0::/tmp:/bin/sh' >"$root/etc/passwd"
    echo 'root:x:0:' >"$root/etc/group"
    echo '127.0.0.1 localhost' >"$root/etc/hosts"
    install /dev/stdin "$root/init" <<'END'
#!/bin/busybox sh
/bin/busybox --install -s
export PATH=/usr/bin:/bin:/usr/sbin:/sbin HOME=/tmp
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /tmp
hostname localhost
ip link set lo up
proffer demo && echo "the demo has passed on $(uname -m)"
poweroff -f
END
}

build
make_root
extract "$work/kernel" linux-image-cloud-arm64
(cd "$root" && find . | cpio --quiet -o -H newc -R 0:0) >"$work/initrd"
timeout --foreground 1800 qemu-system-aarch64 -machine virt -cpu cortex-a72 -m 4096 -smp 2 -display none \
    -serial stdio -nic none -no-reboot -kernel "$work"/kernel/boot/vmlinuz-* -initrd "$work/initrd" \
    -append 'console=ttyAMA0 quiet panic=-1' </dev/null | tee "$work/console"
grep -q '^the demo has passed on aarch64' "$work/console"
