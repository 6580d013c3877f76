//! The commands that list and control jobs.

use super::Site;

/// Runs a script after defining `await TEXT COMMAND…`, which waits until the command prints the text.
pub(super) fn check(script: &str, wanted: &str) {
    let prelude = r#"await() { until [[ $("${@:2}" 2>&1) == "$1" ]]; do ((SECONDS < 90)) || { echo "no $*"; exit 1; }; sleep 0.05; done; }"#;
    let output = Site::start().output(&format!("{prelude}\n{script}"));
    let lines = |text: &str| text.trim().lines().map(|line| line.trim().to_owned()).collect::<Vec<_>>();
    assert_eq!(lines(&output), lines(wanted));
}

#[harness::test]
fn the_pending_rest_of_an_array_is_one_line() {
    check(
        "sbatch -Q -J many -p short -w machine-1 -a 0-5%1 --wrap 'sleep 300'
        await R squeue -h -j 1_0 -o %t
        squeue -o '%i %A %P %t %R'
        scancel '1_[2,4]'
        squeue --me -o %i -h -r -S i | xargs
        squeue -h -p main
        sacct -o JobID,JobIDRaw,State,NodeList --parsable2 -j 1 -j 1_0 | sed 's/ by [0-9]*//'
        scancel --state PENDING --name many
        squeue --noheader --format='%i %t' --job 1,99
        scancel 2
        await '' squeue -h",
        "JOBID JOBID PARTITION ST NODELIST(REASON)
        1_[1-5%1] 1 short PD (JobArrayTaskLimit)
        1_0 2 short R machine-1
        1_0 1_1 1_3 1_5
        JobID|JobIDRaw|State|NodeList
        1_0|2|RUNNING|machine-1
        1_0.batch|2.batch|RUNNING|machine-1
        1_2|4|CANCELLED|None assigned
        1_4|6|CANCELLED|None assigned
        1_[1,3,5%1]|1|PENDING|None assigned
        1_0 R",
    );
}

#[harness::test]
fn ended_jobs_are_reported_as_workflow_engines_expect() {
    check(
        "sbatch -Q -W -J flow --mem 2G --comment rule --wrap 'exit 3'
        proffer job submit -W -- true >/dev/null
        squeue -h
        squeue '--format=%i|%T' --states=all --noheader --name flow
        squeue -O JobArrayID,StateCompact,Reason -t all | tr -s ' '
        sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime 2020-01-01T04:00 --endtime now --name flow
        sacct -j 1 -Pn --units M -o jobname,comment,reqmem,exit
        sacct -j 1.0 --format=Reason --noheader
        sacct -nb -S now-1hour -E now -s CD
        sacct -n -S 2020-01-01 -E 2020-01-02
        seff 1 | grep State
        squeue --json -j 1 | grep -w exit_code | tr -d ,
        sacct --json -X -j 1 | grep return_code | tail -n 1 | tr -d ,",
        r#"1|FAILED
        JOBID ST REASON
        2 CD None
        1 F NonZeroExitCode
        1|FAILED
        flow|rule|2048M|3:0
        batch|||3:0
        NonZeroExitCode
        2             COMPLETED      0:0
        State: FAILED (exit code 3)
        "exit_code": 768
        "return_code": 3"#,
    );
}

#[harness::test]
fn scontrol_explains_and_changes_waiting_jobs() {
    check(
        "sbatch -Q -H --wrap 'sleep 300'
        sbatch -Q -d afterok:1 --wrap true
        sbatch -Q -b now+1hour --wrap true
        sbatch -Q -c 9999 --wrap true
        scontrol update JobId=3 Nice=5
        squeue -h -o '%i %r %E %y'
        scontrol -o show job 4 | grep -c 'SystemComment=.*9999.*will never start'
        scontrol write batch_script 1 - | tail -1
        scontrol release 1
        await 1.batch sstat -Pn -o jobid -j 1
        scontrol requeuehold 1
        await 'JobHeldUser 1' squeue -h -j 1 -O 'Reason: ,RestartCnt:'",
        "2 Dependency afterok:1(unfulfilled) 0
        4 PartitionConfig (null) 0
        3 BeginTime (null) 5
        1 JobHeldUser (null) 0
        1
        sleep 300",
    );
}

#[harness::test]
fn scontrol_updates_the_settings_of_jobs() {
    check(
        "sbatch -Q -b now+1hour -a 1-3%1 --wrap 'sleep 300'
        sbatch -Q -H --wrap true
        scontrol update job 1 name=first TimeLimit=1:30 Comment=why Dependency=afterok:5 StartTime=now
        squeue -h -j 1 -o '%j %l %k %E'
        scontrol update JobId=5 Dependency=afterany:1 2>&1
        scontrol update JobId=1 ArrayTaskThrottle=2 Dependency=
        await 2 eval 'squeue -h -t R | wc -l'
        scontrol update JobId=1 NumTasks=2 2>&1 | cut -d' ' -f1-6",
        "first 2:00 why afterok:5(unfulfilled)
        dependency: Circular job dependency for job 5
        Job is no longer pending execution",
    );
}

