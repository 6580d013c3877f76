//! Changes of running jobs, from the commands down to their processes.

use super::Site;
use e2e::{cluster::Security, faults::clock::Clock};

/// `reach JOB STATE` waits for a state, and `await FILE` for a file with some text.
const WAITS: &str = r#"set -e
reach() { until [ "$(squeue -h -t all -j "$1" -o %T)" = "$2" ]; do sleep 0.1; done; }
await() { until [ -s "$1" ]; do sleep 0.1; done; }
"#;

/// Counts to 5 in its first attempt and waits there. It saves the count at the signal, and counts on from it to 9.
const COUNTER: &str = r#"#!/bin/bash
count=$(cat "$1.checkpoint" 2>/dev/null || echo 0)
trap 'echo $count >"$1.checkpoint"; exit 0' "$1"
while [ $count -lt 9 ]; do
  count=$((count + 1))
  printf %s $count >>"$1.counted"
  if [ $count = 5 ]; then echo yes >"$1.waits"; while true; do sleep 0.1; done; fi
done
"#;

const POLICY: &str = r#"
[qos.urgent]
preempts = ["warned", "plain"]
[qos.warned]
preemption = { signal = "USR1", grace_time = "5m" }
[qos.plain]
preemption = { grace_time = "5m" }
"#;

#[harness::test]
fn preempted_jobs_checkpoint_continue_and_finish() {
    let site = Site::start();
    std::fs::write(site.directory.path().join("counter.sh"), COUNTER).unwrap();
    std::fs::write(site.directory.path().join("policy.toml"), POLICY).unwrap();
    let line = r#"proffer job policy apply policy.toml >/dev/null
        sbatch -Q -w machine-1 -c 3 --qos warned counter.sh USR1
        sbatch -Q -w machine-1 -c 3 --qos plain --open-mode append counter.sh TERM
        proffer job submit --nodelist machine-1 --cpus 2 --qos warned --chdir "$PWD" -- bash counter.sh SIGUSR1 >/dev/null
        await USR1.waits; await TERM.waits; await SIGUSR1.waits
        srun -Q -w machine-1 -c 8 --qos urgent cat USR1.checkpoint TERM.checkpoint SIGUSR1.checkpoint
        for job in 1 2 3; do reach $job COMPLETED; done
        paste *.counted; grep -c 'DUE TO PREEMPTION' slurm-2.out"#;
    assert_eq!(site.output(&format!("{WAITS}{line}")), "5\n5\n5\n123456789\t123456789\t123456789\n1\n");
}

/// Counts the signals that arrive during its checkpoint. A second attempt does nothing.
const SLOW_CHECKPOINT: &str = r#"#!/bin/bash
[ -e "$1.waits" ] && exit
trap 'signals=$((signals + 1))' USR1 TERM
echo yes >"$1.waits"
until [ -n "$signals" ]; do sleep 0.1; done
for _ in {1..10}; do sleep 0.1; done
echo "$1 $signals" >"$1.checkpoint"
"#;

#[harness::test]
fn every_way_to_start_a_program_gives_it_one_signal_and_the_grace_time() {
    let site = Site::start();
    std::fs::write(site.directory.path().join("save.sh"), SLOW_CHECKPOINT).unwrap();
    std::fs::write(site.directory.path().join("policy.toml"), POLICY).unwrap();
    let line = r#"proffer job policy apply policy.toml >/dev/null
        for qos in plain warned; do
            sbatch -Q -w machine-1 --qos $qos --wrap "exec bash save.sh $qos-exec"
            sbatch -Q -w machine-1 --qos $qos --wrap "bash save.sh $qos-script; true"
            sbatch -Q -w machine-1 --qos $qos --wrap "srun bash save.sh $qos-srun; true"
            proffer job submit --nodelist machine-1 --qos $qos --chdir "$PWD" -- sh -c "bash save.sh $qos-shell; true" >/dev/null
        done
        for name in {plain,warned}-{exec,script,shell,srun}; do await $name.waits; done
        srun -Q -w machine-1 -c 8 --qos urgent sh -c 'cat *.checkpoint'"#;
    let mut expected = String::new();
    for qos in ["plain", "warned"] {
        for way in ["exec", "script", "shell", "srun"] {
            expected += &format!("{qos}-{way} 1\n");
        }
    }
    assert_eq!(site.output(&format!("{WAITS}{line}")), expected);
}

