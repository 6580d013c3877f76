# Containers next to process tasks. Docker uses its default driver: systemd for cgroup v2, and cgroupfs for v1.
mkswap /dev/nvme0n1 >/dev/null && swapon /dev/nvme0n1
echo 1 >/proc/sys/vm/overcommit_memory
systemd-run --quiet --unit docker -p DefaultDependencies=no -p StandardOutput=append:/tmp/docker.log -p Delegate=yes \
    -E DOCKER_RAMDISK=1 dockerd --storage-driver vfs --bridge none --iptables=false
service master master --dir /tmp/master
service agent agent --dir /tmp/agent --hostname localhost --isolation cgroups --resources 'cpus:4;mem:4096'
mkdir -p /tmp/image/bin && cp /bin/busybox /tmp/image/bin
for name in sh dd taskset sleep; do ln -s busybox "/tmp/image/bin/$name"; done
check "Docker runs" sh -c 'tar -c -C /tmp/image . | docker import - busybox'
check "the master runs" proffer agents
fill='dd if=/dev/zero of=/dev/null count=1'

once "a kill is reported although the container exits with 0" prints 'FINISHED.*more than its 32 MiB' \
    proffer run --docker busybox --mem 32 --shell "$fill bs=200M; true"
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    swapoff /dev/nvme0n1
    # The kernel may kill a second process before the first has freed its memory.
    for pid in $$ $(pidof proffer); do echo -1000 >"/proc/$pid/oom_score_adj"; done
    once "a full machine is told from a container's limit" prints 'the machine ran out of memory' \
        proffer run --docker busybox --mem 3000 --shell "$fill bs=2000M; true"
fi

service large run --cpus 0.9 --docker busybox --shell "$(busy large)"
service small run --cpus 0.1 --shell "$(busy small)"
check "a container with 0.9 cpus and a process with 0.1 share a core in that ratio" has_ratio large small 9
service larger run --cpus 2.7 --shell "$(busy larger)"
systemctl stop small
systemctl daemon-reload
check "a process with 2.7 cpus gets three times as much as the container" has_ratio larger large 3
