//! Ordinary users work on a cluster of separate machines with default settings.

mod broken_agents;
mod control_machines;
mod databases;
mod job_results;
mod machines;
mod restores;
mod routine;
mod schedulers_as_apps;
mod stateful;
mod trial_clusters;
mod units;

use anyhow::{Context, Result, ensure};
use e2e::{
    binary::{self, sample},
    external::python::interpreter,
    site::{Session, Site},
    wait::eventually,
};
use serde_json::Value;
use std::{fs, path::Path};
use tokio::process::Command;

/// The path of `scripts` on the laptop and the login node.
pub(crate) const SCRIPTS: &str = "/usr/src/tests/e2e/tests/site/scripts";

/// Each step is a user, a machine, and a script with its arguments.
async fn run(site: &Site, steps: &[(&str, &str, &str)]) -> Result<()> {
    for (user, machine, script) in steps {
        site.shell(user, machine).run(&format!("bash {SCRIPTS}/{script}")).await?;
    }
    Ok(())
}

/// A cluster on which ann can use `as_operator` of `scripts/prelude.sh`.
async fn with_operator() -> Result<Site> {
    let site = Site::with_cluster(1).await?;
    let token = site.shell("root", "control1").run("cat /var/lib/proffer/master/security/administrator.token").await?;
    for machine in ["laptop", "login"] {
        site.shell("ann", machine).run(&format!("umask 077; echo {token} >operator.token")).await?;
    }
    Ok(site)
}

async fn leader(site: &Site) -> Result<String> {
    let status: Value =
        serde_json::from_str(&site.shell("ann", "laptop").attempt("proffer status --json").await?.output)?;
    status["cluster"]["leader"].as_str().map(str::to_owned).with_context(|| format!("no leader in {status}"))
}

async fn leading_machine(site: &Site) -> Result<String> {
    let address = leader(site).await?;
    let number = ["10.0.0.5:5050", "10.0.0.6:5050", "10.0.0.7:5050"].iter().position(|one| *one == address);
    Ok(format!("control{}", number.context("an unknown leader")? + 1))
}

#[harness::test]
async fn main_uses_work_before_and_after_the_leader_is_cut_off() -> Result<()> {
    let site = Site::with_cluster(3).await?;
    let laptop = site.shell("ann", "laptop");
    let program = format!("python {SCRIPTS}/containers.py");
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

#[harness::test]
async fn the_files_in_examples_run_as_they_are() -> Result<()> {
    run(&with_operator().await?, &[("ann", "login", "examples.sh")]).await
}

#[harness::test]
async fn no_request_fails_during_wrong_and_correct_releases() -> Result<()> {
    let site = Site::with_cluster(1).await?;
    println!("{}", site.shell("ann", "laptop").run(&format!("bash {SCRIPTS}/releases.sh")).await?);
    Ok(())
}

#[harness::test]
async fn postgres_from_an_image_keeps_its_rows() -> Result<()> {
    let site = with_operator().await?;
    let script = include_str!("scripts/postgres-image.sh");
    for agent in ["node1", "node2"] {
        site.shell("root", agent).run(&format!("bash <<'SCRIPT'\n{script}SCRIPT")).await?;
    }
    println!("{}", site.shell("ann", "laptop").run(&format!("bash {SCRIPTS}/postgres.sh")).await?);
    Ok(())
}

#[harness::test]
async fn django_and_celery_lose_no_row_and_no_job_in_releases_and_rollbacks() -> Result<()> {
    let python = interpreter(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/site/scripts/shop/requirements.txt"))?;
    let site = Site::with_cluster(1).await?;
    let ann = site.shell("ann", "login");
    // The packages also work without compiled code, so the machines may have another version of Python.
    let packages = python.with_file_name("../lib");
    ensure!(Command::new("cp").arg("-r").arg(packages).arg(ann.home().join("packages")).status().await?.success());
    site.shell("root", "login").run("chown -R ann /home/ann/packages").await?;
    // On a busy machine, this takes longer than `Shell::run` waits.
    ensure!(Command::from(ann.command(&format!("bash {SCRIPTS}/django.sh"))).status().await?.success());
    Ok(())
}

#[harness::test]
async fn sample_frameworks_work() -> Result<()> {
    e2e::site::image()?;
    let programs = [
        ("laptop", "go-sample", crate::masters::go::build(&binary::program(), "go-for-site").await?),
        ("laptop", "hello", env!("CARGO_BIN_EXE_hello-scheduler").into()),
        ("laptop", "work-queue", sample("work-queue")?),
        ("login", "custom-executor", sample("custom-executor")?),
    ];
    let site = with_operator().await?;
    for (machine, name, program) in programs {
        let ann = site.shell("ann", machine);
        ann.run("mkdir -p bin").await?;
        fs::copy(program, ann.home().join("bin").join(name))?;
    }
    run(&site, &[("ann", "laptop", "compiled.sh"), ("ann", "login", "samples.sh")]).await
}

#[harness::test]
async fn examples_that_need_an_operator_work() -> Result<()> {
    let site = with_operator().await?;
    let control = site.shell("root", "control1");
    control.run("systemd-run python3 -u -m smtpd --nosetuid --class DebuggingServer localhost:25").await?;
    let setting = site.shell("ann", "login").run("grep ^mail-server /usr/src/docs/reference/jobs/mail.md").await?;
    control.run(&format!("echo '{setting}' >>/etc/proffer/batch.toml && systemctl restart proffer-control")).await?;
    eventually(async || site.shell("ann", "login").run("proffer status && proffer job list").await).await?;

    run(&site, &[("ann", "laptop", "apps.sh"), ("ann", "login", "policy.sh")]).await?;
    let is_mailed = "journalctl | grep 'To: ann@example.org' && journalctl | grep 'Name=letter Ended'";
    eventually(async || control.run(is_mailed).await).await.map(drop)
}
