//! A cluster that runs with `--insecure` is secured one server at a time, as `docs/reference/operate/security.md` says.

use anyhow::Result;
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    external::zookeeper::Ensemble,
    process::Process,
};
use nix::sys::signal::Signal;
use serde_json::Value;

/// A role with the line that starts it.
struct Role {
    name: &'static str,
    line: String,
    process: Process,
}

impl Role {
    fn start(site: &ManualCluster, name: &'static str, line: String) -> Result<Self> {
        Ok(Self { name, process: site.start(name, &format!("{line} --insecure"))?, line })
    }

    async fn restart(&mut self, site: &ManualCluster, flags: &str) -> Result<()> {
        self.process.signal(Signal::SIGTERM)?;
        self.process.ended().await?;
        std::fs::remove_file(site.home().join(format!("{}.log", self.name)))?;
        self.process = site.start(self.name, &format!("{} {flags}", self.line))?;
        Ok(())
    }

    async fn join(&mut self, site: &ManualCluster, token: &str) -> Result<()> {
        self.restart(site, &format!("--insecure --join {token}")).await?;
        says(&self.process, "has a certificate").await
    }
}

/// The ids and processes of the two tasks, once both run.
async fn tasks(site: &ManualCluster) -> Result<Vec<(Value, Value)>> {
    let tasks: Vec<Value> =
        serde_json::from_str(&site.eventually("tasks --json", |list| list.matches("RUNNING").count() == 2).await?)?;
    Ok(tasks.into_iter().map(|task| (task["id"].clone(), task["container"].clone())).collect())
}

#[harness::test]
async fn a_running_cluster_is_secured_without_ending_a_task() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let mut site = ManualCluster::new()?;
    let own = site.masters.clone();
    let other = address()?;
    let marathon = address()?;
    let batch = address()?;
    site.masters = ensemble.address("/proffer");
    let mut first = Role::start(&site, "first", format!("master --listen {own} --zk {}", site.masters))?;
    site.connected(0).await?;
    let mut second = Role::start(&site, "second", format!("master --listen {other} --zk {}", site.masters))?;
    let mut agent = Role::start(&site, "agent", "agent --listen 127.0.0.1:0 --resources cpus:4;mem:2048".to_owned())?;
    let mut services = [
        Role::start(&site, "marathon", format!("marathon --listen {marathon}"))?,
        Role::start(&site, "batch", format!("batch --listen {batch}"))?,
    ];
    site.eventually("frameworks", |list| list.lines().count() == 3).await?;
    site.run(&format!("app add /lasting cmd=yes|sleep${{IFS}}9999 cpus=0.1 --marathon {marathon}")).await?;
    site.run(&format!("job submit --batch {batch} -- exec tail -f /dev/null")).await?;
    let before = tasks(&site).await?;
    assert!(site.run_as("", "status").await?.output.contains("with --insecure"));

    second.join(&site, &site.run("token create master --quiet").await?).await?;
    agent.join(&site, &site.run("token create agent --quiet").await?).await?;
    site.eventually("status", |status| status.contains("framework marathon")).await?;
    let token = site.run("token create service --quiet").await?;
    for service in &mut services {
        service.join(&site, &token).await?;
    }
    let token = std::fs::read_to_string(site.home().join("first/security/administrator.token"))?;
    site.run(&format!("login {own} --token {token}")).await?;
    site.eventually("status", |status| status.contains("--insecure") && !status.contains("have no credential")).await?;
    for role in services.iter_mut().chain([&mut agent]) {
        role.restart(&site, "").await?;
    }
    // On a loopback address, credentials have to be asked for.
    second.restart(&site, "--secure").await?;
    first.restart(&site, "--secure").await?;

    site.eventually("status", |status| status.contains("frameworks  2 connected") && !status.contains("warning"))
        .await?;
    assert_eq!(tasks(&site).await?, before);
    for list in ["agents".to_owned(), format!("app list --marathon {marathon}"), format!("job list --batch {batch}")] {
        e2e::wait::until(&list, || async { site.refusal("none", &list).await.ok() }).await?;
        site.run(&list).await?;
    }
    Ok(())
}
