#!/usr/bin/env bash
# Runs commands.txt, policy/scenarios and failures.txt on Proffer and on a real Slurm, and prints the differences. Fails
# if docs/reference/jobs/from-slurm.md lacks one. Then it tests pilots on that Slurm.
#
#   tests/slurm/run.sh PATH-TO-PROFFER [STARTER]
#
# STARTER is a program that works like start-slurm.sh, which is the default. It is only used for commands.txt.
# SCENARIOS="licences priorities" runs only these scenarios, and SCENARIOS=failures only failures.txt.
# This needs root and Debian 12, whose Slurm is version 22.05.
# RELEASE=forky takes Slurm from that Debian release. Its output and one scenario differ, so only the pilots
# must pass then.
# Nothing is installed: the packages of Slurm and the databases are unpacked, and only this test sees them.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
proffer=$(realpath "${1:?usage: tests/slurm/run.sh PATH-TO-PROFFER [STARTER]}")
starter=$(realpath "${2:-$here/start-slurm.sh}")
[ "$(id -u)" = 0 ] || { echo "tests/slurm/run.sh: this test needs root" >&2 && exit 2; }

packages=$(mktemp -d)
trap 'rm -rf "$packages"' EXIT
chmod 755 "$packages"
cd "$packages"
mkdir -p root/usr/sbin
apt-cache show slurmctld >/dev/null 2>&1 || apt-get update -qq
apt-get install --simulate --no-install-recommends slurmctld slurmd slurm-client slurmdbd mariadb-server postgresql \
    python3 iproute2 |
    awk '$1 == "Inst" { print $2 }' | xargs --no-run-if-empty apt-get download -qq -o APT::Sandbox::User=root
[ -z "${RELEASE:-}" ] || rm slurm*.deb
find . -maxdepth 1 -name '*.deb' -exec dpkg --extract {} root \;
if [ -n "${RELEASE:-}" ]; then (
    source "$here/../later-debian.sh"
    enter_release "$RELEASE" "$packages/later"
    fetch install --download-only --yes --no-install-recommends slurmctld slurmd slurm-client slurmdbd
    find archives \( -name 'slurm*.deb' -o -name 'lib*.deb' \) -exec dpkg --extract {} ../root \;
) fi
for program in slurmctld slurmd slurmstepd; do
    [ -e "root/usr/sbin/$program" ] || ln -s "$program-wlm" "root/usr/sbin/$program"
done

# Slurm needs an address besides 127.0.0.1. When a comparison ends, so do all processes in its namespace.
# Bash stays their first process, because it reaps orphans.
isolated() {
    unshare --net --mount --pid --fork --kill-child --mount-proc bash -ec '
        mount -t overlay overlay -o lowerdir=root/usr:/usr /usr
        PATH=$PATH:/usr/sbin:$PWD/root/bin
        ip link set lo up
        ip address add 10.99.0.1/32 dev lo
        python3 -B "$@"
        exit' bash "$@"
}

status=0
compare() {
    isolated "$here/$1" "$proffer" "${@:2}" || [ -n "${RELEASE:-}" ] || status=1
}

if [ -z "${SCENARIOS:-}" ]; then
    compare compare.py "$starter"
    compare scenarios.py
    compare failures.py
    isolated "$here/pilots.py" "$proffer" || status=$?
else
    read -ra scenarios <<<"${SCENARIOS/failures/}"
    [ ${#scenarios[@]} = 0 ] || compare scenarios.py "${scenarios[@]}"
    [[ $SCENARIOS != *failures* ]] || compare failures.py
fi
exit $status
