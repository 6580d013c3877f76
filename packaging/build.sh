#!/usr/bin/env bash
# Builds all files of a release into target/packages: build.sh [--unchecked] [BINARY]
# With BINARY, it packages that binary instead of compiling one.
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
cd "$(dirname "$0")/.."

[ -n "$binary" ] || binary=$(packaging/compile.sh)
version=$("$binary" --version | cut -d ' ' -f 2)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
name=proffer-$version-x86_64-linux
prefix=$work/$name
dist=$work/dist

mkdir -p "$prefix/bin" "$dist"
install -m 755 --strip "$binary" "$prefix/bin/proffer"
$unchecked || packaging/check-portable.sh "$prefix/bin/proffer"
packaging/manuals.sh "$prefix/bin/proffer" "$prefix/share"

cp "$prefix/bin/proffer" "$dist/$name"
cat LICENSE "$prefix/share/doc/proffer/third-party-licenses.txt" >"$dist/proffer-$version-licenses.txt"
packaging/archive.sh "$prefix" "$dist/$name.tar.gz"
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
