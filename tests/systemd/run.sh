#!/usr/bin/env bash
# Tests an agent under a real systemd with cgroup v2, in a virtual machine without network: run.sh PATH-TO-PROFFER
# Needs Debian on x86-64 with qemu-system-x86, systemd, busybox-static and cpio. It downloads Debian's kernel.
set -euo pipefail
proffer=$(realpath "${1:?give the path of the proffer binary}")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

apt-get download -qq "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2 }')" 2>/dev/null
dpkg-deb --fsys-tarfile linux-image*.deb | tar -x ./boot

mkdir -p root/{bin,dev,proc,run,sys,tmp,etc/systemd/system}
programs=(/lib/systemd/systemd /usr/bin/systemctl /usr/bin/systemd-run)
mapfile -t libraries < <(ldd "${programs[@]}" "$proffer" | grep -o '/[^ ]* (' | cut -d ' ' -f 1 | sort -u)
cp --parents --dereference "${programs[@]}" "${libraries[@]}" /bin/busybox /etc/os-release /etc/ssl/certs/ca-certificates.crt root
for name in $(busybox --list | grep -vx busybox); do ln -s busybox "root/bin/$name"; done
strip -o root/bin/proffer "$proffer"
cp "$here/guest.sh" root/
echo 'root:x:0:0::/:/bin/sh' >root/etc/passwd
cat >root/etc/systemd/system/test.service <<END
[Unit]
DefaultDependencies=no
[Service]
ExecStart=/bin/sh /guest.sh
ExecStopPost=/bin/poweroff -f
StandardOutput=tty
END
(cd root && find . | cpio --quiet -o -H newc) >initrd

timeout 600 qemu-system-x86_64 -m 2048 -smp 2 -nographic -nic none -no-reboot -kernel boot/vmlinuz-* -initrd initrd \
    -append 'console=ttyS0 quiet panic=-1 rdinit=/lib/systemd/systemd systemd.unit=test.service' </dev/null | tee console
grep -q '^all checks passed' console
