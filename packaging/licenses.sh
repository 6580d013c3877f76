#!/usr/bin/env bash
# Prints the licenses of the libraries that are linked into the binary: licenses.sh [--client]
# A text that several have is printed once.
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/.."
sources=${CARGO_HOME:-$HOME/.cargo}/registry/src
features=()
[ "${1:-}" != --client ] || features=(--no-default-features)

# The files with licenses and notices in these directories, also those of bundled code.
texts_in() {
    find "$@" -type f ! -name '*.rs' -regextype egrep \
        -iregex '.*/(licenses/[^/]*|(licen[cs]e|unlicense|copying|copyright|notice)[^/]*)' | sort
}

# texts_of NAME VERSION LICENSE
texts_of() {
    local texts
    texts=$(texts_in "$sources"/*/"$1-$2")
    # Some crates are published without the file of their project.
    if [ -z "$texts" ] && [[ $3 == *Apache-2.0* ]]; then texts=LICENSE; fi
    [ -n "$texts" ] || texts=$(texts_in "$sources"/*/"${1%%-*}"-"${2%.*}".*)
    # mimalloc has it in the crate with its C library.
    [ -n "$texts" ] || texts=$(texts_in "$sources"/*/"lib$1-sys-$2")
    [ -n "$texts" ] || { echo "packaging/licenses.sh: $1 $2 has no license text" >&2 && exit 1; }
    echo "$texts"
}

# Proffer's own crates have a path in parentheses.
crates=$(cargo tree --quiet --locked --package proffer --edges normal,no-proc-macro --target x86_64-unknown-linux-gnu \
    "${features[@]}" --prefix none --format '{p} {l}' | sed 's/ (\*)$//' | grep -v ' (/' | sort -u)

echo "Proffer's binary contains these libraries, unchanged. Their source code is in Rust's"
echo "package registry, under these names and versions. The license texts follow the list."
echo
echo "Rust's standard library: MIT OR Apache-2.0 (used under Apache-2.0)"
declare -A users=() file_of=()
sums=()
while read -r name version license; do
    echo "$name ${version#v}: $license"
    texts=$(texts_of "$name" "${version#v}" "$license")
    while read -r sum file; do
        [ -n "${file_of[$sum]:-}" ] || sums+=("$sum")
        file_of[$sum]=$file
        [[ ${users[$sum]:-} == *" $name" ]] || users[$sum]+=", $name"
    done < <(xargs -d '\n' sha256sum <<<"$texts")
done <<<"$crates"

for sum in "${sums[@]}"; do
    printf '\n================================================================================\n'
    fold -s <<<"For ${users[$sum]#, }:"
    echo
    cat "${file_of[$sum]}"
done
