# The Unix ids of owners, on a secured cluster of the packaged units.
# shellcheck shell=bash

# as USER LINE: runs a line of the shell as a task of this user.
as() {
    PROFFER_TOKEN_FILE=/tmp/$1.token proffer run --cpus 0.1 --mem 32 -- sh -c "$2" 2>&1
}

echo 'secure = true' >>/etc/proffer/master.toml
check "the master starts" systemctl start proffer-master
export PROFFER_TOKEN_FILE=/var/lib/proffer/master/security/administrator.token
await "the cluster is secured" proffer user list
echo "join = \"$(proffer token create agent --quiet)\"" >>/etc/proffer/agent.toml
check "the agent starts" systemctl start proffer-agent
for user in ann bob; do proffer user add $user --may 'framework:*' --quiet >/tmp/$user.token; done

await "a task runs under its owner's id" prints '^user-ann$' as ann 'id -un'
check "it has its own /tmp" as bob '[ ! -e /tmp/ann.token ] && touch /tmp/of-bob /var/tmp/of-bob'
check "the machine has none of its files" test ! -e /tmp/of-bob -a ! -e /var/tmp/of-bob
check "it has its limit" prints '32 MiB' fails as ann 'dd if=/dev/zero of=/dev/null bs=200M count=1'
check "it gains no privileges" prints 'NoNewPrivs:.1' as ann 'cat /proc/self/status'
