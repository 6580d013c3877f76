#!/usr/bin/env bash
# Writes completions, man pages, example configurations and the licenses: manuals.sh BINARY SHARE-DIRECTORY [--client]
set -euo pipefail
proffer=$1 share=$2 build=${3:-}
here=$(dirname "$0")

mkdir -p "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
"$proffer" completions bash >"$share/bash-completion/completions/proffer"
"$proffer" completions zsh >"$share/zsh/site-functions/_proffer"
"$proffer" completions fish >"$share/fish/vendor_completions.d/proffer.fish"

mkdir -p "$share/man/man1"
"$proffer" generate man "$share/man/man1" >/dev/null
gzip -9n "$share"/man/man1/*.1

mkdir -p "$share/doc/proffer/examples"
configs=("$here"/config/*.toml)
[ "$build" != --client ] || configs=("$here/config/login-node.toml")
for file in "${configs[@]}"; do
    role=$(basename "$file" .toml)
    # It has the settings of haproxy-gen.
    [ "$role" != vip-proxy ] || continue
    "$proffer" generate config "$role" >"$share/doc/proffer/examples/$role.toml"
done
[ "$build" = --client ] || install -m 644 "$here"/prometheus/{prometheus,alerts}.yml "$share/doc/proffer/examples/"
install -m 644 "$here/../LICENSE" "$share/doc/proffer/"
"$here/licenses.sh" "$build" >"$share/doc/proffer/third-party-licenses.txt"
gzip -9n <"$here/../CHANGELOG.md" >"$share/doc/proffer/NEWS.gz"