#[harness::test]
fn steps_are_listed_while_they_run_and_after_their_job() {
    check(
        r#"mkfifo go
        sbatch -Q -W -w 'machine-[1-2]' --wrap 'srun dd if=/dev/zero of=/dev/null bs=32M count=1
            srun -n1 -r1 -J second sh -c "exit 3"; srun -n1 sh -c "kill \$\$"; srun -n1 cat go' &
        await '1.3 cat 1 1.batch batch 1' eval 'squeue -s -h -o "%i %j %A" | xargs'
        echo >go; wait
        sacct -Pn -j 1 -o jobid,jobname,state,exitcode,ntasks,alloccpus,nodelist
        sacct -Pn -j 1.0 --units=M -o maxrss | grep -c '^3[2-9]'"#,
        "1|wrap|COMPLETED|0:0||2|machine-[1-2]
        1.batch|batch|COMPLETED|0:0|1|1|machine-1
        1.0|dd|COMPLETED|0:0|2|2|machine-[1-2]
        1.1|second|FAILED|3:0|1|1|machine-2
        1.2|sh|CANCELLED|0:15|1|1|machine-1
        1.3|cat|COMPLETED|0:0|1|1|machine-1
        1",
    );
}

#[harness::test]
fn sacct_truncates_jobs_and_steps_to_the_period() {
    check(
        r#"sbatch -Q -W --wrap 'srun true; sleep 2; srun sleep 4'
        await 3 eval 'sacct -nP -j 1 -o JobID | grep -c "[.]"'
        start=$(date +%s -d "$(sacct -nP -j 1.1 -o Start | tail -n 1)")
        from=$(date +%FT%T -d @$((start + 1)))
        to=$(date +%FT%T -d @$((start + 3)))
        sacct -nP -T -S $from -E $to -o JobID,State,Start,End,Elapsed,CPUTimeRAW | sed "s/$from/FROM/; s/$to/TO/""#,
        "1|COMPLETED|FROM|TO|00:00:02|2
        1.batch|COMPLETED|FROM|TO|00:00:02|2
        1.1|COMPLETED|FROM|TO|00:00:02|2",
    );
}

#[harness::test]
fn unknown_jobs_are_reported_in_slurms_words() {
    check(
        "srun --jobid 999 true 2>&1 || sstat -n -j 999 2>&1 && sprio -j 999",
        "srun: error: Unable to confirm allocation for job 999: Invalid job id specified
        sstat: error: couldn't get steps for job 999
        Unable to find jobs matching user/id(s) specified",
    );
}

#[harness::test]
fn signals_reach_the_script_or_one_step() {
    check(
        r#"sbatch -Q -n2 --wrap 'trap "echo caught >seen" USR1; srun sleep 300 & while :; do sleep 0.1; done'
        await '1.0|2' sstat -Pn -o jobid,ntasks -j 1
        scancel -b --signal USR1 1
        await caught cat seen
        sstat -aPn -o jobid 1
        scancel 1.0
        await 1.batch sstat -aPn -o jobid 1
        squeue -h -o %T
        scancel -Q 1 --clusters=all
        sacct -XPn -o state -j 1 | sed "s/ $UID$/ me/""#,
        "1.batch
        1.0
        RUNNING
        CANCELLED by me",
    );
}

#[harness::test]
fn sinfo_groups_agents_that_look_the_same() {
    check(
        "sbatch -Q -c2 -w machine-1 --wrap 'sleep 300'
        await 2/22/0/24 sinfo -h -o %C
        sinfo
        sinfo -o %P
        sinfo -Nh -t idle -o '%N %m %G'
        scontrol show node machine-1 | grep -o 'State=[A-Z]*'
        scontrol show config | grep MinJobAge
        SLURM_JOB_NODELIST='n[1-2],x07' scontrol show hostnames | xargs",
        "PARTITION AVAIL  TIMELIMIT  NODES  STATE NODELIST
        main*        up   infinite      1    mix machine-1
        main*        up   infinite      2   idle machine-[2-3]
        PARTITION
        main*
        machine-2 16000 (null)
        machine-3 16000 gpu:2
        State=MIXED
        MinJobAge               = 300 sec
        n1 n2 x07",
    );
}

#[harness::test]
fn jobs_show_their_default_memory_their_options_and_their_worst_step() {
    check(
        r#"sbatch -Q -W -c 2 -o out --wrap 'echo $SLURM_MEM_PER_CPU; srun sh -c "kill \$\$"; srun sh -c "exit 3"; true'
        head -n 1 out
        sacct -XPn -j 1 -o exitcode,derivedexitcode,reqmem
        scontrol -d show job 1 | grep -oE '(DerivedExitCode|MinMemory[A-Za-z]*|CPU_IDs| Mem)=[^ ]*' | xargs
        sbatch -Q -H -N 1-2 --ntasks-per-node 3 -C '(!a|b)&!c' --gpus-per-task a100:1 --wrap true
        squeue -h -t all -S i -O 'MinMemory: ,MinCpus: ,MaxNodes: ,DerivedEC: ,Feature: ,tres-per-task:'
        scontrol show partition | grep -o 'DefMem[^ ]*'"#,
        "2000
        0:0|3:0|4000M
        DerivedExitCode=3:0 CPU_IDs=0-1 Mem=4000 MinMemoryCPU=2000M
        2000M 2 1 768 (null) N/A
        2000M 3 2 0 (!a|b)&!c gres:gpu:a100:1
        DefMemPerCPU=2000",
    );
}

