#!/usr/bin/env bash
# Tests Proffer under a real systemd, in virtual machines without network: run.sh PATH-TO-PROFFER [TOPIC...]
# Needs Debian on x86-64. It downloads Debian's kernel. As root, it installs the missing packages.
#
# Each topics/TOPIC.sh runs in a fresh machine with cgroup v2, and uses the functions of guest.sh. If setup/TOPIC.sh
# exists, it runs here first, in the directory that becomes the machine's root. It may call `need`, `add_files`,
# `add_programs` and `add_modules`, and may set `cgroup_versions`.
set -euo pipefail
umask 022
proffer=$(realpath "${1:?give the path of the proffer binary}")
here=$(dirname "$(realpath "$0")")
topics=("${@:2}")
[ $# -gt 1 ] || mapfile -t topics < <(basename -s .sh "$here"/topics/*.sh)
for topic in "${topics[@]}"; do
    [ -e "$here/topics/$topic.sh" ] || { echo "there is no topic $topic in $here/topics" >&2 && exit 2; }
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# need PACKAGE:FILE...: installs the Debian packages whose files are missing.
need() {
    local entry missing=()
    for entry in "$@"; do [ -e "${entry#*:}" ] || missing+=("${entry%%:*}"); done
    [ ${#missing[@]} -gt 0 ] || return 0
    if [ "$(id -u)" != 0 ]; then
        echo "packages are missing. Run this as root: apt-get install --no-install-recommends ${missing[*]}" >&2
        exit 2
    fi
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# add_files PATH...: copies files of this machine to the same paths.
add_files() {
    cp --parents --dereference --recursive --remove-destination "$@" .
}

add_libraries_of() {
    local libraries
    mapfile -t libraries < <(ldd "$@" 2>/dev/null | grep -o '/[^ ]* (' | cut -d ' ' -f 1 | sort -u)
    [ ${#libraries[@]} = 0 ] || add_files "${libraries[@]}"
}

# add_programs PATH...: the same, with their libraries.
add_programs() {
    add_files "$@"
    add_libraries_of "$@"
}

# add_modules NAME...: puts kernel modules at /modules/NAME.ko, for insmod.
add_modules() {
    local name
    mkdir -p modules
    for name in "$@"; do
        dpkg-deb --fsys-tarfile "$work"/linux-image*.deb | tar -xO --wildcards "*/$name.ko*" | xz -dcf >"modules/$name.ko"
    done
}

make_root() {
    local name
    mkdir -p bin dev proc run sys tmp etc/systemd/system
    chmod 1777 tmp
    for name in $(busybox --list | grep -vx busybox); do ln -s busybox "bin/$name"; done
    add_files /bin/busybox /etc/os-release /etc/ssl/certs/ca-certificates.crt
    add_programs /lib/systemd/systemd /usr/bin/systemctl /usr/bin/systemd-run
    # Since systemd 255, this program starts all services.
    [ ! -e /lib/systemd/systemd-executor ] || add_programs /lib/systemd/systemd-executor
    add_libraries_of "$proffer"
    strip -o bin/proffer "$proffer"
    cp "$here/guest.sh" .
    printf '%s\n' 'root:x:0:0::/:/bin/sh' 'alice:x:1000:1000::/tmp:/bin/sh' >etc/passwd
    printf '%s\n' 'root:x:0:' 'alice:x:1000:' >etc/group
    cat >etc/systemd/system/test.service <<END
[Unit]
DefaultDependencies=no
[Service]
ExecStart=/bin/sh /guest.sh
ExecStopPost=/bin/poweroff -f
StandardOutput=tty
OOMPolicy=continue
END
}

# boot SECONDS KERNEL-OPTIONS QEMU-OPTION...
boot() {
    timeout --foreground "$1" qemu-system-x86_64 -m 2048 -smp 2 -display none -serial stdio -nic none -no-reboot \
        -kernel "$work"/boot/vmlinuz-* -append "console=ttyS0 quiet apparmor=0 no_timer_check panic=-1 $2" "${@:3}" </dev/null
}

# Boots the current directory. The machine has two empty disks, /dev/nvme0n1 and /dev/nvme0n2.
run_guest() {
    local unified=$(($1 == 2)) disk disks=(-device "nvme,serial=test")
    for disk in 1 2; do
        rm -f "$work/disk$disk" && truncate -s 1G "$work/disk$disk"
        disks+=(-drive "file=$work/disk$disk,if=none,id=disk$disk,format=raw,cache=unsafe" -device "nvme-ns,drive=disk$disk")
    done
    find . | cpio --quiet -o -H newc -R 0:0 >"$work/initrd"
    boot 1800 "rdinit=/lib/systemd/systemd systemd.unit=test.service systemd.unified_cgroup_hierarchy=$unified" \
        -accel "$accelerator" -initrd "$work/initrd" "${disks[@]}" | tee "$work/console"
    grep -q '^all checks passed' "$work/console"
}

need qemu-system-x86:/usr/bin/qemu-system-x86_64 systemd:/lib/systemd/systemd busybox-static:/usr/share/doc/busybox-static \
    cpio:/bin/cpio binutils:/usr/bin/strip xz-utils:/usr/bin/xz ca-certificates:/etc/ssl/certs/ca-certificates.crt
apt-cache show linux-image-cloud-amd64 >/dev/null 2>&1 || apt-get update -qq
apt-get download -qq -o APT::Sandbox::User=root "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2 }')"
dpkg-deb --fsys-tarfile linux-image*.deb | tar -x ./boot

# Inside another virtual machine, KVM may open and then hang. Without a root, a working kernel soon panics and exits.
accelerator=tcg
if [ -w /dev/kvm ] && boot 5 "" -accel kvm >/dev/null 2>&1; then accelerator=kvm; fi

mkdir base && cd base && make_root
failed=()
for topic in "${topics[@]}"; do
    cd "$work" && rm -rf root && cp -a base root && cd root
    cp "$here/topics/$topic.sh" topic.sh
    cgroup_versions=(2)
    # shellcheck source=/dev/null
    [ ! -e "$here/setup/$topic.sh" ] || . "$here/setup/$topic.sh"
    for version in "${cgroup_versions[@]}"; do
        echo "== $topic, cgroup v$version, $accelerator"
        run_guest "$version" || failed+=("$topic (cgroup v$version)")
    done
done
[ ${#failed[@]} = 0 ] || { echo "failed: ${failed[*]}" >&2 && exit 1; }
echo "all topics passed"
