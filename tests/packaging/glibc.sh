#!/usr/bin/env bash
# Runs a cluster and a task in a root directory whose only libraries are those of glibc 2.17: glibc.sh DIRECTORY
# Needs root, busybox-static and micromamba. It downloads CentOS 7's glibc from conda-forge.
set -euo pipefail
source "$(dirname "$0")/checks.sh"
dist=${1:?give the directory that packaging/build.sh has built}
work=$(mktemp -d)
root=$work/root
trap '[ $? = 0 ] || tail -n 20 "$root"/tmp/*.log; rm -rf "$work"' EXIT

micromamba create --quiet --yes --prefix "$work/conda" --channel conda-forge sysroot_linux-64=2.17 >/dev/null
mkdir -p "$root"/{bin,dev,etc/ssl/certs,proc,tmp}
cp -a "$work/conda/x86_64-conda-linux-gnu/sysroot/lib64" "$root/lib64"
cp /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/"
cp /bin/busybox "$root/bin/"
chroot "$root" /bin/busybox --install -s /bin
install "$dist"/proffer-*-linux "$root/bin/proffer"
mknod -m 666 "$root/dev/null" c 1 3
mknod -m 666 "$root/dev/random" c 1 8
mknod -m 666 "$root/dev/urandom" c 1 9
echo 'root:x:0:0::/:/bin/sh' >"$root/etc/passwd"
echo '127.0.0.1 localhost' >"$root/etc/hosts"

# The namespaces end all processes afterwards, and keep the ports apart from the machine's.
inside() {
    timeout --signal KILL 120 unshare --net --pid --kill-child --root "$root" --mount-proc /bin/env -i PATH=/bin sh -c "$1"
}

check "the C library is glibc 2.17" prints 'version 2\.17' inside /lib64/libc.so.6
# shellcheck disable=SC2016
check "a cluster runs a task with it" prints '^result 42$' inside '
    ip link set lo up
    proffer master --dir /tmp/master >/tmp/master.log 2>&1 &
    proffer agent --dir /tmp/agent --hostname localhost --isolation posix >/tmp/agent.log 2>&1 &
    until proffer agents | grep localhost; do sleep 1; done
    proffer run --cpus 0.1 --mem 32 -- sh -c "echo result \$((6 * 7))"'
