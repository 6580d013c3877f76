//! Node states, prologs, epilogs and mail, with real agents.

use super::Site;
use e2e::{
    cluster::{Plan, Security},
    ports::Ports,
    roles::batch::Batch,
};
use harness::hosts;
use std::process::Command;
use tokio::runtime::Runtime;

/// The operator's programs, and `await TEXT COMMAND…`, which waits until the command prints the text.
const SETUP: &str = r#"
cat >script <<'END'
#!/bin/sh
cd "$(dirname "$0")"
echo "$SLURM_SCRIPT_CONTEXT $SLURMD_NODENAME $SLURM_JOB_ID $SLURM_JOB_NAME$SECRET" >>log
[ ! -e "broken-$SLURM_SCRIPT_CONTEXT-$SLURMD_NODENAME" ] || { echo 'no scratch' >&2; exit 4; }
END
cat >mail <<'END'
#!/bin/sh
echo "$1|${2%%,*}|$3|$(grep State)" >>"$0.log"
END
chmod 755 . script mail"#;

const AWAIT: &str = r#"await() { until [[ $("${@:2}" 2>&1) == "$1" ]]; do ((SECONDS < 90)) || { echo "no $*:"; "${@:2}"; exit 1; }; sleep 0.05; done; }"#;

/// Two agents with a prolog and an epilog, and a framework with a mail program.
fn site() -> Site {
    let ports = Ports::claim().unwrap();
    let directory = harness::directory("files").unwrap();
    assert!(Command::new("sh").args(["-ec", SETUP]).current_dir(&directory).status().unwrap().success());
    let place = directory.path().display();
    let mut plan =
        Plan { security: Security::Open, ..Plan::agents(2, &format!("cpus:2;mem:4000;ports:[{}]", ports.range())) };
    for (number, flags) in (1..).zip(&mut plan.agents) {
        flags.push(format!("--hostname={}", hosts::name(number)));
        flags.extend(["prolog", "epilog"].map(|flag| format!("--{flag}={place}/script")));
    }
    let runtime = Runtime::new().unwrap();
    let cluster = runtime.block_on(plan.start()).unwrap();
    let batch =
        runtime.block_on(Batch::start_with_flags(&cluster, &[&format!("--mail-program={place}/mail")])).unwrap();
    assert!(Command::new(cluster.binary()).args(["slurm", "link"]).arg(&batch.links).status().unwrap().success());
    Site { batch, cluster, directory, _runtime: runtime, _ports: ports }
}

fn check(script: &str, wanted: &str) {
    let output = site().output(&format!("{AWAIT}\n{script}"));
    let lines = |text: &str| text.trim().lines().map(|line| line.trim().to_owned()).collect::<Vec<_>>();
    assert_eq!(lines(&output), lines(wanted));
}

#[harness::test]
fn a_failed_prolog_drains_its_node_and_the_job_runs_later() {
    check(
        r#"touch broken-prolog_slurmd-machine-1
        SECRET=leaked sbatch -Q -w machine-1 -J '$(id);x' --mail-type=ALL --mail-user=ann@example.org --wrap 'echo job >>log'
        await drained sinfo -h -n machine-1 -o %T
        sinfo -R -h -o '%N %E' | sed "s|$PWD||"
        await PD squeue -h -o %t
        problems() { proffer status | grep -c 'machine-1 is out of service for jobs'; }
        await 1 problems
        rm broken-*
        scontrol update NodeName=machine-1 State=RESUME
        await '' squeue -h
        await 0 problems
        await 2 grep -c . mail.log
        cat log mail.log"#,
        "machine-1 Prolog error: /script exited with code 4 for job 1: no scratch
        prolog_slurmd machine-1 1 $(id);x
        epilog_slurmd machine-1 1 $(id);x
        prolog_slurmd machine-1 1 $(id);x
        job
        epilog_slurmd machine-1 1 $(id);x
        -s|Slurm Job_id=1 Name=$(id);x Began|ann@example.org|State: RUNNING
        -s|Slurm Job_id=1 Name=$(id);x Ended|ann@example.org|State: COMPLETED",
    );
}

#[harness::test]
fn an_operator_drains_a_node_and_sets_it_down() {
    check(
        "sbatch -Q -x machine-2 --no-requeue --wrap 'sleep 300'
        await 'R' squeue -h -o %t
        scontrol update NodeName=machine-1 State=DRAIN 2>&1
        scontrol update nodename=machine-1 state=drain reason='bad fan'
        sinfo -R -h -o '%N %T %E'
        srun -N1 printenv SLURMD_NODENAME
        scontrol update NodeName=machine-1 State=DOWN Reason=fire
        await NODE_FAIL squeue -h -t all -j 1 -o %T
        sinfo -R -h -o '%N %T %E'",
        "scontrol: error: reason: a node that is out of service needs a reason
        machine-1 draining bad fan
        machine-2
        machine-1 down fire",
    );
}
