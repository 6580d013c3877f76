# The packaged unit of the agent, as root and as the manual sets it up for another user.

# survives_restarts UNIT: a task in this unit keeps running with its limits, and the agent comes back.
survives_restarts() {
    check "a task has the raised limits" prints '^131072 unlimited$' proffer run --cpus 0.1 --mem 32 -- sh -c 'echo $(ulimit -n) $(ulimit -l)'
    rm -f /tmp/task
    systemctl reset-failed
    service sleeper run --cpus 0.1 --mem 64 -- sh /tmp/sleeper
    check "a task starts" test -s /tmp/task
    task=$(cat /tmp/task)
    group=/sys/fs/cgroup$(cut -d : -f 3 "/proc/$task/cgroup")
    once "it is in $1" prints "/$1/" echo "$group"

    systemctl daemon-reload
    once "the agent restarts" systemctl restart proffer-agent
    check "a new task runs" proffer run --cpus 0.1 --mem 32 -- true
    before=$(systemctl show -P MainPID proffer-agent)
    kill -KILL "$before"
    check "the agent returns after a crash" sh -c "systemctl show -P MainPID proffer-agent | grep -vx -e 0 -e $before"
    check "a new task has its limit" prints '32 MiB' proffer run --mem 32 -- dd if=/dev/zero of=/dev/null bs=200M count=1
    once "the first task still runs" kill -0 "$task"
    once "its memory limit holds" grep -x 67108864 "$group/memory.max"
}

echo 'echo $$ >/tmp/task; exec sleep 9999' >/tmp/sleeper
for unit in master agent; do
    mkdir -p /etc/systemd/system/proffer-$unit.service.d
    printf '[Service]\nStandardOutput=append:/tmp/%s.log\n' $unit >/etc/systemd/system/proffer-$unit.service.d/log.conf
done
printf '%s\n' 'hostname = "localhost"' 'resources = "mem:1024"' >>/etc/proffer/agent.toml
systemctl daemon-reload
once "the units start" systemctl start proffer-master proffer-agent
for unit in nss-user-lookup.target nvidia-persistenced.service; do
    once "the agent starts after $unit" prints $unit systemctl show -P After proffer-agent
done
survives_restarts proffer-tasks.scope

systemctl stop sleeper proffer-agent proffer-tasks.scope
rm -rf /var/lib/proffer/agent
cp /manual/proffer-tasks.service /etc/systemd/system/
cp /manual/user.conf /etc/systemd/system/proffer-agent.service.d/
systemctl daemon-reload
once "the agent starts as another user" systemctl start proffer-agent
survives_restarts proffer-tasks.service
once "its tasks are not root's" prints '^999$' stat -c %u "/proc/$task"
