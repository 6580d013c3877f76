//! Changes of running jobs, from the commands down to their processes.

use super::Site;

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
