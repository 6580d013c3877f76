# Imitated GPUs: the files of NVIDIA's driver, with the numbers of harmless devices. The fourth has no device file.
mkdir -p /tmp/driver/gpus
for n in 0 1 2 3; do
    mkdir "/tmp/driver/gpus/0000:0$n:00.0"
    printf 'GPU UUID: \t GPU-%sx\nDevice Minor: \t %s\n' $n $n >"/tmp/driver/gpus/0000:0$n:00.0/information"
done
mount -t tmpfs none /proc/driver
cp -r /tmp/driver /proc/driver/nvidia
mknod -m 666 /dev/nvidia0 c 1 5
mknod -m 666 /dev/nvidia1 c 1 7
mknod -m 666 /dev/nvidia2 c 1 8
cat >/tmp/look <<'END'
echo "opens [$(for n in 0 1 2; do (true </dev/nvidia$n) 2>/dev/null && printf $n; done)] cuda [$CUDA_VISIBLE_DEVICES] slurm [${SLURM_JOB_GPUS:-}]"
END

service master master --dir /tmp/master
# Without --resources, because systemd 252 spoils a semicolon in a transient unit when it reloads.
service agent agent --dir /tmp/agent --hostname localhost --isolation cgroups
check "status names the missing device file" prints /dev/nvidia3 proffer status

service holder run --name holder --cpus 0.1 --mem 64 --gpus 1 -- sh -c 'while :; do sh /tmp/look >/tmp/new; mv /tmp/new /tmp/held; sleep 1; done'
check "a task opens only its GPU" grep -F 'opens [0] cuda [0]' /tmp/held
once "a task without GPUs opens none" prints 'opens \[\] cuda \[\]' proffer run --cpus 0.1 --mem 32 -- sh /tmp/look

systemctl daemon-reload
systemctl restart agent
service batch batch --dir /tmp/batch
proffer slurm link /tmp/bin >/dev/null
check "a job runs" timeout 150 /tmp/bin/sbatch -W --mem 64 --gpus 2 -o /tmp/job.log --wrap 'sh /tmp/look'
once "it opens the other two, and counts them from 0" grep -F 'opens [12] cuda [0,1] slurm [1,2]' /tmp/job.log
rm /tmp/held
check "the first task looks again" test -s /tmp/held
once "its restriction outlasts a restart of the agent" grep -F 'opens [0] cuda [0]' /tmp/held

check "the next job runs" timeout 150 /tmp/bin/sbatch -W --mem 64 -o /tmp/job.log --wrap 'sh /tmp/look'
once "it does not inherit the GPUs of the last one" grep -F 'opens [] cuda []' /tmp/job.log
