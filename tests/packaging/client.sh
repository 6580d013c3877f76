#!/usr/bin/env bash
# Checks the files of the build without servers, without installing them: client.sh DIRECTORY
set -euo pipefail
source "$(dirname "$0")/checks.sh"
cd "${1:?give the directory that packaging/build.sh has built}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
proffer=$work/bin/proffer

# The message of a command that is used wrongly.
misuse() {
    "$@" 2>&1 && return 1
    [ $? = 2 ]
}

tar -xzf proffer-*-linux-client.tar.gz --strip-components 1 -C "$work"
check "the archive has the same binary" cmp "$proffer" proffer-*-linux-client
check "it has the version of the full build" diff <("$proffer" --version) <(./proffer-*-linux --version)
check "a server's command says what is missing" prints 'only the client.*proffer master' misuse "$proffer" master
check "the actions of agent stay" prints drain "$proffer" agent --help
check "the login node is its only unit" diff <(ls "$work/lib/systemd/system") <(printf 'proffer-login-node.service%s\n' '' .d)
check "the login node knows its settings" "$proffer" login-node --config "$work/share/proffer/config/login-node.toml" --help
check "the commands have man pages" test -s "$work/share/man/man1/proffer-run.1.gz"
check "the servers have none" test ! -e "$work/share/man/man1/proffer-master.1.gz"
check "the licenses leave out the servers' libraries" fails grep '^sqlx ' "$work/share/doc/proffer/third-party-licenses.txt"
