# `proffer setup` with the packaged units: a control machine with a load balancer, and an agent with its network.

pid_of() {
    pgrep -P "$(systemctl show -P MainPID proffer-control)" -f "$1"
}

export HOME=/root PATH="$PATH:/usr/bin"
ip address add 10.0.0.5/32 dev lo
for unit in control agent; do
    mkdir -p /etc/systemd/system/proffer-$unit.service.d
    printf '[Service]\nStandardOutput=append:/tmp/%s.log\n' $unit >/etc/systemd/system/proffer-$unit.service.d/log.conf
done
printf '%s\n' 'resources = "mem:1024"' 'forward = "none"' >>/etc/proffer/agent.toml
systemctl daemon-reload

# An emulated machine may need longer than the command waits. Running it again goes on.
check "the control machine starts" sh -c 'proffer setup control --address 10.0.0.5 --load-balancer >/tmp/commands'
once "its unit is enabled" systemctl is-enabled proffer-control
once "ZooKeeper does not run as root" prints '^999$' stat -c %u "/proc/$(pid_of QuorumPeerMain)"
once "all its files belong to its user" test -z "$(find /var/lib/proffer -mindepth 1 ! -user proffer)"
once "its log has no token" sh -c "! grep -F -- \"$(cut -d ' ' -f 5 /tmp/commands)\" /tmp/control.log"
join="$(grep 'setup agent' /tmp/commands) --address 10.0.0.5"
check "the agent joins" $join
once "the load balancer's settings name it" grep -x 'beside-agent = true' /etc/proffer/haproxy-gen.toml
once "a second run changes nothing" prints 'nothing was changed' $join

serve='echo served >index.html; exec httpd -f -p $PORT0'
once "an app is deployed" proffer app add /web cmd="$serve" cpus=0.1 mem=32 labels.HAPROXY_0_VHOST=web.test labels.VIP_0=/web:81
check "the load balancer serves it" prints served wget -qO- --header 'Host: web.test' 10.0.0.5
check "a task reaches it by name" prints served proffer run --cpus 0.1 --mem 32 -- wget -qO- web.vip.proffer:81

master=$(pid_of 'proffer master') batch=$(pid_of 'proffer batch')
kill -KILL "$batch"
check "a role returns after a crash" sh -c "pgrep -f '[p]roffer batch' | grep -vx $batch"
once "the others keep running" kill -0 "$master"

network=$(cat /var/lib/proffer/agent/network/lock)
once "the agent restarts" systemctl restart proffer-agent
once "the control machine stops" systemctl stop proffer-control
once "it has stopped its roles" sh -c "! pgrep -f '[Q]uorumPeerMain|[p]roffer master'"
once "HAProxy keeps serving" prints served wget -qO- --header 'Host: web.test' 10.0.0.5
once "the agent's network keeps running" kill -0 $network
once "it still knows the names" prints '198\.18\.' sh -c 'nslookup -type=a web.vip.proffer 198.18.0.0 | grep -A 1 ^Name'
systemctl start proffer-control
check "the cluster works again" proffer run --cpus 0.1 --mem 32 -- true

check "an app asks for a port of the control machine" proffer app add /late cmd="$serve" instances=0 labels.VIP_0=/late:8080
check "the agent leaves that port alone" prints 'leaves port 8080 to another server' proffer status

check "an app has a port of the control machine and a stable address's as service ports" proffer app add /ports \
    cmd="$serve" instances=0 'portDefinitions=[{"port": 8081}, {"port": 81}]'
check "the load balancer leaves the first alone" prints 'leaves port 8081 to another server' proffer status
check "it knows who has the second" grep 'a stable address had port 81 first' /tmp/control.log
