//! MPI on two machines that cannot see each other's sandboxes.

use anyhow::Result;
use e2e::{
    cluster::{Plan, Security},
    roles::batch::Batch,
};
use harness::process::machine::{MachinePlan, Network, TEST_HOST};
use std::fs;

const SCRIPT: &str = r#"#!/bin/sh
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
for mpirun in mpirun.mpich mpirun.openmpi /usr/bin/mpirun.mpich "/usr/bin/mpirun.mpich -bootstrap slurm"; do
    timeout -s KILL 60 $mpirun sh -c 'test -d "$PROFFER_SANDBOX" -a -d "$HOME" && hostname' | sort | xargs
done
fails() {
    reason=$1; shift
    said=$(timeout -s KILL 60 "$@" true 2>&1)
    case $?:$said in 0:* | 137:*) echo "no failure: $said" ;; *"$reason"*) echo fails ;; *) echo "$said" ;; esac
}
cp /usr/bin/mpiexec.hydra /usr/bin/hydra_pmi_proxy "$PROFFER_SANDBOX"
fails 'not found' "$PROFFER_SANDBOX/mpiexec.hydra"
fails 'not found' "$PROFFER_SANDBOX/mpiexec.hydra" -bootstrap slurm
fails 'not an agent' mpirun.mpich -hosts 10.0.0.1
fails nowhere mpirun.openmpi --launch-agent 'orted --mca routed nowhere'
# mpiexec stands still for a while, as on a busy machine, when one proxy fails.
cd SHARED && cp /usr/bin/mpiexec.hydra . && rm -f stopped
cat >hydra_pmi_proxy <<'END' && chmod +x hydra_pmi_proxy
#!/bin/sh
[ "$(hostname)" = n2 ] || exec /usr/bin/hydra_pmi_proxy "$@"
cd SHARED && kill -STOP "$(cat pid)" && touch stopped && echo 'no room' >&2 && exit 1
END
resume='{ while [ ! -e stopped ] && kill -0 $$; do sleep 0.1; done; sleep 2; kill -CONT $$; } &'
fails 'no room' sh -c "$resume"' echo $$ >pid; exec SHARED/mpiexec.hydra -bootstrap slurm "$@"' sh
"#;

#[harness::test]
async fn mpirun_starts_ranks_or_fails_with_the_reason() -> Result<()> {
    harness::require!(Program("mpirun.mpich"), Program("mpirun.openmpi"));
    let network = Network::enter()?;
    let files = harness::directory("files")?;
    let mut plan = Plan { security: Security::Insecure, host: TEST_HOST, ..Plan::agents(2, "cpus:2;mem:2048") };
    fs::write(files.path().join("hosts"), "127.0.0.1 localhost\n10.0.0.11 n1\n10.0.0.12 n2\n")?;
    fs::write(files.path().join("job"), SCRIPT.replace("SHARED", &files.path().to_string_lossy()))?;
    for (name, host) in [("n1", 11), ("n2", 12)] {
        let machine = MachinePlan { name, host, has_own_pids: false, setup: "mount --bind hosts /etc/hosts" };
        plan.machines.push(network.boot(machine, files.path()).await?);
    }
    let cluster = plan.start().await?;
    let batch = Batch::start(&cluster).await?;
    let output = files.path().join("output");
    for (program, words) in [(&*batch.links.join("sbatch"), &[][..]), (cluster.binary(), &["job", "submit"])] {
        let mut submit = assert_cmd::Command::new(program);
        submit.env("PROFFER_BATCH", &batch.api.address).env("PROFFER_MASTER", &cluster.address).current_dir(&files);
        submit.args(words).args(["-W", "-N", "2", "-n", "2", "--mem", "1024", "-o"]).arg(&output).arg("job");
        submit.timeout(super::PATIENCE).assert().success();
        // Open MPI warns of a harmless race between its own processes.
        let printed = fs::read_to_string(&output)?;
        let printed: String = printed.split_inclusive('\n').filter(|line| !line.contains("Warning: setpgid")).collect();
        assert_eq!(printed, "n1 n2\n".repeat(4) + &"fails\n".repeat(5), "{words:?}");
    }
    Ok(())
}