#[harness::test]
fn a_terminal_is_told_why_a_job_does_not_start() {
    harness::require!(Program("python3"));
    check(
        r#"terminal() { python3 -c 'import pty, sys; pty.spawn(sys.argv[2:])' "$@" >"$1" & }
        terminal first sbatch --wait --hold --wrap true
        await 1 squeue -h -o %i
        terminal second srun --dependency afterany:1 true
        terminal third proffer job wait 1
        await 3 eval 'cat first second third | grep -c pending'
        scontrol release 1; wait
        grep -ho -m 1 '.* is pending ([A-Za-z]*): [a-z ]*' first second third"#,
        "sbatch: job 1 is pending (JobHeldUser): it is held
        srun: job 2 is pending (Dependency): waiting until job
        proffer: job 1 is pending (JobHeldUser): it is held",
    );
}

#[harness::test]
fn a_cancelled_job_of_several_agents_has_ended_by_the_signal() {
    check(
        "salloc -Q -N 2 --no-shell
        srun --jobid 1 true
        scancel 1
        await CA squeue -h -t all -o %t
        scontrol show job 1 | grep -o 'ExitCode=.*'",
        "ExitCode=0:15",
    );
}

#[harness::test]
fn mistakes_have_slurms_exit_codes_and_change_nothing() {
    check(
        r#"sbatch -Q -H --wrap true
        try() { error=$("$@" 2>&1 >/dev/null); echo "$? ${error%%;*}"; }
        try squeue -h -j 999999
        try scancel 999999
        try scancel
        try scancel --me ''
        try scancel --name ''
        try scontrol update JobId=1 Priority=5 Switches=10
        try scontrol reboot 1
        try sacct -o nonsense
        try seff 9
        squeue -h -o %r"#,
        r#"1 slurm_load_jobs error: Invalid job id specified
        0
        1 scancel: error: No job identification provided
        1 scancel: error: No job identification provided
        0
        1 scontrol: error: Update of Switches is not supported
        1 invalid keyword: reboot
        1 sacct: error: Invalid field requested: "nonsense"
        2 Job not found.
        JobHeldUser"#,
    );
}

#[harness::test]
fn the_framework_starts_without_ca_certificates() {
    check(
        r#"mkdir none
        SSL_CERT_DIR=none SSL_CERT_FILE=/dev/null proffer batch --listen 127.0.0.1:0 --framework-name bare >log 2>&1 &
        trap "kill $!" EXIT
        await found find proffer-batch/framework-id -printf found"#,
        "",
    );
}

#[harness::test]
fn users_of_the_frameworks_machine_cannot_act_for_others() {
    e2e::require!(Root);
    check(
        r#"SECRET=private sbatch -Q --wrap 'sleep 300'
        await R squeue -h -o %t
        chmod 755 .
        other() { setpriv --reuid=nobody --regid=65534 --clear-groups bash -c 'exec -a "$0" /dev/fd/3 "$@"' "$@" 3<"$(type -P proffer)" 2>&1; }
        other scancel 1
        other scancel -s USR1 1
        other srun --jobid 1 true
        other proffer job submit --run-as root -- true
        other sbatch --uid root --wrap true
        other proffer job show 1 --json | grep -c private
        other sbatch -Q -H --wrap true
        other scancel 2
        sacct -XPn -o user,state"#,
        "scancel: error: Access/permission denied: job 1 belongs to root
        scancel: error: Access/permission denied: job 1 belongs to another user
        srun: error: Access/permission denied: job 1 belongs to another user
        proffer: Access/permission denied: nobody cannot run a job as root
        sbatch: error: Batch job submission failed: Access/permission denied: nobody cannot run a job as root
        0
        root|RUNNING
        nobody|CANCELLED by 65534",
    );
}

#[harness::test]
fn a_waiting_gang_shows_the_start_that_the_master_plans() {
    check(
        r#"sbatch -Q -w machine-1 -c 8 -t 60 --wrap 'sleep 300'
        await R squeue -h -j 1 -o %t
        sbatch -Q -n 20 -t 5 --wrap true
        said() { proffer why 2 | grep -o "$1"; }
        await 'in 60 minutes at the latest' said 'in [0-9]* minutes at the latest'
        said 'there is room for [0-9]* of its [0-9]* tasks'
        squeue -h --start -j 2 -o %S | grep -c '^2'
        scancel 1
        await '' squeue -h"#,
        "there is room for 16 of its 20 tasks
        1",
    );
}
