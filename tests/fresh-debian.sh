#!/usr/bin/env bash
# Runs tests/run.sh in a minimal Debian 12, to check its lists of packages. Needs root, debootstrap and rustup.
#
#   tests/fresh-debian.sh            installs the packages, and checks that each has the file that run.sh looks for
#   tests/fresh-debian.sh ARGUMENTS  runs tests/run.sh ARGUMENTS there instead, with a new build. Docker tests are skipped
set -euo pipefail
cd "$(dirname "$0")/.."
root=$(mktemp -d)
# The mounts exist only in the namespace below, so this cannot reach the files of the machine.
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
debootstrap --variant=minbase bookworm "$root" ${mirror:+"$mirror"} >/dev/null
cp /etc/hosts "$root/etc/"
# Packages must not start their servers, because the network is the machine's.
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"

mkdir -p "$root"/{proffer,rust,root/.cargo}
git ls-files -z --cached --others --exclude-standard | tar -c --ignore-failed-read --null --files-from - | tar -x -C "$root/proffer"
# The system gets the crates that this machine has already downloaded.
cargo fetch --locked --quiet
cp -a "${CARGO_HOME:-$HOME/.cargo}/registry" "$root/root/.cargo/"
toolchain=$(rustc --print sysroot)

inside() {
    # shellcheck disable=SC2016
    unshare --mount --pid --fork --kill-child sh -c '
        root=$1 toolchain=$2 && shift 2
        mount --bind -o ro "$toolchain" "$root/rust" && mount -t proc proc "$root/proc" &&
            mount --rbind /dev "$root/dev" && mount --rbind /sys "$root/sys" &&
            mount --rbind "$root" "$root" && exec chroot "$root" "$@"
    ' sh "$root" "$toolchain" env -i HOME=/root PATH=/rust/bin:/usr/sbin:/usr/bin "$@"
}

if [ $# -gt 0 ]; then
    inside /proffer/tests/run.sh "$@"
    exit
fi

inside /proffer/tests/run.sh --install master/core
if [ -e "$root/usr/bin/java" ] || [ -e "$root/usr/bin/chromium" ]; then
    echo "FAILED: the tests of master/core do not need ZooKeeper or Chromium, but one was installed"
    exit 1
fi
inside /proffer/tests/run.sh --install
# shellcheck disable=SC2046
inside ls -d $(sed -n 's|^ *"[a-z0-9.+-]*:\(/.*\)"$|\1|p' tests/run.sh) >/dev/null
echo "ok: all packages install, and have their files"
