# Memory limits with swap, kills for memory, peaks, CPU shares, and the limits of custom executors.
mkswap /dev/nvme0n1 >/dev/null && swapon /dev/nvme0n1
mke2fs /dev/nvme0n2 >/dev/null && mkdir /disk && mount -t ext4 /dev/nvme0n2 /disk
echo 1 >/proc/sys/vm/overcommit_memory
proffer slurm link /tmp/bin >/dev/null
PATH=$PATH:/tmp/bin
fill='dd if=/dev/zero of=/dev/null count=1'

# The sample starts its own file as the executor. This one takes the file's place.
service master master --dir /tmp/master
systemd-run --quiet --unit sample -p DefaultDependencies=no -p StandardOutput=append:/tmp/sample.log \
    sh -c 'until proffer status; do sleep 1; done; exec custom-executor'
check "a framework with a custom executor subscribes" prints primes proffer frameworks
rm /bin/custom-executor
printf '#!/bin/sh\n%s bs=40M && touch /tmp/fits && exec %s bs=200M\n' "$fill" "$fill" >/bin/custom-executor
chmod +x /bin/custom-executor
service agent agent --dir /tmp/agent --hostname localhost --isolation cgroups --resources 'cpus:2;mem:4096'
check "a custom executor is killed at its limit" prints 'it used more than its [0-9]+ MiB' cat /tmp/sample.log
once "that limit includes its tasks" test -e /tmp/fits
systemctl stop sample || true

once "a task cannot swap beyond its limit" prints 'used more than its 32 MiB' proffer run --mem 32 --shell "$fill bs=200M"
once "a task can use its limit" proffer run --mem 128 --shell "$fill bs=100M"
once "a kill is reported although the task exits with 0" prints 'FINISHED.*more than its 32 MiB' \
    proffer run --mem 32 --shell "$fill bs=200M; true"
once "the limits are no problem" proffer status

service batch batch --dir /tmp/batch
check "a job runs" sbatch -W -o /dev/null --mem 500 -J writer --wrap 'dd if=/dev/zero of=/disk/file bs=1M count=200'
once "its peak leaves the file cache out" prints '^[0-9]?[0-9](\.[0-9]+)?M' sacct -n -P --name writer --units=M -o MaxRSS
sbatch -W -o /tmp/job.log --mem 50 -J greedy --wrap "$fill bs=200M | cat" >/dev/null 2>&1 || true
once "a job that exits with 0 after a kill is OUT_OF_MEMORY" prints OUT_OF_MEMORY sacct -n -P -X --name greedy -o State
once "its output says so" grep oom-kill /tmp/job.log

swapoff /dev/nvme0n1
once "a full machine is told from a reached limit" prints 'the machine ran out of memory' \
    proffer run --mem 3000 --shell "$fill bs=2000M"

service large run --cpus 0.9 --shell "$(busy large)"
service small run --cpus 0.1 --shell "$(busy small)"
check "tasks of two frameworks with 0.9 and 0.1 cpus share a core in that ratio" has_ratio large small 9
