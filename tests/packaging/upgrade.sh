#!/usr/bin/env bash
# Upgrades a busy cluster on separate machines as the manual says, and rolls it back: upgrade.sh OLD.deb NEW.deb
# No request may fail, and no task may restart. It needs root.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
old=$(realpath -e "${1:?give the package of the previous release}")
new=$(realpath -e "${2:?give the package of this release}")
[ -n "${SITE:-}" ] || CONTROLS=3 AGENTS=2 exec "$here/../site/run.sh" "$old" "$here/upgrade.sh" "$old" "$new"

units=(control3:control control2:control control1:control node1:agent node2:agent login:login-node)
balancers=(10.0.0.5 10.0.0.6 10.0.0.7)

admin() {
    site on login "$1"
}

fail() {
    echo "upgrade.sh: $1" >&2
    admin 'proffer status' >&2 || true
    exit 1
}

# await WHAT COMMAND...: repeats a command until it succeeds.
await() {
    local end=$((SECONDS + 120))
    until "${@:2}" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] || fail "gave up waiting until $1"
        sleep 1
    done
}

# is_calm [PATTERN]: the status lists no problem, apart from those that match. Restarts always change the leader.
is_calm() {
    local status
    status=$(admin 'proffer status || true')
    grep -q '^leader' <<<"$status" && ! grep -E '^(warning|critical):' <<<"$status" | grep -vE "leader changes often${1:+|$1}"
}

request() {
    curl --silent --show-error --fail --noproxy '*' --max-time 10 --header 'Host: web.test' "http://$1/"
}

# Writes one line for each request, until the file `stop` exists.
visit() {
    while [ ! -e "$SITE/stop" ]; do
        request "$1" 2>&1 || echo "FAILED at $1, $(date +%T)"
        sleep 0.1
    done >"$SITE/requests-$1"
}

start_work() {
    site on ann@login 'proffer apply -f -' <<'END'
apps:
  - id: /web
    cmd: echo $RELEASE >index.html; exec busybox httpd -f -p $PORT0
    instances: 2
    cpus: 0.1
    mem: 32
    env: {RELEASE: first}
    labels: {HAPROXY_0_VHOST: web.test}
    healthChecks: [{protocol: HTTP, intervalSeconds: 2}]
  - id: /db
    cmd: date >>data/starts; exec sleep 1d
    cpus: 0.1
    mem: 32
    container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 10}}]}
  - id: /box
    args: [sleep, 1d]
    cpus: 0.1
    mem: 32
    container: {docker: {image: busybox}}
END
    site on ann@login 'sbatch --job-name long --mem 32 --wrap "echo start; until [ -e end ]; do sleep 1; done"'
    await "the job runs" site on ann@login 'grep start slurm-*.out'
}

running_tasks() {
    admin 'proffer tasks --active --json' | python3 -c 'import json, sys; print(*sorted(task["id"] for task in json.load(sys.stdin)))'
}

install() {
    local unit
    for unit in "${units[@]}"; do
        site on "${unit%:*}" 'cat >/root/proffer.deb && dpkg --install /root/proffer.deb && rm /root/proffer.deb' <"$1" >/dev/null
    done
}

restart_new() {
    site on "$1" "proffer machine check && systemctl restart $2 && proffer machine wait $2"
}

# Version 0.5 has no `proffer machine`, so the manual gives a time. Its masters list a login node as down.
restart_old() {
    site on "$1" "systemctl restart $2"
    sleep 15
    [ "$1" != login ] || admin 'proffer server remove login'
    await "the status is calm after the restart of $1" is_calm login-node
}

# change_to PACKAGE RESTART
change_to() {
    local before version unit
    before=$(running_tasks)
    version=$(dpkg-deb --field "$1" Version)
    install "$1"
    for unit in "${units[@]}"; do
        "$2" "${unit%:*}" "proffer-${unit#*:}"
    done
    await "the status is calm" is_calm
    [ "$(admin 'proffer agents --json' | grep -c "\"version\": \"$version")" = 2 ] || fail "the agents lack $version"
    [ "$(running_tasks)" = "$before" ] || fail "the tasks have changed from $before to $(running_tasks)"
    site on ann@login "proffer app update /web env.RELEASE=$version && srun --mem 32 true"
    [ "$(request "${balancers[0]}")" = "$version" ] || fail "the release under $version does not serve"
    await "the old instances have ended" admin '[ "$(proffer tasks --active --json | grep -c "\"id\": \"web")" = 2 ]'
    echo "upgrade.sh: the cluster runs $version after $SECONDS s"
}

start_work
for balancer in "${balancers[@]}"; do
    await "$balancer serves" request "$balancer"
    visit "$balancer" &
done
trap 'touch "$SITE/stop"' EXIT
admin 'proffer backup create before-upgrade'
change_to "$new" restart_new
change_to "$old" restart_old
touch "$SITE/stop"
wait

site on ann@login 'touch end'
await "the job has completed" site on ann@login 'proffer job show long | grep COMPLETED'
[ "$(site on ann@login 'cat slurm-*.out')" = start ] || fail "the job has run again"
! grep -B 1 FAILED "$SITE"/requests-* || fail "requests have failed"
echo "upgrade.sh: none of $(cat "$SITE"/requests-* | wc -l) requests has failed"
