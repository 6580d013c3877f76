# The scope that systemd delegates to an agent that runs as root.
scope=/sys/fs/cgroup/system.slice/proffer-tasks.scope

service master master --dir /tmp/master
service agent agent --dir /tmp/agent --hostname localhost --isolation cgroups --resources mem:1024
check "systemd delegates a scope" sh -c 'systemctl show proffer-tasks.scope | grep -x Delegate=yes'

service sleeper run --name sleeper --cpus 0.1 --mem 64 -- sleep 9999
check "a task starts" pidof sleep
task=$(pidof sleep)
group=/sys/fs/cgroup$(cut -d : -f 3 "/proc/$task/cgroup")
check "the task is in the scope" test "${group#"$scope"/}" != "$group"
check "nothing is at the top of the tree" test ! -e /sys/fs/cgroup/proffer -a ! -e /sys/fs/cgroup/proffer-executors

systemctl daemon-reload
systemctl restart agent
check "a task that needs too much memory fails" sh -c 'proffer run --mem 32 -- dd if=/dev/zero of=/dev/null bs=200M count=1 2>&1 | grep "32 MiB"'
check "the first task outlives all of this" kill -0 "$task"
check "its memory limit holds" grep -x 67108864 "$group/memory.max"
check "its cpu share holds" grep -x 10 "$group/cpu.weight"

service batch batch --dir /tmp/batch
proffer slurm link /tmp/bin >/dev/null
check "a job runs" /tmp/bin/sbatch -W -J measured -o /tmp/job.log --wrap 'taskset 3 nproc; dd if=/dev/zero of=/dev/null bs=50M count=1'
check "it cannot leave its core" grep -x 1 /tmp/job.log
check "its peak memory is known" sh -c '/tmp/bin/sacct -n -P --units=M -o MaxRSS | grep "^[5-9][0-9][.M]"'

systemctl stop agent proffer-tasks.scope
check "stopping the scope ends the task" test ! -e "/proc/$task" -a ! -e "$scope"
