//! Programs under the Unix ids of their owners, and the switch to these ids.

use crate::security::{
    client::Client,
    cluster::{Cluster, Role},
    support::{mailbox, output},
};
use anyhow::{Context, Result};
use e2e::{cluster::manual::ManualCluster, faults::disk::Disk, wait::eventually, workloads::database};
use serde_json::json;
use std::fs;
use tokio::process::Command;

const SUM: &str = r#"#include <mpi.h>
#include <stdio.h>
int main(void) {
    int rank, sum;
    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    if (rank == 0) printf("sum %d\n", sum);
    return MPI_Finalize();
}"#;

async fn query(cluster: &Cluster, statement: &str) -> Result<String> {
    eventually(|| async {
        let app = cluster.administrator.get(&cluster.at(Role::Marathon, "/v2/apps/shop/db")).await?;
        let port = app["app"]["tasks"][0]["ports"][0].as_u64().context("no instance")?;
        database::query(&format!("127.0.0.1:{port}"), statement).await
    })
    .await
}

#[harness::test]
async fn postgres_keeps_its_data_across_the_switch_and_back() -> Result<()> {
    e2e::require!(Root, Mounts, Program("psql"));
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Marathon], |_| String::new()).await?;
    let site = &cluster.site;
    site.run("task-users shared").await?;
    let ann = Client::of_token(&cluster.add_user("ann", "--may deploy:/shop").await?)?;
    let second = site.run_as("", "user add bob --may jobs").await?;
    assert!(second.errors.contains("proffer task-users separate"), "{second:?}");
    let mut app = database::app("/shop/db");
    app.as_object_mut().and_then(|app| app.remove("user"));
    ann.ask("PUT", &cluster.at(Role::Marathon, "/v2/apps"), &json!([app])).await?;
    query(&cluster, "CREATE TABLE orders AS SELECT 42 AS id").await?;
    let user = async || site.run("exec /shop/db -- id -un").await;

    assert_eq!(site.run("task-users separate --dry-run").await?, "/shop/db restarts with its new user");
    assert_eq!(user().await?, "nobody");
    for (setting, is_nobody) in [("separate", false), ("separate", false), ("shared", true)] {
        site.run(&format!("task-users {setting}")).await?;
        assert_eq!(query(&cluster, "SELECT id FROM orders").await?, "42");
        let user = user().await?;
        assert!(if is_nobody { user == "nobody" } else { user.contains("shop") }, "{user}");
    }
    Ok(())
}

#[harness::test]
async fn mpi_runs_under_its_owners_id() -> Result<()> {
    e2e::require!(Root, Mounts, Program("mpicc.mpich"), Program("mpicc.openmpi"));
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Batch], |_| String::new()).await?;
    let site = &cluster.site;
    let directory = mailbox(&cluster.site)?;
    let ann = cluster.add_user("ann", "--may jobs").await?;
    site.run("slurm link bin").await?;
    fs::write(directory.join("sum.c"), SUM)?;
    let script = "mpicc.mpich -o mpich sum.c && mpicc.openmpi -o openmpi sum.c && sbatch -Q -W -n 3 -o out --wrap \
        'id -u; for family in mpich openmpi; do srun ./$family; mpirun.$family ./$family; done'; cat out";
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", script]).current_dir(&directory).env_clear().envs(site.environment()).env("PROFFER_TOKEN", ann);
    let printed = output(shell.env("PATH", format!("{}/bin:/usr/bin:/bin", site.home().display()))).await?;
    let (id, sums) = printed.split_once('\n').with_context(|| printed.clone())?;
    assert!(id.parse::<u32>()? > 65535 && sums == ["sum 3"; 4].join("\n"), "{printed}");
    Ok(())
}

#[harness::test]
async fn tasks_keep_their_names_when_the_machine_gets_a_user() -> Result<()> {
    e2e::require!(Root, Mounts, Program("useradd"));
    // From here on, only this thread and its processes see changes in /etc.
    let layers = harness::directory("etc")?;
    let _disk = Disk::mount(layers.path(), 16)?;
    let overlay = "mkdir upper work && mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work overlay /etc";
    assert!(Command::new("sh").args(["-c", overlay]).current_dir(&layers).status().await?.success());
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Marathon], |_| String::new()).await?;
    let site = &cluster.site;
    // A task with a mount has a namespace of its own.
    let volumes = json!([{"containerPath": "/mnt", "hostPath": "/usr", "mode": "RO"}]);
    let apps = json!([
        {"id": "/shop/plain", "cpus": 0.1, "cmd": "sleep 1000"},
        {"id": "/shop/mounts", "cpus": 0.1, "cmd": "sleep 1000", "container": {"type": "MESOS", "volumes": volumes}},
    ]);
    cluster.administrator.ask("PUT", &cluster.at(Role::Marathon, "/v2/apps"), &apps).await?;
    let have_names = async |other: &str| {
        for app in ["plain", "mounts"] {
            for (argument, expected) in [("-un", "shop"), ("-gn", "shop"), (other, other)] {
                site.eventually(&format!("exec /shop/{app} -- id {argument}"), |output| output.contains(expected))
                    .await?;
            }
        }
        anyhow::Ok(())
    };
    have_names("root").await?;
    for user in ["exporter", "collector"] {
        output(Command::new("/usr/sbin/useradd").args(["--system", "--no-log-init", "--user-group", user])).await?;
        have_names(user).await?;
    }
    site.run("app restart /shop/plain").await?;
    have_names("collector").await
}
