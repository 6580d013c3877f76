#!/usr/bin/env bash
# Fails if a binary needs more than glibc 2.17: check-portable.sh BINARY
set -euo pipefail
export LC_ALL=C
binary=${1:?give the path of the binary}
glibc_max=2.17

fail() {
    echo "packaging/check-portable.sh: $1" >&2
    exit 1
}

glibc=$(readelf --version-info --wide "$binary" | sed -n 's/.*Name: GLIBC_\([^ ]*\).*/\1/p' | sort -V | tail -n 1)
printf '%s\n' "$glibc" $glibc_max | sort -V -C ||
    fail "the binary needs glibc $glibc, but the limit is $glibc_max. Build it with packaging/compile.sh"

for library in $(readelf --dynamic "$binary" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do
    case $library in
    ld-linux-x86-64.so.2 | libc.so.6 | libdl.so.2 | libm.so.6 | libpthread.so.0 | librt.so.1 | libutil.so.1) ;;
    *) fail "the binary needs $library, which is not a part of glibc" ;;
    esac
done
