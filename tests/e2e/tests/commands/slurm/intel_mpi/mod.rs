//! Intel MPI on two machines that have Docker's bridge, and cannot see each other's sandboxes.

use anyhow::{Context, Result};
use e2e::{
    cluster::{Plan, Security},
    external::python,
    roles::batch::Batch,
};
use harness::process::machine::{MachinePlan, Network, TEST_HOST};
use std::{fs, path::Path};

/// The bridge has the same address on both machines, and libfabric prefers it because it is newer than `eth0`.
const ADD_BRIDGE: &str = "ip link add docker0 type bridge \
    && ip link add veth1 master docker0 type veth peer name veth2 && ip address add 172.17.0.1/16 dev docker0 \
    && ip link set veth1 up && ip link set veth2 up && ip link set docker0 up";

/// Uses the command `submit` to run shell lines as a job with one task on each machine. Returns their output.
async fn run(submit: &str, lines: &str) -> Result<String> {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let python = python::interpreter(&package.join("tests/commands/slurm/intel_mpi/requirements.txt"))?;
    let root = python.ancestors().nth(2).context("no environment")?;
    harness::require!(Program("gcc"), Download(&root.join("bin/mpirun")));
    let network = Network::enter()?;
    let files = harness::directory("files")?;
    fs::write(files.path().join("hosts"), "127.0.0.1 localhost\n10.0.0.11 n1\n10.0.0.12 n2\n")?;
    fs::copy(package.join("../../examples/mpi/sum.c"), files.path().join("sum.c"))?;
    let mut plan = Plan { security: Security::Insecure, host: TEST_HOST, ..Plan::agents(2, "cpus:2;mem:4096") };
    for (name, host) in [("n1", 11), ("n2", 12)] {
        let machine = MachinePlan { name, host, has_own_pids: false, setup: "mount --bind hosts /etc/hosts" };
        let machine = network.boot(machine, files.path()).await?;
        assert!(machine.command(files.path()).args(["sh", "-c", ADD_BRIDGE]).status()?.success());
        plan.machines.push(machine);
    }
    let cluster = plan.start().await?;
    let batch = Batch::start(&cluster).await?;
    let prelude = "#!/bin/sh\nexport PATH=$I_MPI_ROOT/bin:$PATH LD_LIBRARY_PATH=$I_MPI_ROOT/lib";
    fs::write(files.path().join("job"), format!("{prelude}\n{lines}"))?;
    let mut shell = assert_cmd::Command::new("/bin/sh");
    let programs = cluster.binary().parent().context("no directory")?;
    shell.env("PATH", format!("{}:{}:/usr/bin:/bin", batch.links.display(), programs.display()));
    shell.env("PROFFER_BATCH", &batch.api.address).env("PROFFER_MASTER", &cluster.address).env("I_MPI_ROOT", root);
    shell.args(["-c", &format!(r#"{submit} -W -N 2 -n 2 --mem 2048 -D "$PWD" -o output job"#)]);
    shell.current_dir(&files).timeout(super::PATIENCE).assert().success();
    Ok(fs::read_to_string(files.path().join("output"))?)
}

#[harness::test]
async fn ranks_reach_each_other_beside_dockers_bridge() -> Result<()> {
    let lines = "mpigcc -o sum sum.c
        for launcher in srun mpirun; do timeout -s KILL 60 $launcher ./sum | sort | xargs; done";
    assert_eq!(run("sbatch", lines).await?, "n1:3 n2:3\n".repeat(2));
    Ok(())
}

#[harness::test]
async fn the_ranks_of_mpirun_get_the_variables_of_their_own_agent() -> Result<()> {
    let lines = r#"facts='test -d "$PROFFER_SANDBOX" -a -x "$(command -v srun)" && echo $(hostname)=$SLURMD_NODENAME'
        for options in '' '-bootstrap slurm' '-genv SLURMD_NODENAME own'; do
            timeout -s KILL 60 mpirun $options sh -c "$facts" | sort | xargs
        done"#;
    assert_eq!(run("sbatch", lines).await?, "n1=n1 n2=n2\nn1=n1 n2=n2\nn1=own n2=own\n");
    Ok(())
}

#[harness::test]
async fn mpirun_also_works_in_a_job_without_slurms_conventions() -> Result<()> {
    let lines = r#"mpigcc -o sum sum.c
        facts='test -d "$PROFFER_SANDBOX" -a -d "$HOME" && echo $PROFFER_HOSTNAME=$(./sum)'
        timeout -s KILL 60 mpirun sh -c "$facts" | sort | xargs"#;
    assert_eq!(run("proffer job submit --export I_MPI_ROOT", lines).await?, "n1=n1:3 n2=n2:3\n");
    Ok(())
}
