//! `MPI_Comm_spawn` on two machines.

use anyhow::Result;
use e2e::{
    cluster::{Plan, Security},
    roles::batch::Batch,
};
use harness::process::machine::{MachinePlan, Network, TEST_HOST};
use std::fs;

/// It spawns three processes, which print their agents.
const PROGRAM: &str = r#"#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
int main(int count, char **words) {
    MPI_Comm other;
    MPI_Init(NULL, NULL);
    MPI_Comm_get_parent(&other);
    if (other == MPI_COMM_NULL)
        MPI_Comm_spawn(words[0], MPI_ARGV_NULL, 3, MPI_INFO_NULL, 0, MPI_COMM_SELF, &other, MPI_ERRCODES_IGNORE);
    else
        puts(getenv("SLURMD_NODENAME"));
    MPI_Comm_disconnect(&other);
    return MPI_Finalize();
}"#;

const SCRIPT: &str = r#"export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
mpicc.openmpi -o spawn spawn.c
job() {
    sbatch -Q -W -N 2 --ntasks-per-node 2 --mem 1024 -o out -e errors --wrap "timeout -s KILL 60 $1"
    cat errors >&2
    echo $(sort out) hints: $(grep -c 'start the program with `mpirun -n 1`' errors)
}
job ./spawn
job 'mpirun.openmpi -n 1 ./spawn'
job 'mpirun.openmpi -n 5 ./spawn'"#;

#[harness::test]
async fn a_program_that_finds_too_few_slots_is_told_a_remedy_that_works() -> Result<()> {
    harness::require!(Program("mpicc.openmpi"));
    let network = Network::enter()?;
    let files = harness::directory("files")?;
    fs::write(files.path().join("hosts"), "127.0.0.1 localhost\n10.0.0.11 n1\n10.0.0.12 n2\n")?;
    fs::write(files.path().join("spawn.c"), PROGRAM)?;
    let mut plan = Plan { security: Security::Insecure, host: TEST_HOST, ..Plan::agents(2, "cpus:2;mem:2048") };
    for (name, host) in [("n1", 11), ("n2", 12)] {
        let machine = MachinePlan { name, host, has_own_pids: false, setup: "mount --bind hosts /etc/hosts" };
        plan.machines.push(network.boot(machine, files.path()).await?);
    }
    let cluster = plan.start().await?;
    let batch = Batch::start(&cluster).await?;
    let mut shell = assert_cmd::Command::new("/bin/sh");
    shell.env("PROFFER_BATCH", &batch.api.address).env("PROFFER_MASTER", &cluster.address);
    shell.env("PATH", format!("{}:/usr/bin:/bin", batch.links.display())).current_dir(&files);
    shell.args(["-c", SCRIPT]).timeout(super::PATIENCE).assert().stdout("hints: 1\nn1 n2 n2 hints: 0\nhints: 0\n");
    Ok(())
}
