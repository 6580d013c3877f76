#!/usr/bin/env bash
# Starts a cluster on separate machines, and opens a shell beside it. Everything ends with that shell. Needs root.
#
#   tests/site/run.sh PROFFER [COMMAND...]   PROFFER is a binary, a .deb or a .tar.gz. A command replaces the shell
#
# CONTROLS and AGENTS set the numbers of control machines and agents. Default: 1 and 2.
# CLIENT names a build without servers for the laptop and the login node.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
[[ -f ${1:-} && $EUID = 0 ]] || { sed -n '2,/^set /s/^# \?//p' "$0" >&2 && exit 2; }
if [ "${SITE_OWNER:-}" != $$ ]; then
    "$here/../install.sh"
    "$here/image.sh" >/dev/null
    SITE_OWNER=$$ exec unshare --net "$0" "$@"
fi

ip link set lo up
ip link add br0 address 02:00:00:00:00:01 up type bridge
ip address add 10.0.0.1/24 dev br0
SITE=$(mktemp -d /var/tmp/proffer-site-XXXX)
export SITE PATH=$here:$PATH
trap 'site stop && rm -rf --one-file-system "$SITE"' EXIT
site start "$(realpath "$1")" $$
[ -z "${CLIENT:-}" ] || site use-client "$(realpath "$CLIENT")"
"$here/setup.sh" "${CONTROLS:-1}" "${AGENTS:-2}" || { tail -n 15 "$SITE"/*.log >&2 && exit 1; }
echo "The site is up after $SECONDS s. Try \`site on ann@laptop proffer status\`, or \`site\` for all commands." >&2
if [ $# -gt 1 ]; then "${@:2}"; else PS1='site# ' bash --norc; fi
