#!/usr/bin/env bash
# Tests the package on a minimal Debian 12, in a virtual machine without network: debian.sh DIRECTORY
# Needs root on Debian for x86-64, with debootstrap, qemu-system-x86 and e2fsprogs. The checks are in guest.sh.
set -euo pipefail
dist=${1:?give the directory that packaging/build.sh has built}
here=$(dirname "$0")
system=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/debian-12
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Downloads the system and a kernel from the mirror that this machine uses. busybox serves the app.
bootstrap() {
    local mirror
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    debootstrap --variant=minbase --include=systemd-sysv,ca-certificates,busybox,curl,haproxy \
        bookworm "$work/new" "$mirror" >"$work/log" || { tail "$work/log" && exit 1; }
    rm "$work"/new/var/cache/apt/archives/*.deb
    # This kernel needs no modules for NVMe and ext4.
    (cd "$work" && apt-get download -qq -o APT::Sandbox::User=root \
        "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2 }')")
    dpkg-deb --fsys-tarfile "$work"/linux-image*.deb | tar -x -C "$work/new" ./boot
    mkdir -p "$(dirname "$system")"
    mv "$work/new" "$system"
}

[ -d "$system" ] || bootstrap
root=$work/root
cp -a "$system" "$root"
install -D -t "$root/test" "$here"/{guest,checks}.sh
install -m 644 "$dist"/*.deb "$root/test/proffer.deb"
echo debian >"$root/etc/hostname"
echo '127.0.0.1 localhost debian' >"$root/etc/hosts"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
cat >"$root/etc/systemd/system/test.service" <<END
[Unit]
Requires=multi-user.target
After=multi-user.target
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
Environment=HOME=/root
ExecStart=/test/guest.sh
StandardOutput=tty
END
mkfs.ext4 -q -d "$root" "$work/disk" 8G >/dev/null

timeout 1200 qemu-system-x86_64 -m 2048 -smp 2 -nographic -nic none -no-reboot \
    -drive "file=$work/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,drive=disk,serial=disk \
    -kernel "$root"/boot/vmlinuz-* -append 'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1
        systemd.unit=test.service systemd.mask=serial-getty@ttyS0.service' </dev/null | tee "$work/console"
grep -q '^all checks passed' "$work/console"