#[harness::test]
fn running_jobs_are_suspended_and_get_more_time() {
    let site = Site::start();
    // The third job has the same first limit and starts last, so its retry shows that the others have outlived theirs.
    let line = r#"state() { until grep -q "^State:.[$2]" "/proc/$(cat "$1")/status"; do sleep 0.1; done; }
        run='echo $$ >$0.pid; trap "echo early >>$0.warned" USR1; until [ -e go ]; do sleep 0.1; done'
        printf '#!/bin/bash\nexec bash -c %q slurm\n' "$run" >job.sh
        sbatch -Q -t 10s --signal B:USR1@1 job.sh
        proffer job submit --time 10s --chdir "$PWD" -- bash -c "$run" plain >/dev/null
        await slurm.pid; await plain.pid
        scontrol update JobId=1,2 TimeLimit=10; scontrol update JobId=2 TimeLimit+=5
        sbatch -Q -t 10s --retry-time 6x --retry-delay 1s --wrap '[ -n "$SLURM_RESTART_COUNT" ] || sleep 100'
        scontrol suspend 1,2; state slurm.pid T; state plain.pid T
        squeue -h -t S -S i -o '%i %t %l'
        scontrol resume 1,2; state slurm.pid RS; state plain.pid RS
        reach 3 COMPLETED; squeue -h -t all -S i -o '%i %T %l'
        touch go; reach 1 COMPLETED; reach 2 COMPLETED; [ ! -e slurm.warned ]"#;
    let wanted = "1 S 10:00\n2 S 15:00\n1 RUNNING 10:00\n2 RUNNING 15:00\n3 COMPLETED 1:00\n";
    assert_eq!(site.output(&format!("{WAITS}{line}")), wanted);
}

#[harness::test]
fn the_nodes_of_a_test_have_names_and_see_only_their_own_work_directories() {
    e2e::require!(Root, Mounts);
    let site = super::Site::start();
    let list = format!("cd {} && echo $SLURMD_NODENAME agent?/journal", site.cluster.directory.path().display());
    let expected = "machine-1 agent0/journal\nmachine-2 agent1/journal\nmachine-3 agent2/journal\n";
    site.run(&format!("srun -N 3 sh -c '{list}' | sort")).stdout(expected);
}

#[harness::test]
fn jobs_that_ended_long_ago_end_a_wait_and_are_not_requeued_with_their_array() {
    e2e::require!(Program("faketime"));
    let clock = Clock::new().unwrap();
    let site = Site::with_environment(Security::Open, [&[]; 3], &clock.environment().unwrap());
    let early = r#"sbatch -Q --wait --wrap true; squeue -h -j 1
        sbatch -Q -a 1-2%1 --wrap 'echo $SLURM_ARRAY_TASK_ID >>runs; [ $SLURM_ARRAY_TASK_ID$SLURM_RESTART_COUNT != 2 ] || { echo yes >waits; sleep 300; }'
        await waits
        sbatch -Q --hold -a 1-2 --wrap true; scontrol release 5_1; reach 5_1 COMPLETED"#;
    site.output(&format!("{WAITS}{early}"));
    clock.set("+10m").unwrap();
    let late = "squeue -h -j 1 2>&1 || squeue -h -t all -j 1 -o %t
        scontrol requeue 2; reach 2_2 COMPLETED; xargs <runs; ! scontrol requeue 5 2>&1";
    assert_eq!(
        site.output(&format!("{WAITS}{late}")),
        "slurm_load_jobs error: Invalid job id specified\nCD\n1 2 2\nJob is pending execution for job 5\n"
    );
}

#[harness::test]
fn srun_fails_if_it_is_ended_early_although_its_task_exits_with_0() {
    let line = r#"printf '#!/bin/sh\ntrap "exit 0" TERM; echo yes >$1; sleep 300 & wait\n' >saves; chmod +x saves
        srun -Q ./saves cancelled 2>errors & await cancelled; scancel 1
        wait $! || grep -c 'Job allocation 1 has been revoked' errors
        srun -Q -t 2s ./saves late 2>errors || grep -c 'Job allocation 2 has been revoked' errors
        salloc -Q srun -t 2s ./saves late 2>errors || grep -c 'its time limit was reached' errors"#;
    assert_eq!(Site::start().output(&format!("{WAITS}{line}")), "1\n1\n1\n");
}

#[harness::test]
fn a_script_finds_what_it_has_just_printed_in_its_output_file() {
    let reads =
        "for n in $(seq 200); do echo $n; mapfile -t all <slurm-$SLURM_JOB_ID.out; [ ${#all[@]} = $n ] || exit 1; done";
    let site = Site::start();
    std::fs::write(site.directory.path().join("job.sh"), format!("#!/bin/bash\n{reads}\n")).unwrap();
    // A job with two agents starts its supervisor first.
    site.output("sbatch -Q --wait job.sh && sbatch -Q --wait -N 2 job.sh");
}

#[harness::test]
fn root_cancels_the_jobs_of_all_users_by_a_filter() {
    e2e::require!(Root);
    let line = r#"set -e
        token=$(proffer user add ann --unix-user nobody --may jobs --quiet)
        PROFFER_TOKEN=$token sbatch -Q --hold -J course --wrap true
        sbatch -Q --hold -J course --wrap true
        PROFFER_TOKEN=$token scancel -n course; squeue -h -o %i
        PROFFER_TOKEN=$token sbatch -Q --hold -J course --wrap true
        scancel -n course; squeue -h -o %i"#;
    assert_eq!(Site::secured().output(line), "2\n");
}
