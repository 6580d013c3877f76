#!/usr/bin/env bash
# Checks the test scripts on a minimal Debian system. Needs root, debootstrap and rustup.
#
#   tests/fresh-debian.sh user             times the README's commands, as a user with only Rust and build-essential
#   tests/fresh-debian.sh packages         checks that tests/install.sh installs every file and leaves no server
#   tests/fresh-debian.sh all [ARGUMENTS]  runs tests/run.sh --all ARGUMENTS as root. No Docker engine runs there
#
# The system is Debian 12. For Debian 13, put `--release trixie` first.
set -euo pipefail
umask 022
cd "$(dirname "$0")/.."

create_system() {
    local mirror
    root=$(mktemp -d)
    # The mounts exist only in the namespace below, so this cannot reach the files of the machine.
    trap 'rm -rf --one-file-system "$root"' EXIT
    chmod 755 "$root"
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    debootstrap --variant=minbase "$@" "$release" "$root" ${mirror:+"$mirror"} >/dev/null
    configure_system
}

configure_system() {
    cp /etc/hosts "$root/etc/"
    # The system trusts the same download servers as the machine.
    [ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$root/usr/local/share/"
    # A second Docker engine must not start, because the network is the machine's. Other servers are up to install.sh.
    printf '#!/bin/sh\ncase " $* " in *" docker "*) exit 101 ;; esac\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
    mkdir -p "$root"/{proffer,rust}
    git ls-files -z --cached --others --exclude-standard | tar -c --ignore-failed-read --null --files-from - | tar -x -C "$root/proffer"
}

# Copies the crates that this machine has already downloaded into a home directory.
copy_crates() {
    cargo fetch --locked --quiet
    mkdir -p "$root$1/.cargo"
    cp -a "${CARGO_HOME:-$HOME/.cargo}/registry" "$root$1/.cargo/"
}

# Runs a command in the system's copy of the repository. All its processes end with it.
inside() {
    # shellcheck disable=SC2016
    unshare --mount --pid --fork --kill-child sh -c '
        root=$1 toolchain=$2 && shift 2
        mount --bind -o ro "$toolchain" "$root/rust" && mount -t proc proc "$root/proc" &&
            mount --rbind /dev "$root/dev" && mount --rbind /sys "$root/sys" && mount --rbind "$root" "$root" || exit
        # The shell stays process 1, because it reaps orphans.
        chroot "$root" "$@"
        exit
    ' sh "$root" "$(rustc --print sysroot)" env -i --chdir /proffer HOME=/root PATH=/rust/bin:/usr/sbin:/usr/bin "$@"
}

time_as_user() {
    local TIMEFORMAT="$* took %0lR, with %0lU of CPU time in programs and %0lS in the kernel"
    time inside setpriv --reuid tester --regid tester --init-groups env HOME=/home/tester USER=tester PATH=/rust/bin:/usr/bin "$@"
}

check_packages() {
    # Packages start no servers without a runlevel.
    printf '#!/bin/sh\necho N 2\n' | install /dev/stdin "$root/sbin/runlevel"
    inside RUNLEVEL=2 bash -euo pipefail <<'END'
enabled() { find /etc -path '/etc/rc[2-5].d/S*' -o -path '*/multi-user.target.wants/*.service' -o -path '/etc/systemd/system/*.socket'; }
fail() { echo "FAILED: $1" && exit 1; }
before=$(enabled)
policy=$(cat /usr/sbin/policy-rc.d)
tests/install.sh </dev/null
sed -n 's|^ *"[a-z0-9.+-]*:\(/.*\)"$|\1|p' tests/install.sh | xargs ls -d >/dev/null || fail "the files above are missing"
if ps -o pid=,args= --deselect --pid 1,$$ --ppid $$; then fail "the processes above still run"; fi
if enabled | grep -vxF "$before" | grep -vE '(docker|containerd)(\.|$)'; then fail "the servers above are enabled"; fi
[ "$(cat /usr/sbin/policy-rc.d)" = "$policy" ] || fail "policy-rc.d was not restored"
echo "ok: all packages have their files, and no server runs or is enabled, except Docker"
END
}

release=bookworm
if [ "${1:-}" = --release ] && [ $# -gt 1 ]; then
    release=$2
    shift 2
fi
case ${1:-} in
user)
    create_system --include=build-essential
    inside useradd --create-home tester
    copy_crates /home/tester
    inside chown -R tester: /home/tester /proffer
    time_as_user cargo run -- demo
    time_as_user tests/run.sh
    ;;
packages)
    create_system
    check_packages
    ;;
all)
    create_system --include=build-essential,ca-certificates
    inside update-ca-certificates >/dev/null
    copy_crates /root
    inside tests/run.sh --all "${@:2}"
    ;;
*)
    echo "usage: tests/fresh-debian.sh [--release trixie] user | packages | all [ARGUMENTS]" >&2
    exit 2
    ;;
esac
