# shellcheck shell=bash source=/dev/null disable=SC2154
. "$here/setup/units.sh"
