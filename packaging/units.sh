#!/usr/bin/env bash
# Writes the systemd units for a binary in BIN-DIRECTORY: units.sh BIN-DIRECTORY OUTPUT-DIRECTORY
set -euo pipefail
bin=$1 units=$2
here=$(dirname "$0")

install -D -m 644 -t "$units" "$here"/systemd/*.service
for unit in "$units"/*.service; do
    sed -i -E "s|^(ExecStart(Post)?=[-+]*)/usr/bin/|\1$bin/|" "$unit"
    [ "$unit" = "$units/proffer-agent.service" ] || install -D -m 644 -t "$unit.d" "$here/systemd/10-hardening.conf"
done
