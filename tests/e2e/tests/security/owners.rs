//! What follows from the owner of work: secrets, removal, budgets and bills.

use crate::security::{
    cluster::{Cluster, Role},
    support::{output, words},
};
use anyhow::{Result, ensure};
use e2e::{
    cluster::manual::ManualCluster,
    process::Process,
    wait::{eventually, until},
};
use std::fs;
use tokio::process::Command;

async fn start(roles: &[Role]) -> Result<Cluster> {
    Cluster::start(ManualCluster::new()?, roles, |_| String::new()).await
}

async fn set_secret(cluster: &Cluster, token: &str, value: &str) -> Result<String> {
    fs::write(cluster.site.home().join("value"), value)?;
    cluster.run_as(token, "secret set /shop/key value").await
}

async fn output_of_job(cluster: &Cluster, token: &str, options: &str) -> Result<String> {
    let job = cluster.run_as(token, &format!("job submit --parsable {options}")).await?;
    cluster.run_as(token, &format!("job wait {job}")).await?;
    cluster.run_as(token, &format!("job logs {job}")).await
}

const PRINT_SECRET: &str = "--secret-env KEY=secret:/shop/key -- printenv KEY";

#[harness::test]
async fn jobs_get_secrets_without_marathon_and_only_while_their_user_may_use_them() -> Result<()> {
    e2e::require!(Root);
    let cluster = start(&[Role::Agent, Role::Batch]).await?;
    let site = &cluster.site;
    let ann = cluster.add_user("ann", "--may jobs,deploy:/shop").await?;
    let missing = site.refusal(&ann, &format!("job submit {PRINT_SECRET}")).await?;
    assert!(missing.contains("/shop/key does not exist"), "{missing}");
    set_secret(&cluster, &ann, "first").await?;
    assert_eq!(output_of_job(&cluster, &ann, PRINT_SECRET).await?, "first");

    let held = cluster.run_as(&ann, &format!("job submit --parsable --hold {PRINT_SECRET}")).await?;
    let needed = site.refusal(&ann, "secret rm /shop/key").await?;
    assert!(needed.contains("of the framework batch needs version 1"), "{needed}");
    site.run("user change ann --may-not deploy:/shop").await?;
    site.eventually(&format!("job show {held}"), |shown| shown.contains("lacks the permission deploy:/shop")).await?;
    Ok(())
}

#[harness::test]
async fn teammates_change_the_secret_of_an_app_and_of_jobs() -> Result<()> {
    e2e::require!(Root);
    let cluster = start(&[Role::Agent, Role::Marathon, Role::Batch]).await?;
    let ann = cluster.add_user("ann", "--may jobs,deploy:/shop --unix-user daemon").await?;
    let amy = cluster.add_user("amy", "--may jobs,deploy:/shop --unix-user bin").await?;
    set_secret(&cluster, &ann, "first").await?;
    let app = r#"{"id": "/shop/web", "cmd": "exec sleep 1000", "cpus": 0.1, "portDefinitions": [],
        "secrets": {"key": {"source": "secret:/shop/key"}}, "env": {"KEY": {"secret": "key"}}}"#;
    fs::write(cluster.site.home().join("app.json"), app)?;
    cluster.run_as(&ann, "apply -f app.json").await?;
    let user = cluster.run_as(&amy, "exec /shop/web -- id -un").await?;
    set_secret(&cluster, &amy, "second").await?;
    assert_eq!(cluster.run_as(&amy, "exec /shop/web -- echo $KEY $(id -un)").await?, format!("second {user}"));
    assert_eq!(output_of_job(&cluster, &ann, PRINT_SECRET).await?, "second");
    Ok(())
}

#[harness::test]
async fn a_removed_users_work_stops_and_a_new_user_with_the_name_gets_none_of_it() -> Result<()> {
    e2e::require!(Root);
    let cluster = start(&[Role::Agent, Role::Batch]).await?;
    let site = &cluster.site;
    let first = cluster.add_user("sam", "--may jobs").await?;
    let first_id = output_of_job(&cluster, &first, "-- id -u").await?;
    cluster.run_as(&first, "job submit --schedule @yearly -- true").await?;
    cluster.run_as(&first, "job submit --hold -- id -u").await?;
    let left = site.run("user remove sam").await?;
    assert!(left.contains("left: job 2") && left.contains("left: job 3"), "{left}");
    site.eventually("job show 2", |shown| shown.contains("sam was removed")).await?;
    assert!(site.refusal("", "job requeue 1").await?.contains("sam was removed"));

    let second = cluster.add_user("sam", "--may jobs").await?;
    for line in ["job logs 1", "job show 1", "job cancel 2"] {
        site.refusal(&second, line).await?;
    }
    let second_id = output_of_job(&cluster, &second, "-- id -u").await?;
    assert_ne!(first_id, second_id);
    site.run("user change sam~2 --may view").await?;

    site.run("job cancel 2").await?;
    site.run("user remove sam~1 --hand-over sam").await?;
    eventually(|| cluster.run_as(&second, "job release 3")).await?;
    cluster.run_as(&second, "job wait 3").await?;
    assert_eq!(cluster.run_as(&second, "job logs 3").await?, second_id);

    cluster.run_as(&second, "job submit --hold -- true").await?;
    assert!(site.run("user remove sam --purge").await?.contains("removed: job 5"));
    assert!(!site.run("user remove sam").await?.contains("left:"));
    Ok(())
}

