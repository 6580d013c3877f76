# `proffer setup` with the packaged units: a control machine with a load balancer, and an agent with its network.
# shellcheck shell=bash

pid_of() {
    pgrep -P "$(systemctl show -P MainPID proffer-control)" -f "$1"
}

check "the control machine starts" sh -c 'proffer setup control --load-balancer >/tmp/commands'
check "its unit is enabled" systemctl is-enabled proffer-control
check "ZooKeeper does not run as root" prints '^proffer$' stat -c %U "/proc/$(pid_of QuorumPeerMain)"
check "all its files belong to its user" test -z "$(find /var/lib/proffer -mindepth 1 ! -user proffer)"
check "its log has no token" sh -c "! grep -F -- \"$(cut -d ' ' -f 5 /tmp/commands)\" /run/journal.log"
join=$(grep 'setup agent' /tmp/commands)
check "the agent joins" $join
check "the load balancer's settings name it" grep -x 'beside-agent = true' /etc/proffer/haproxy-gen.toml
check "a second run changes nothing" prints 'nothing was changed' sh -c "$join 2>&1"
agent=$(systemctl show -P MainPID proffer-agent)
check "so does one with a new token" prints 'nothing was changed' sh -c "$(proffer token create agent | grep ^proffer) 2>&1"
check "the agent has not restarted" kill -0 "$agent"
check "other machines reach its metrics" busybox wget -qO- 10.0.0.5:5051/health

serve='echo served >index.html; exec busybox httpd -f -p $PORT0'
check "an app is deployed" proffer app add /web cmd="$serve" cpus=0.1 mem=32 labels.HAPROXY_0_VHOST=web.test labels.VIP_0=/web:81
await "the load balancer serves it" prints served busybox wget -qO- --header 'Host: web.test' 10.0.0.5
await "a task reaches it by name" prints served proffer run --cpus 0.1 --mem 32 -- busybox wget -qO- web.vip.proffer:81

master=$(pid_of 'proffer master') batch=$(pid_of 'proffer batch')
kill -KILL "$batch"
await "a role returns after a crash" sh -c "pgrep -f '[p]roffer batch' | grep -vx $batch"
check "a role's own unit is refused" sh -c '! systemctl restart proffer-batch'
check "the others keep running" kill -0 "$master"

network=$(cat /var/lib/proffer/agent/network/lock)
check "the agent restarts" systemctl restart proffer-agent
check "the control machine stops" systemctl stop proffer-control
check "it has stopped its roles" sh -c "! pgrep -f '[Q]uorumPeerMain|[p]roffer master'"
check "HAProxy keeps serving" prints served busybox wget -qO- --header 'Host: web.test' 10.0.0.5
check "the agent's network keeps running" kill -0 $network
check "it still knows the names" prints '198\.18\.' sh -c 'nslookup -type=a web.vip.proffer 198.18.0.0 | grep -A 1 ^Name'
systemctl start proffer-control
await "the cluster works again" proffer run --cpus 0.1 --mem 32 -- true

await "an app asks for a port of the control machine" proffer app add /late cmd="$serve" instances=0 labels.VIP_0=/late:8080
await "the agent leaves that port alone" prints 'leaves port 8080 to another server' sh -c 'proffer status || true'

await "an app has a port of the control machine and a stable address's as service ports" proffer app add /ports \
    cmd="$serve" instances=0 'portDefinitions=[{"port": 8081}, {"port": 81}]'
await "the load balancer leaves the first alone" prints 'leaves port 8081 to another server' sh -c 'proffer status || true'
await "it knows who has the second" grep 'a stable address had port 81 first' /run/journal.log
