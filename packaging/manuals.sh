#!/usr/bin/env bash
# Writes completions, man pages, example configurations and the licenses: manuals.sh BINARY SHARE-DIRECTORY
set -euo pipefail
proffer=$1 share=$2
here=$(dirname "$0")

mkdir -p "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
"$proffer" completions bash >"$share/bash-completion/completions/proffer"
"$proffer" completions zsh >"$share/zsh/site-functions/_proffer"
"$proffer" completions fish >"$share/fish/vendor_completions.d/proffer.fish"

mkdir -p "$share/man/man1"
"$proffer" generate man "$share/man/man1" >/dev/null
gzip -9n "$share"/man/man1/*.1

mkdir -p "$share/doc/proffer/examples"
for file in "$here"/config/*.toml; do
    role=$(basename "$file" .toml)
    # It has the settings of haproxy-gen.
    [ "$role" != vip-proxy ] || continue
    "$proffer" generate config "$role" >"$share/doc/proffer/examples/$role.toml"
done
install -m 644 "$here"/prometheus/{prometheus,alerts}.yml "$share/doc/proffer/examples/"
install -m 644 "$here/../LICENSE" "$share/doc/proffer/"
"$here/licenses.sh" >"$share/doc/proffer/third-party-licenses.txt"
gzip -9n <"$here/../CHANGELOG.md" >"$share/doc/proffer/NEWS.gz"