#[harness::test]
async fn the_persistent_volumes_of_a_removed_user_are_listed_and_stay() -> Result<()> {
    let cluster = start(&[Role::Agent]).await?;
    let site = &cluster.site;
    let agents = site.eventually("agent list --json", |listed| listed.contains("hostname")).await?;
    let agents: serde_json::Value = serde_json::from_str(&agents)?;
    for name in ["ann", "bob"] {
        let token = cluster.add_user(name, "--may operate").await?;
        let agent = agents[0]["id"].as_str().unwrap();
        cluster.run_as(&token, &format!("agent reserve {agent} {name} --role db --volume of-{name}:1")).await?;
    }
    let left = site.run("user remove ann --purge").await?;
    assert!(left.contains("left: persistent volume of-ann on") && !left.contains("of-bob"), "{left}");
    assert!(site.run("volume list").await?.contains("of-ann"));
    Ok(())
}

async fn console_lists(cluster: &Cluster, page: &str, payers: &[&str]) -> Result<()> {
    let page = cluster.administrator.browse("GET", &cluster.at(Role::Batch, page), String::new()).await?.text().await?;
    ensure!(payers.iter().all(|payer| page.contains(&format!(">{payer}<"))), "{page}");
    Ok(())
}

#[harness::test]
async fn one_limit_and_one_bill_cover_jobs_and_other_work() -> Result<()> {
    e2e::require!(Root);
    let cluster = start(&[Role::Agent, Role::Marathon, Role::Batch]).await?;
    let site = &cluster.site;
    let ann = cluster.add_user("ann", "--may developer").await?;
    fs::write(site.home().join("policy.toml"), "per_user = { cpus = 2 }")?;
    site.run("job policy apply policy.toml").await?;
    fs::write(site.home().join("app.json"), r#"{"id": "/shop/web", "cmd": "exec sleep 1000", "cpus": 4}"#)?;
    cluster.run_as(&ann, "apply -f app.json").await?;
    let run = |name: &str| {
        let arguments = ["run", "--name", name, "--cpus", "2", "--", "sleep", "1000"].map(str::to_owned);
        let environment = [site.environment(), vec![("PROFFER_TOKEN".to_owned(), ann.clone())]].concat();
        Process::start_with(name, site.home(), site.binary(), &arguments, &environment)
    };
    let holder = run("holder")?;
    site.eventually("tasks", |tasks| tasks.lines().any(|line| line.contains("holder") && line.contains("RUNNING")))
        .await?;
    cluster.run_as(&ann, "job submit --cpus 2 -- exec sleep 1000").await?;
    site.eventually("job show 1", |shown| shown.contains("limited to 2 cpus: 2 in use")).await?;

    let page = cluster.at(Role::Batch, &format!("/v1/accounting/usage?from_ms=0&to_ms={}", u64::from(u32::MAX) * 1000));
    let is_billed = |sums: &serde_json::Value, user: &str| {
        sums.as_array().into_iter().flatten().any(|sum| sum["user"] == user && sum["cpu_seconds"].as_f64() > Some(0.0))
    };
    let sums = cluster.administrator.get(&page).await?;
    assert!(is_billed(&sums, "ann") && is_billed(&sums, "group:shop"), "{sums}");
    for page in ["/ui/usage", "/ui/shares"] {
        eventually(|| console_lists(&cluster, page, &["ann", "group:shop"])).await?;
    }
    site.run("slurm link bin").await?;
    for (program, arguments) in
        [("sshare", "-a"), ("sreport", "-t seconds user TopUsage start=now-2hours end=now+2hours")]
    {
        eventually(|| async {
            let mut command = Command::new(site.home().join("bin").join(program));
            let report = output(command.args(words(arguments)).arg("-P").envs(site.environment())).await?;
            ensure!(report.contains("|ann|") && report.contains("|group:shop|"), "{report}");
            Ok(())
        })
        .await?;
    }

    holder.signal(nix::sys::signal::Signal::SIGINT)?;
    site.eventually("job list", |jobs| jobs.contains("RUNNING")).await?;
    let waiter = run("waiter")?;
    until("it says why it waits", async || waiter.printed().contains("in all frameworks together").then_some(()))
        .await?;
    site.run("job cancel 1").await?;
    site.eventually("tasks", |tasks| tasks.lines().any(|line| line.contains("waiter") && line.contains("RUNNING")))
        .await?;
    Ok(())
}
