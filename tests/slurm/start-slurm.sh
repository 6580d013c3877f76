#!/usr/bin/env bash
# Runs a Slurm without accounting until it gets SIGTERM: start-slurm.sh DIRECTORY NODES [FILE]
#
# Its configuration is DIRECTORY/slurm.conf. The nodes n1, n2 and so on have 8 CPUs and 16000 MiB each, in the partition
# "main". The last one also has two imitated GPUs. FILE has further settings, and partitions that replace "main".
set -euo pipefail
mkdir -p "$1/state"
cd "$1"
nodes=$2
export SLURM_CONF=$PWD/slurm.conf
cat >slurm.conf <<END
ClusterName=real
SlurmctldHost=$(hostname -s)(127.0.0.1)
SlurmUser=root
AuthType=auth/none
CredType=cred/none
ProctrackType=proctrack/pgid
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
SlurmdParameters=config_overrides
GresTypes=gpu
StateSaveLocation=$PWD/state
SlurmdSpoolDir=$PWD/%n
SlurmctldPidFile=$PWD/slurmctld.pid
SlurmdPidFile=$PWD/%n.pid
NodeName=DEFAULT CPUs=8 RealMemory=16000
END
for node in $(seq "$nodes"); do
    gpus=$([ "$node" != "$nodes" ] || echo Gres=gpu:a100:2)
    echo "NodeName=n$node NodeHostname=$(hostname -s) NodeAddr=127.0.0.$node Port=$((17000 + node)) $gpus" >>slurm.conf
    mkdir "n$node"
done
if [ $# = 3 ]; then cat "$3"; else echo "PartitionName=main Nodes=ALL Default=YES"; fi >>slurm.conf
# Later versions would ask systemd for a cgroup.
[[ $(slurmd -V) = *" 22."* ]] || echo CgroupPlugin=disabled >cgroup.conf
touch gpu0 gpu1
echo "NodeName=n$nodes Name=gpu Type=a100 File=$PWD/gpu[0-1]" >gres.conf

trap 'kill $(jobs -p); wait' TERM
slurmctld -D &
for node in $(seq "$nodes"); do slurmd -D -N "n$node" & done
wait
