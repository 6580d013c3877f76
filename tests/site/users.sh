#!/usr/bin/env bash
# Prepares the machines login and laptop for the cluster of control1. Both get the manual and the Python package.
#
# ann is a developer. She is logged in on both, and has her token in ~/token. bob only has his Unix account on the
# login node. Root is the administrator there, and on control1.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
PATH=$here:$PATH
master=10.0.0.5:5050
cd "$here/../.."

token=$(site on control1 'proffer user add ann --unix-user ann --may developer --quiet')
for name in login laptop; do
    tar -c --mode a+rX --exclude __pycache__ README.md docs examples frameworks/python tests/e2e/tests/site/scripts |
        site on $name 'tar -x -C /usr/src && pip install --quiet --no-deps --no-build-isolation /usr/src/frameworks/python'
    site on ann@$name "umask 077; cat >token; proffer login $master <token" <<<"$token"
done

site on control1 'cat /var/lib/proffer/master/security/administrator.token' | site on login "proffer login $master"
site on login "set -e; $(sed -n '/^## Start the service/,/^```$/p' docs/jobs/login-node.md | sed '1,/^```sh/d; $d')"
site on login 'proffer slurm link /usr/local/bin' >/dev/null
# The login node stands for the NFS server of /home. Without this entry, sbatch would warn of a local disk.
site on login "mkdir /var/lib/nfs && echo '/home *(rw)' >/var/lib/nfs/etab"
