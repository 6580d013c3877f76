#!/usr/bin/env bash
# Checks that an ordinary build only calls functions that glibc 2.17 has: symbols.sh BINARY
# The packaged binary links to that version, and would only show a missing function at the end of its long build.
set -euo pipefail
binary=${1:?give the path of the proffer binary}

# With the headers and the static part of glibc 2.17, calls of these functions get older names.
renamed='^(f?stat(at)?|lstat|mknod(at)?|fcntl)(64)?$|^__isoc23_'
# Only GCC's unwinder calls this one, and the packaged binary has Zig's.
unwinder='^_dl_find_object$'

# Prints the names that the binary's libraries have had since 2.17 or earlier.
old_functions() {
    local libraries
    mapfile -t libraries < <(ldd "$binary" | grep -o '/[^ ]*')
    nm --dynamic --defined-only "${libraries[@]}" | sed -nE 's/.* ([^ @]+)@@?GLIBC_2\.([0-9]|1[0-7])(\.[0-9]+)?$/\1/p'
}

# Weak symbols may be missing, so they do not count.
called_functions() {
    nm --dynamic --undefined-only "$binary" | sed -nE 's/^ *U ([^@]+)@GLIBC_.*/\1/p' | grep -vE "$renamed|$unwinder"
}

called=$(called_functions | sort -u)
missing=$(comm -23 <(echo "$called") <(old_functions | sort -u))
if [ -n "$missing" ]; then
    echo "glibc 2.17 lacks these functions; use libc::syscall instead: ${missing//$'\n'/ }" >&2
    exit 1
fi
echo "ok: glibc 2.17 has all functions"
