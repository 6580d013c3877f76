# Functions for the lines of commands.txt and failures.txt.

# await TEXT COMMAND…: waits until the command prints the text.
await() {
    until [[ $("${@:2}" 2>&1) == "$1" ]]; do
        ((SECONDS < 120)) || exit 124
        sleep 0.2
    done
}

# reaches JOB STATE: waits until the job has this state and, if one follows it, this reason.
reaches() {
    await "${*:2}" squeue -h -t all -j "$1" -o "%T${3:+ %r}"
}

# columns NAMES COMMAND…: prints the heading and the values of each column of --Format as NAME=VALUE.
columns() {
    local name format=
    for name in $1; do format+="$name:<$name>,"; done
    "${@:2}" --Format "${format%,}" | sed -E 's/([^<]*)<([^>]*)>/\2=\1\n/g'
}

# period FROM TO OPTION…: runs sacct for a period. These times and the printed ones are seconds since step 2.0 started.
period() {
    local zero line
    zero=$(date +%s -d "$(sacct -nP -j 2.0 -o Start | tail -n 1)")
    sacct -nP -S "$(date +%FT%T -d @$((zero + $1)))" -E "$(date +%FT%T -d @$((zero + $2)))" "${@:3}" | while read -r line; do
        while [[ $line =~ [0-9-]{10}T[0-9:]{8} ]]; do
            line=${line//$BASH_REMATCH/$(($(date +%s -d "$BASH_REMATCH") - zero))}
        done
        echo "$line"
    done
}

# Selects Slurm's variables from the output of env.
variables() {
    grep -E '^(SLURM|CUDA_VISIBLE)' | sort
}

# All columns in the manuals of Slurm 22.05.
JOB_COLUMNS='Account AccrueTime admin_comment AllocNodes AllocSID ArrayJobID ArrayTaskID AssocID BatchFlag BatchHost
    BoardsPerNode BurstBuffer BurstBufferState Cluster ClusterFeature Command Comment Contiguous Container Cores CoreSpec
    cpus-per-task cpus-per-tres Deadline DelayBoot Dependency DerivedEC EligibleTime EndTime exit_code Feature GroupID
    GroupName HetJobID HetJobIDSet HetJobOffset JobArrayID JobID LastSchedEval Licenses MaxCPUs MaxNodes MCSLabel
    mem-per-tres MinCpus MinMemory MinTime MinTmpDisk Name Network Nice NodeList NTPerBoard NTPerCore NTPerNode
    NTPerSocket NumCPUs NumNodes NumTasks Origin OriginRaw OverSubscribe Partition PendingTime PreemptTime Prefer Priority
    PriorityLong Profile QOS Reason ReasonList Reboot ReqNodes ReqSwitch Requeue Reservation ResizeTime RestartCnt
    SchedNodes SCT SelectJobInfo SiblingsActive SiblingsActiveRaw SiblingsViable SiblingsViableRaw Sockets SPerBoard
    StartTime State StateCompact STDERR STDIN STDOUT SubmitTime system_comment Threads TimeLeft TimeLimit TimeUsed
    tres-alloc tres-bind tres-freq tres-per-job tres-per-node tres-per-socket tres-per-task UserID UserName WCKey WorkDir'
STEP_COLUMNS='ArrayJobID ArrayTaskID Cluster Container CPUFreq cpus-per-tres JobID mem-per-tres Network Nodes NumCPUs
    NumTasks Partition ResvPorts StartTime StepID StepName StepState TimeLimit TimeUsed tres-bind tres-freq tres-per-job
    tres-per-node tres-per-socket tres-per-step tres-per-task UserID UserName'
NODE_COLUMNS='AllocMem AllocNodes Available Cluster Comment Cores CPUs CPUsLoad CPUsState DefaultTime Disk Extra Features
    features_act FreeMem Gres GresUsed Groups MaxCPUsPerNode Memory NodeAddr NodeAI NodeAIOT NodeHost NodeList Nodes
    OverSubscribe Partition PartitionName Port PreemptMode PriorityJobFactor PriorityTier Reason Root Size
    SocketCoreThread Sockets StateCompact StateLong StateComplete Threads Time TimeStamp User UserLong Version Weight'
