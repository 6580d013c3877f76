# Agents of another user than root, in units to which systemd delegates only some controllers.
agent() {
    systemd-run --quiet --unit "$1" -p DefaultDependencies=no -p "StandardOutput=append:/tmp/$1.log" -p User=alice \
        -p "Delegate=$2" -p OOMPolicy=continue /bin/proffer agent --dir "/tmp/$1" --hostname localhost --resources mem:1024
}
greedy() {
    proffer run --user alice --mem 32 -- dd if=/dev/zero of=/dev/null bs=200M count=1
}

# Otherwise systemd gives every unit all controllers that any unit needs.
mkdir /etc/systemd/system/system.slice.d
without() {
    printf '[Slice]\nDisableControllers=%s\n' "$1" >/etc/systemd/system/system.slice.d/controllers.conf
    systemctl daemon-reload
}

service master master --dir /tmp/master
without cpu
agent partial 'memory pids'
check "the agent uses the controllers that exist" prints 'cgroups v2: memory, pids' proffer agents --json
once "memory is limited" prints 'used more than its 32 MiB' greedy
check "status names the missing controller" prints 'Agent localhost has no cpu limits' proffer status
systemctl stop partial

without 'cpu memory pids'
agent none yes
check "an agent without controllers says why" prints 'no cpu, memory or pids controller is delegated' cat /tmp/none.log
systemctl stop none

without ''
agent whole yes
check "an agent can have all controllers" prints 'cgroups v2: cpu, memory, pids' proffer agents --json
once "its tasks are limited" prints 'used more than its 32 MiB' greedy
