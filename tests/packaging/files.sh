#!/usr/bin/env bash
# Checks the checksums and the contents of the tarball and the package, without installing them: files.sh DIRECTORY
set -euo pipefail
source "$(dirname "$0")/checks.sh"
cd "${1:?give the directory that packaging/build.sh has built}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

check "the checksums match" sha256sum --check --strict SHA256SUMS
check "every file has a checksum" diff <(printf '%s\n' proffer*) <(cut -d ' ' -f 3 SHA256SUMS)

tar -xzf proffer-*-linux.tar.gz --strip-components 1 -C "$work"
check "the tarball's binary runs" prints "^proffer $(dpkg-deb --field ./*.deb Version)$" "$work/bin/proffer" --version
check "the tarball has completions" test -s "$work/share/bash-completion/completions/proffer"
check "the tarball's units run its binary" grep '^ExecStart=/usr/local/bin/proffer ' "$work/lib/systemd/system/proffer-control.service"

root=$work/package
dpkg-deb --raw-extract ./*.deb "$root"
check "the package has the same binary" cmp "$root/usr/bin/proffer" proffer-*-linux
check "the maintainer has an address" prints '<.*@.*>$' dpkg-deb --field ./*.deb Maintainer
check "the package has a changelog" prints '^proffer (' zcat "$root/usr/share/doc/proffer/changelog.gz"
check "the package has the alerts" test -s "$root/usr/share/doc/proffer/examples/alerts.yml"
check "prerm leaves stopping to Debian's tools" fails grep systemctl "$root/DEBIAN/prerm"
for licenses in proffer-*-licenses.txt {"$work","$root/usr"}/share/doc/proffer/third-party-licenses.txt; do
    for text in '^tokio [0-9.]*: MIT$' 'Copyright.* Tokio Contributors' '^Mozilla Public License Version 2.0'; do
        check "${licenses#"$work"/} has $text" grep -- "$text" "$licenses"
    done
done
for role in control master agent marathon batch docker haproxy-gen dns login-node; do
    config=/etc/proffer/$role.toml
    check "$role has a unit" grep -- "--config $config" "$root/lib/systemd/system/proffer-$role.service"
    check "$role has a configuration file that upgrades keep" grep -x "$config" "$root/DEBIAN/conffiles"
    check "$role has a man page" test -s "$root/usr/share/man/man1/proffer-$role.1.gz"
    # The file is read before --help is, and an unknown setting is an error.
    sed '/TOKEN/d; s/^# \([a-z-]* = \)/\1/' "$root$config" >"$work/uncommented.toml"
    check "$role knows the settings in that file" "$work/bin/proffer" "$role" --config "$work/uncommented.toml" --help
done
config=/etc/proffer/vip-proxy.toml
check "vip-proxy has a unit" grep -- "haproxy-gen --config $config" "$root/lib/systemd/system/proffer-vip-proxy.service"
check "haproxy-gen knows the settings of vip-proxy" "$work/bin/proffer" haproxy-gen --config "$root$config" --help
