#!/usr/bin/env bash
# Builds the Debian package from a directory with bin/ and share/: build.sh PREFIX VERSION OUTPUT
# DEBFULLNAME and DEBEMAIL name the maintainer. The default address is a placeholder.
set -euo pipefail
prefix=$1 version=$2 output=$3
here=$(dirname "$0")
maintainer="${DEBFULLNAME:-The Proffer maintainers} <${DEBEMAIL:-proffer@example.org}>"
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

cp -r "$prefix" "$root/usr"
mv "$root"/usr/share/zsh/{site-functions,vendor-completions}
rm "$root/usr/share/doc/proffer/LICENSE"
install -m 644 "$here/copyright" "$root/usr/share/doc/proffer/"
install -D -m 644 "$here/lintian-overrides" "$root/usr/share/lintian/overrides/proffer"
gzip -9n >"$root/usr/share/doc/proffer/changelog.gz" <<END
proffer ($version) stable; urgency=medium

  * Release $version. NEWS.gz in this directory lists the changes.

 -- $maintainer  $(date --rfc-email --utc --date "@${SOURCE_DATE_EPOCH:-$(date +%s)}")
END

# These files are short and rarely change, so that an upgrade has no reason to ask about the operator's edits.
install -D -m 644 -t "$root/etc/proffer" "$here"/../config/*.toml
chmod 600 "$root/etc/proffer/agent.toml"
install -d "$root/var/lib/proffer"

"$here/../units.sh" /usr/bin "$root/lib/systemd/system"

size=$(du -sk "$root" | cut -f 1)
install -D -m 755 -t "$root/DEBIAN" "$here"/{postinst,prerm,postrm}
control=$(sed "s/@VERSION@/$version/; s/@SIZE@/$size/" "$here/control")
echo "${control/@MAINTAINER@/"$maintainer"}" >"$root/DEBIAN/control"
(cd "$root" && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles)
(cd "$root" && find lib usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
dpkg-deb --root-owner-group -Z"${DPKG_DEB_COMPRESSOR_TYPE:-xz}" -z"${PROFFER_COMPRESSION:-6}" --build "$root" "$output" >/dev/null
