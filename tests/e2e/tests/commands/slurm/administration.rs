//! The commands with which an administrator changes and reads the policy.

use super::reports::check;

#[harness::test]
fn scontrol_changes_partitions_reservations_and_licences() {
    check(
        r#"scontrol create PartitionName=cpu Nodes=machine-[1-2] Default=YES MaxTime=60
        scontrol create partition=accelerated Nodes=machine-[2-3] PriorityTier=2
        scontrol update PartitionName=accelerated State=DOWN Nodes+=machine-1
        sinfo | tr -s ' '
        sinfo -h -o '%D %N'
        sinfo -hN -n machine-1 -o '%N %P'
        sinfo -h -p cpu -t drain -o '%R %D'
        scontrol show partition cpu | grep -o 'MaxTime=[^ ]*'
        scontrol show node machine-3 | grep Partitions
        scontrol update PartitionName=cpu DefaultTime=90 2>&1 | grep -c 'longer than'
        scontrol update PartitionName=none State=UP 2>&1
        scontrol create LicenseName=matlab Total=3
        reserve() { scontrol create reservation StartTime=now Duration=600 Users=$(id -un) "$@" 2>&1; }
        reserve ReservationName=course Nodes=machine-1
        reserve ReservationName=exam Nodes=ALL | grep course | grep -c exam
        sbatch -Q --reservation course -L matlab:2 --wrap 'sleep 300'
        await 'R cpu course matlab:2 machine-1' squeue -h -R course -o '%t %P %v %W %N'
        scontrol show lic -o
        scontrol show res course | grep -o 'State=[A-Z]*'
        scontrol delete PartitionName=cpu 2>&1
        scancel 1
        await '' squeue -h
        scontrol delete ReservationName=course
        scontrol delete PartitionName=accelerated
        scontrol show reservation
        sinfo -h -o %P"#,
        "PARTITION AVAIL TIMELIMIT NODES STATE NODELIST
        cpu* up 1:00:00 2 idle machine-[1-2]
        accelerated down infinite 3 idle machine-[1-3]
        3 machine-[1-3]
        machine-1 cpu*
        machine-1 accelerated
        cpu 0
        MaxTime=01:00:00
        Partitions=accelerated
        1
        scontrol: error: Invalid partition name specified: none
        Reservation created: course
        1
        LicenseName=matlab Total=3 Used=2 Free=1 Reserved=0 Remote=no
        State=ACTIVE
        scontrol: error: partition cpu is in use by job 1; move or cancel its jobs first
        No reservations in the system
        cpu*",
    );
}

#[harness::test]
fn sacctmgr_sets_the_limits_and_shares_that_jobs_get() {
    check(
        r#"me=$(id -un)
        sbatch -Q -W -A anything --wrap true
        sshare -U --format Account%256 --noheader | wc -c
        sacctmgr -iQ add account science Fairshare=3
        sacctmgr -iQ add account lab Parent=science MaxJobs=1
        echo n | sacctmgr add qos low | tail -n 1 | grep -c Discarded
        echo y | sacctmgr add qos high Priority=9 >/dev/null
        sacctmgr -iQ modify account science set QOS+=high
        for user in $me u{1..6}; do sacctmgr -iQ add user $user Account=lab & done; wait
        sacctmgr -nP list user format=user | wc -l
        sacctmgr -nP -s list user $me format=account,maxjobs,qos
        sacctmgr -nP show assoc tree account=science format=account,parent,share
        sacctmgr -P show qos format=name,priority
        sacctmgr -i delete account science 2>&1 | grep lab | grep -c science
        sbatch -Q --wrap 'sleep 300'
        await R squeue -h -j 2 -o %t
        sbatch -Q --wrap 'sleep 300'
        sbatch -Q --qos high --wrap 'sleep 300'
        await AssocMaxJobsLimit squeue -h -j 4 -o %r
        sprio -h -S -Y -o '%i %Y %o %Q'
        sshare -nP -o account,user,rawshares -A science,lab | sed "s/|$me|/|me|/"
        sacctmgr -iQ modify account lab set MaxJobs=2
        await R squeue -h -j 4 -o %t
        squeue -h -j 3 -o %t
        sacctmgr -i delete qos high 2>&1 | grep -o 'in use by job 4'"#,
        "0
        1
        7
        lab|1|high,normal
        science|root|3
        Name|Priority
        normal|0
        high|9
        1
        4 2 lab 9
        3 1 lab 0
        science||3
        lab||1
        lab|me|1
        PD
        in use by job 4",
    );
}

#[harness::test]
fn a_site_is_dumped_and_loaded_and_exporters_find_their_numbers() {
    check(
        r#"me=$(id -un)
        sacctmgr -viQ add user $me Account=root AdminLevel=Admin
        sacctmgr -iQ add qos small set MaxTRESPerUser=cpu=1 Flags=DenyOnLimit
        sacctmgr -iQ modify user $me set QOS+=small
        sacctmgr dump site
        sacctmgr -iQ delete qos small
        sacctmgr -iQ load site.cfg clean
        sacctmgr -nP list user format=account,admin,qos
        sbatch --qos small -c 2 --wrap true 2>&1 | grep -o QOSMaxCpuPerUserLimit
        sbatch -Q -W --wrap true
        sbatch -Q --mem 77 --wrap 'sleep 300'
        await R squeue -h -t R -o %t
        sdiag | grep -E '^Jobs (started|completed|running)' | tr -s ' '
        sdiag --json | grep -c '"schedule_cycle_max": [1-9]'
        squeue --json | grep -A3 '"0": {' | grep -c '"memory": 77'
        scontrol show lic --json | grep licenses
        unmeasured() { sinfo -hN -o %O | grep -vc '^[0-9]*[.][0-9][0-9]$'; }
        await 0 unmeasured"#,
        r#"root|Administrator|normal,small
        QOSMaxCpuPerUserLimit
        Jobs started: 2
        Jobs completed: 1
        Jobs running: 1
        1
        1
        "licenses": [],"#,
    );
}

#[harness::test]
fn an_imported_configuration_can_be_applied() {
    check(
        "echo 'SlurmctldPort=6817
        PartitionName=short Nodes=machine-2 Default=YES DefaultTime=5' >slurm.conf
        proffer slurm import slurm.conf 2>&1 >policy.toml
        proffer job policy apply policy.toml >/dev/null
        srun sh -c 'squeue -h -o \"%P %l %N\"'",
        "left out: slurm.conf:1: SlurmctldPort: the policy has no such setting
        short 5:00 machine-2",
    );
}
