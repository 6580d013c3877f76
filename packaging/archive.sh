#!/usr/bin/env bash
# Builds the archive for /usr/local from a directory with bin/ and share/: archive.sh PREFIX OUTPUT [--client]
# systemd's own tools then create what the Debian package's scripts do: the user, the settings and the data directory.
set -euo pipefail
prefix=$1 output=$2 build=${3:-}
here=$(dirname "$0")
name=$(basename "$output" .tar.gz)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/$name

cp -r "$prefix" "$root"
"$here/units.sh" /usr/local/bin "$root/lib/systemd/system"
install -D -m 644 -t "$root/share/proffer/config" "$here"/config/*.toml
if [ "$build" = --client ]; then
    # The login node is the only role of the client.
    find "$root"/{lib/systemd/system,share/proffer/config} -mindepth 1 -maxdepth 1 ! -name '*login-node.*' -exec rm -r {} +
fi
mkdir "$root"/lib/{sysusers.d,tmpfiles.d}
echo 'u proffer - "Proffer" /var/lib/proffer' >"$root/lib/sysusers.d/proffer.conf"
{
    echo '# The configuration files may contain tokens and passwords. Existing files stay as they are.'
    echo 'd /etc/proffer 0750 root proffer'
    echo 'd /var/lib/proffer'
    for file in "$root"/share/proffer/config/*.toml; do
        file=$(basename "$file")
        echo "C /etc/proffer/$file - - - - /usr/local/share/proffer/config/$file"
    done
    [ "$build" = --client ] || echo 'z /etc/proffer/agent.toml 0600'
} >"$root/lib/tmpfiles.d/proffer.conf"
tar -I "gzip -${PROFFER_COMPRESSION:-6}" -cf "$output" --sort=name --owner=0 --group=0 --numeric-owner -C "$work" "$name"
