//! Ordinary users work on a cluster of separate machines with default settings.

mod machines;
mod units;

use anyhow::{Context, Result, ensure};
use e2e::site::{Session, Site};
use serde_json::Value;

/// The path of `scripts` on the laptop and the login node.
pub(crate) const SCRIPTS: &str = "/usr/src/tests/e2e/tests/site/scripts";

/// Each step is a user, a machine, and a script with its arguments.
async fn run(site: &Site, steps: &[(&str, &str, &str)]) -> Result<()> {
    for (user, machine, script) in steps {
        site.shell(user, machine).run(&format!("bash {SCRIPTS}/{script}")).await?;
    }
    Ok(())
}

async fn leader(site: &Site) -> Result<String> {
    let status: Value =
        serde_json::from_str(&site.shell("ann", "laptop").attempt("proffer status --json").await?.output)?;
    status["cluster"]["leader"].as_str().map(str::to_owned).with_context(|| format!("no leader in {status}"))
}

#[harness::test]
async fn main_uses_work_before_and_after_the_leader_is_cut_off() -> Result<()> {
    let site = Site::with_cluster(3).await?;
    let (laptop, program) = (site.shell("ann", "laptop"), format!("python {SCRIPTS}/containers.py"));
    let mut scheduler = Session::open("scheduler", &laptop, &program).await?;
    run(&site, &[("ann", "laptop", "marathon.sh 10.0.0.5 first"), ("bob", "login", "mpi.sh openmpi4")]).await?;

    // The laptop, the login node and the agents were only given this address.
    ensure!(leader(&site).await? == "10.0.0.5:5050", "the first machine should lead");
    site.control("disconnect control1").await?;
    let later_scheduler = async { Session::open("later-scheduler", &laptop, &program).await?.close().await };
    tokio::try_join!(scheduler.check(), later_scheduler, run(&site, &[("bob", "login", "mpi.sh openmpi4")]))?;
    run(&site, &[("ann", "laptop", "marathon.sh 10.0.0.6 second")]).await?;
    scheduler.close().await
}

#[harness::test]
async fn main_uses_work_from_the_login_node_and_the_laptop() -> Result<()> {
    e2e::require!(Download(&e2e::site::image()?.join("opt/conda")));
    let steps = [
        ("bob", "login", "array.sh"),
        // With a container on each agent, MPI meets Docker's bridge.
        ("ann", "laptop", "marathon.sh 10.0.0.5 first"),
        ("bob", "login", "mpi.sh mpich"),
        ("bob", "login", "mpi.sh openmpi5"),
        ("ann", "laptop", "pool.sh"),
        ("ann", "laptop", "compose.sh"),
        ("ann", "login", "dask.sh"),
    ];
    run(&Site::with_cluster(1).await?, &steps).await
}

#[harness::test]
async fn examples_that_need_programs_of_the_user_work() -> Result<()> {
    let steps = [("ann", "laptop", "frameworks.sh"), ("bob", "login", "jobs.sh")];
    run(&Site::with_cluster(1).await?, &steps).await
}
