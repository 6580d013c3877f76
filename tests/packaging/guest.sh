#!/bin/bash
# The checks of debian.sh, inside the virtual machine.
set -euo pipefail
source "$(dirname "$0")/checks.sh"
trap '[ $? = 0 ] || journalctl --no-pager --lines 60 --unit "proffer-*"' EXIT
# The login of this test must not count as a leftover of the package.
export DEBIAN_FRONTEND=noninteractive XDG_CONFIG_HOME=/tmp/config
units=(proffer-{master,agent,marathon,batch,docker,haproxy-gen,dns})
app=http://127.0.0.1:31080/

# All files, except the records of the system itself.
files() {
    find / -xdev -regextype egrep -regex '/tmp|/var/(cache|log|tmp|lib/(apt|dpkg|systemd))|/etc/[a-z]+-' -prune -o -print | sort
}

new_files() {
    files | comm -13 /tmp/files - | grep -v '^/var/lib/proffer' || true
}

unit_pids() {
    systemctl show --property MainPID --value "${units[@]}"
}

get() {
    curl --silent --show-error --fail --max-time 10 "$@"
}

install_package() {
    check "the system has no Rust" fails command -v cargo rustc
    files >/tmp/files
    check "the package installs" apt-get install --yes /test/proffer.deb
    check "no unit is enabled" fails systemctl is-enabled "${units[@]}"
    check "no unit is started" fails systemctl is-active "${units[@]}"
    check "systemd has no complaints about the units" test -z "$(systemd-analyze verify --man=no "${units[@]/%/.service}" 2>&1)"
    check "other users cannot read the configuration" fails runuser -u nobody -- cat /etc/proffer/marathon.toml
}

start_app() {
    check "three units start" systemctl enable --now proffer-master proffer-agent proffer-marathon
    cat >/tmp/web.yaml <<'END'
id: /web
cmd: echo "task $$" >index.html && exec busybox httpd -f -p $PORT0
cpus: 0.1
mem: 32
portDefinitions: [{port: 31080}]
requirePorts: true
labels: {HAPROXY_0_VHOST: web.example, HAPROXY_0_PORT: "10080"}
END
    await "marathon-lite answers" proffer app list
    check "the first app deploys" timeout 120 proffer apply -f /tmp/web.yaml
    await "the first app responds" prints '^task ' get $app
    task=$(get $app)
    check "its memory is limited" grep -x 33554432 "/sys/fs/cgroup$(cut -d : -f 3 "/proc/${task#task }/cgroup")/memory.max"
    check "the master is not root" prints '^proffer$' stat -c %U "/proc/$(systemctl show -P MainPID proffer-master)"
}

# A new task only runs after the agent has recovered the old ones.
check_task_survives() {
    await "a new task runs $1" prints '^nobody$' timeout 60 proffer run --cpus 0.1 --mem 32 --user nobody -- id -un
    check "the app's task is still the same" prints "^$task$" get $app
}

start_other_roles() {
    check "the other units start" systemctl enable --now proffer-batch proffer-docker proffer-haproxy-gen proffer-dns
    await "the batch framework answers" proffer job list
    check "a job runs" timeout 120 proffer job submit --wait --mem 32 --cpus 0.1 -- touch /tmp/job
    check "the job shares the machine's files" test -e /tmp/job
    await "the Docker front leads" prints '^proffer_docker_leads 1$' get http://127.0.0.1:8082/metrics
    await "DNS knows the app" prints '127\.0\.0\.1' busybox nslookup -type=a web.marathon.proffer 127.0.0.1:8053
    await "HAProxy serves the app on port 80" prints "^$task$" get --header 'Host: web.example' http://127.0.0.1/

    local haproxy
    haproxy=$(cat /var/lib/proffer/haproxy/haproxy.pid)
    systemctl restart proffer-haproxy-gen
    check "another app deploys" timeout 120 proffer apply -f <(sed 's/web/next/; s/080/081/' /tmp/web.yaml)
    await "a restarted haproxy-gen opens its port" prints '^task ' get http://127.0.0.1:10081/
    check "HAProxy is still the same" grep -x "$haproxy" /var/lib/proffer/haproxy/haproxy.pid
}

upgrade() {
    local before
    before=$(unit_pids)
    echo 'attributes = "rack:edited"' >>/etc/proffer/agent.toml
    check "the package installs again" prints 'until you restart' dpkg --install /test/proffer.deb
    check "no unit was restarted" test "$(unit_pids)" = "$before"
    systemctl restart "${units[@]}"
    await "the edited configuration is in use" prints edited proffer agents --json
    check_task_survives "after the upgrade"
    check "no unit has crashed" test "$(systemctl show -P NRestarts "${units[@]}" | grep -c -x 0)" = ${#units[@]}
}

join_cluster() {
    local token
    token=$(proffer token create --quiet "$2")
    sed -i "s/^# join = .*/join = \"$token\"/" "/etc/proffer/$1.toml"
    systemctl restart "proffer-$1"
}

secure() {
    echo 'secure = true' >>/etc/proffer/master.toml
    systemctl restart proffer-master
    await "the administrator logs in" sh -c 'proffer login 127.0.0.1:5050 </var/lib/proffer/master/security/administrator.token'
    join_cluster agent agent
    for role in marathon batch docker haproxy-gen dns; do join_cluster $role service; done
    check_task_survives "after joining with a token"
    await "marathon-lite has joined" prints /web proffer app list
    await "the cluster has no problems" proffer status
}

remove_package() {
    check "the package can be removed" apt-get remove --yes proffer
    await "no process is left" fails pidof proffer busybox
    await "HAProxy has stopped" fails get http://127.0.0.1:10080/
    check "only configuration and data are left" diff <(new_files) <(printf '%s\n' /etc/proffer{,/*.toml})
    check "the package can be purged" apt-get purge --yes proffer
    check "only data is left" diff <(new_files) /dev/null
    check "the data is kept" test -s /var/lib/proffer/master/security/master.key
}

install_package
start_app
systemctl restart proffer-agent
check_task_survives "after a restart of the agent"
start_other_roles
upgrade
secure
remove_package
echo "all checks passed"
