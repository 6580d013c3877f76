//! Backups are restored under running tasks: with the command, and by copying files.

use anyhow::{Result, ensure};
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    external::zookeeper::Ensemble,
    process::Process,
};
use nix::sys::signal::Signal;
use serde_json::Value;
use std::{fs, os::unix::fs::PermissionsExt, process::Command};

const HELD: &str = "The job queue is held after a restore";

/// A master with both frameworks, and the command lines that start them.
struct Servers {
    running: Vec<Process>,
    lines: [(&'static str, String); 3],
    /// The flags with which commands reach the frameworks.
    marathon: String,
    batch: String,
}

impl Servers {
    fn new(site: &ManualCluster, flags: impl Fn(&str) -> String) -> Result<Self> {
        let marathon = address()?;
        let batch = address()?;
        let line = |role, listen: &str| (role, format!("{role} --listen {listen} {}", flags(role)));
        let lines = [line("master", &site.masters), line("marathon", &marathon), line("batch", &batch)];
        let marathon = format!("--marathon {marathon}");
        let batch = format!("--batch {batch}");
        Ok(Self { running: Vec::new(), lines, marathon, batch })
    }

    fn start(&mut self, site: &ManualCluster) -> Result<()> {
        for (role, line) in &self.lines[self.running.len()..] {
            self.running.push(site.start(role, line)?);
        }
        Ok(())
    }

    async fn stop(&mut self) -> Result<()> {
        while let Some(mut server) = self.running.pop() {
            server.signal(Signal::SIGTERM)?;
            server.ended().await?;
        }
        Ok(())
    }

    /// Submits a job that notes each run in the file `runs`, and ends once the file `go` exists.
    async fn submit(&self, site: &ManualCluster, flags: &str) -> Result<u64> {
        let home = site.home().display();
        let script = format!("echo ran >> {home}/runs; until [ -e {home}/go ]; do sleep 0.1; done");
        let line = format!("job submit {} -c 0.1 --mem 32 {flags} -- {script}", self.batch);
        Ok(site.eventually(&line, |output| !output.is_empty()).await?.parse()?)
    }

    async fn job_is(&self, site: &ManualCluster, job: u64, state: &str) -> Result<()> {
        let is_so = |output: &str| output.lines().next().is_some_and(|line| line.contains(state));
        site.eventually(&format!("job show {} {job}", self.batch), is_so).await.map(drop)
    }
}

fn site() -> Result<ManualCluster> {
    let site = ManualCluster::new()?;
    let runs = site.home().join("runs");
    fs::write(&runs, "")?;
    fs::set_permissions(runs, fs::Permissions::from_mode(0o666))?;
    Ok(site)
}

fn runs(site: &ManualCluster) -> Result<usize> {
    Ok(fs::read_to_string(site.home().join("runs"))?.lines().count())
}

fn shell(site: &ManualCluster, line: &str) -> Result<()> {
    ensure!(Command::new("sh").args(["-ec", line]).current_dir(site.home()).status()?.success(), "{line}");
    Ok(())
}

#[harness::test]
async fn a_secured_cluster_comes_back_on_a_wiped_zookeeper_and_a_new_master() -> Result<()> {
    let mut ensemble = Ensemble::start(1).await?;
    let site = site()?;
    let zk = |role: &str| ensemble.address(&format!("/{role}"));
    let master = site.found(&format!("--zk {}", zk("master"))).await?;
    let token = site.run("token create service --quiet").await?;
    let join = |role: &str| if role == "master" { "--secure".to_owned() } else { format!("--join {token}") };
    let own_role = |role: &str| if role == "master" { String::new() } else { format!(" --role own-{role}") };
    let mut servers = Servers::new(&site, |role| format!("--zk {} {}{}", zk(role), join(role), own_role(role)))?;
    servers.running.push(master);
    servers.start(&site)?;
    // Later starts have only the stored roles.
    servers.lines.iter_mut().for_each(|(role, line)| line.truncate(line.len() - own_role(role).len()));
    let restore = format!(
        "backup restore file --master-dir master --zk {} --marathon-zk {} --batch-zk {}",
        zk("master"),
        zk("marathon"),
        zk("batch")
    );
    let _agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let operator = site.run("user add olga --may operator --quiet").await?;
    let array = servers.submit(&site, "--array 1-4%2").await?;
    site.eventually(&format!("app list {} --json", servers.marathon), |output| !output.is_empty()).await?;
    site.run(&format!("app add /kept cmd=tail${{IFS}}-f${{IFS}}/dev/null cpus=0.1 {}", servers.marathon)).await?;
    servers.job_is(&site, array, "RUNNING").await?;

    assert!(site.refusal(&operator, "backup create file").await?.contains("olga"));
    assert!(site.run("backup create file").await?.contains("master, batch, marathon"));
    assert_eq!(fs::metadata(site.home().join("file"))?.permissions().mode() & 0o777, 0o600);
    fs::write(site.home().join("go"), "")?;
    servers.job_is(&site, array, "COMPLETED").await?;
    fs::remove_file(site.home().join("go"))?;
    let lost = servers.submit(&site, "").await?;
    e2e::wait::until("the lost job runs", || async { runs(&site).ok().filter(|runs| *runs == 5) }).await?;

    servers.stop().await?;
    ensemble.wipe().await?;
    for (role, line) in [&servers.lines[0], &servers.lines[2]] {
        let mut refusing = site.start(role, line)?;
        assert_eq!(refusing.ended().await?.code(), Some(2), "{}", refusing.printed());
        says(&refusing, "proffer backup restore").await?;
    }
    shell(&site, "rm -r master; head -c 500 file > cut")?;
    assert!(site.refusal("", &restore.replace(" file ", " cut ")).await?.contains("cut off"));
    assert!(site.run(&restore).await?.contains("start them with --join"));
    site.run(&restore).await?;
    servers.start(&site)?;

    let killed = format!("lacks them: task {lost}.1.0");
    site.eventually("status", |status| status.contains(HELD) && status.contains(&killed)).await?;
    servers.job_is(&site, array, "COMPLETED").await?;
    assert!(site.run(&format!("app list {}", servers.marathon)).await?.contains("/kept"));
    site.eventually("frameworks", |list| list.contains("own-marathon") && list.contains("own-batch")).await?;
    assert_eq!(site.run_as(&operator, "agents").await?.code, Some(0));
    assert!(site.run("audit --action add").await?.contains("olga"));
    assert!(site.run("history --kind job_submitted").await?.contains("4 elements"));
    let new = servers.submit(&site, "").await?;
    assert!(new > lost);
    assert!(site.run(&format!("job show {} {new}", servers.batch)).await?.contains("proffer backup release"));
    site.eventually("backup release", |output| output.contains("batch: ") && output.contains("marathon: ")).await?;
    fs::write(site.home().join("go"), "")?;
    servers.job_is(&site, new, "COMPLETED").await?;
    assert_eq!(runs(&site)?, 6);
    site.eventually("status --json", |status| status.contains("problems") && !status.contains("\"restored\"")).await?;
    Ok(())
}

#[harness::test]
async fn a_framework_refuses_the_zookeeper_path_of_its_master() -> Result<()> {
    let site = site()?;
    let zk = format!("zk://{}/proffer", address()?);
    let mut refusing = site.start("marathon", &format!("marathon --listen {} --zk {zk} --master {zk}", address()?))?;
    assert_eq!(refusing.ended().await?.code(), Some(2), "{}", refusing.printed());
    says(&refusing, "give the framework a path of its own").await.map(drop)
}

#[harness::test]
async fn copied_directories_are_noticed_although_the_agent_returns_last() -> Result<()> {
    let site = site()?;
    let mut servers = Servers::new(&site, |_| String::new())?;
    servers.start(&site)?;
    let agent = site.agent("agent", "")?;
    let array = servers.submit(&site, "--array 1-4%2").await?;
    servers.job_is(&site, array, "RUNNING").await?;
    site.run("backup create file --without marathon").await?;
    assert!(site.refusal("", "backup restore file --dir .").await?.contains("stop all masters and frameworks"));
    servers.stop().await?;
    shell(&site, "mkdir copy; cp -a master batch copy; touch go")?;
    servers.start(&site)?;
    // After this ordinary restart, the queue goes on by itself.
    servers.job_is(&site, array, "COMPLETED").await?;
    servers.stop().await?;

    shell(&site, "rm -r master batch; mv copy/* .")?;
    agent.stop().await?;
    servers.start(&site)?;
    let connected =
        |text: &str| serde_json::from_str::<Value>(text).ok()?["cluster"]["frameworks"]["connected"].as_u64();
    site.eventually("status --json", |status| connected(status) == Some(2)).await?;
    agent.signal(Signal::SIGCONT)?;
    site.eventually("status", |status| status.contains(HELD)).await?;
    servers.job_is(&site, array, "COMPLETED").await?;
    assert_eq!(runs(&site)?, 4);
    Ok(())
}

#[harness::test]
async fn a_job_that_started_again_after_a_teardown_is_found_by_every_kind_of_restore() -> Result<()> {
    let site = site()?;
    let master = site.found("").await?;
    let token = site.run("token create service --quiet").await?;
    let join = |role: &str| if role == "master" { "--secure".to_owned() } else { format!("--join {token}") };
    let mut servers = Servers::new(&site, join)?;
    servers.running.push(master);
    servers.start(&site)?;
    let _agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let job = servers.submit(&site, "").await?;
    servers.job_is(&site, job, "RUNNING").await?;
    site.run("backup create file --without marathon").await?;
    site.run("teardown batch").await?;
    e2e::wait::until("the job runs again", || async { runs(&site).ok().filter(|runs| *runs == 2) }).await?;
    let both = "--master-dir master --batch-dir batch";
    for (damage, parts) in [("true", "--batch-dir batch"), ("true", both), ("rm batch/framework-id", both)] {
        servers.stop().await?;
        shell(&site, damage)?;
        assert!(!site.run(&format!("backup restore file {parts}")).await?.contains("teardown"));
        servers.start(&site)?;
        site.eventually("status", |status| status.contains(HELD)).await?;
        site.eventually(&format!("job show {} {job} --json", servers.batch), |job| job.contains("\"attempt\": 2"))
            .await?;
        assert_eq!(site.run("frameworks").await?.lines().filter(|line| line.contains("batch")).count(), 1);
    }
    site.eventually("backup release", |output| output.contains("batch: ")).await?;
    fs::write(site.home().join("go"), "")?;
    servers.job_is(&site, job, "COMPLETED").await?;
    assert_eq!(runs(&site)?, 2);
    Ok(())
}

#[harness::test]
async fn later_machines_keep_their_certificates_and_later_frameworks_their_owners() -> Result<()> {
    let site = site()?;
    let mut master = site.found("").await?;
    site.run("backup create file").await?;
    site.run("ca replace").await?;
    let _agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    site.connected(1).await?;
    let words = ["run", "--cpus", "0.1", "--", "sleep", "999"].map(str::to_owned);
    let mut command = Process::start_with("run", site.home(), site.binary(), &words, &site.environment())?;
    site.eventually("tasks", |tasks| tasks.contains("RUNNING")).await?;
    command.signal(Signal::SIGKILL)?;
    command.ended().await?;
    master.signal(Signal::SIGTERM)?;
    master.ended().await?;
    assert!(!site.run("backup restore file --master-dir master").await?.contains("--join"));
    let _master = site.start("master", &format!("master --listen {} --secure", site.masters))?;
    site.connected(1).await?;
    let frameworks = site.run("frameworks --json").await?;
    ensure!(frameworks.contains("user:admin"), "{frameworks}");
    Ok(())
}

#[harness::test]
async fn no_other_person_gets_the_work_of_a_lost_user_in_silence() -> Result<()> {
    let site = site()?;
    let mut master = site.found("").await?;
    let start = async || {
        let master = site.start("master", &format!("master --listen {} --secure", site.masters))?;
        site.eventually("user list", |users| users.contains("admin")).await.map(|_| master)
    };
    site.run("backup create file").await?;
    site.run("user add kim --may jobs").await?;
    site.run("user add sam --may jobs").await?;
    master.signal(Signal::SIGTERM)?;
    master.ended().await?;
    let report = site.run("backup restore file --master-dir master").await?;
    ensure!(report.contains("proffer user add kim --restore") && !report.contains("unknown"), "{report}");
    master = start().await?;
    let refusal = site.refusal("", "user add sam --may jobs").await?;
    ensure!(refusal.contains("proffer user remove sam"), "{refusal}");
    site.run("user add kim --may jobs --restore").await?;
    site.run("user remove sam").await?;
    site.run("user add sam --may jobs").await?;
    let users = site.run("user list").await?;
    ensure!(users.contains("sam~2") && users.contains("kim "), "{users}");

    master.signal(Signal::SIGTERM)?;
    master.ended().await?;
    fs::remove_file(site.home().join("master/registry.redb"))?;
    fs::remove_file(site.home().join("master/security/records"))?;
    let report = site.run("backup restore file --master-dir master").await?;
    ensure!(report.contains("may be unknown"), "{report}");
    let _master = start().await?;
    let added = site.run_as("", "user add kim --may jobs").await?;
    ensure!(added.errors.contains("If one of them was called kim"), "{added:?}");
    Ok(())
}
