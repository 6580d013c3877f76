#!/usr/bin/env bash
# Builds all files of a release into target/packages: build.sh [--unchecked] [BINARY [CLIENT]]
# With BINARY, it packages that binary instead of compiling one. CLIENT is the build without servers, whose files are
# left out if only BINARY is given.
# --unchecked accepts a binary that is not portable and compresses it less, to test the packages with a development build.
set -euo pipefail
umask 022
unchecked=false
if [ "${1:-}" = --unchecked ]; then
    unchecked=true
    export PROFFER_COMPRESSION=1
    shift
fi
binary=${1:+$(realpath -e "$1")}
client=${2:+$(realpath -e "$2")}
cd "$(dirname "$0")/.."

if [ -z "$binary" ]; then
    binary=$(packaging/compile.sh)
    client=$(packaging/compile.sh --client)
fi
version=$("$binary" --version | cut -d ' ' -f 2)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
name=proffer-$version-x86_64-linux
prefix=$work/$name
dist=$work/dist

# Writes a binary and its archive: package BINARY NAME [--client]
package() {
    local prefix=$work/$2
    install -D -m 755 --strip "$1" "$prefix/bin/proffer"
    $unchecked || packaging/check-portable.sh "$prefix/bin/proffer"
    packaging/manuals.sh "$prefix/bin/proffer" "$prefix/share" "${@:3}"
    cp "$prefix/bin/proffer" "$dist/$2"
    packaging/archive.sh "$prefix" "$dist/$2.tar.gz" "${@:3}"
}

mkdir "$dist"
package "$binary" "$name"
[ -z "$client" ] || package "$client" "$name-client" --client
cat LICENSE "$prefix/share/doc/proffer/third-party-licenses.txt" >"$dist/proffer-$version-licenses.txt"
packaging/debian/build.sh "$prefix" "$version" "$dist/proffer_${version}_amd64.deb"
if docker version >/dev/null 2>&1; then
    packaging/image/build.sh "$prefix" "$version" "$dist/proffer-$version-image.tar.gz"
else
    echo "packaging/build.sh: skipping the container image, because no Docker engine answers" >&2
fi
(cd "$dist" && sha256sum proffer* >SHA256SUMS)

mkdir -p target
rm -rf target/packages
mv "$dist" target/packages
du -h target/packages/*
