# Which task the kernel kills when the machine runs out of memory.
echo 1 >/proc/sys/vm/overcommit_memory
service master master --dir /tmp/master
service agent agent --dir /tmp/agent --hostname localhost --isolation cgroups --resources 'cpus:2;mem:4096'
service marathon marathon --dir /tmp/marathon
check "marathon-lite answers" proffer app list

# hold MIB: prints a shell line that keeps this much memory.
hold() {
    echo "dd if=/dev/zero bs=${1}M count=1 | (head -c 1 >/dev/null; echo >>/tmp/held; exec sleep 1000)"
}
is_held() {
    [ "$(wc -l </tmp/held)" = "$1" ]
}

once "an idle task starts" proffer app add /modest cpus=0.1 mem=64 'resourceLimits={"mem":128}' \
    cmd='echo $$ >>/tmp/modest; exec sleep 1000'
once "a task with eight workers starts" proffer app add /greedy cpus=0.1 mem=320 'resourceLimits={"mem":"unlimited"}' \
    cmd="echo \$\$ >/tmp/greedy; for worker in 1 2 3 4 5 6 7 8; do $(hold 80) & done; wait"
check "together they use twice its request" is_held 8
check "the agent notices that" grep -x 999 "/proc/$(cat /tmp/greedy)/oom_score_adj"

needed=$(awk '/MemAvailable/ { print int($2 / 1024) + 250 }' /proc/meminfo)
once "a task within its request gets more memory than is free" \
    proffer run --cpus 0.1 --mem 2000 --shell "dd if=/dev/zero of=/dev/null count=1 bs=${needed}M"
once "the kernel has killed a worker" prints 'Killed process [0-9]+ \(dd\).*oom_score_adj:999' dmesg
once "the idle task still runs" kill -0 "$(head -n 1 /tmp/modest)"
