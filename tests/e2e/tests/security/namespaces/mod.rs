//! A cluster of two machines, set up as the documentation says, gives nothing to those who have no credential.

mod machine;
mod report;

use crate::security::{
    cluster::Role,
    support::{delivered, files_below, mailbox, output},
};
use anyhow::{Result, ensure};
use e2e::{
    cluster::manual::ManualCluster,
    process::{Process, machine::Network},
};
use machine::{Listener, Machine};
use report::Report;
use serde_json::json;
use std::{collections::BTreeSet, fs};

const MASTERS: &str = "10.0.0.11";
const AGENT: &str = "10.0.0.12";

/// The ports of the roles on the masters' machine.
const PORTS: [u16; 5] = [5050, 8080, 8081, 9092, 8123];

/// The user whose work the others are after. The names of their app and job contain this, and no fixed text does.
const OWNER: &str = "ottilie";

/// What the app serves to everybody.
const GREETING: &str = "welcome";

/// The name of the job that probes.
const PROBING_JOB: &str = "nosy-job";

const PROBE: &str = "/usr/bin/python3 -I probe.py";

/// Runs a program as a Unix user who has nothing to do with the cluster.
const AS_ANOTHER_USER: &str = "setpriv --reuid 4242 --regid 4242 --clear-groups";

#[harness::test]
async fn strangers_tasks_and_other_users_get_nothing_from_any_listener() -> Result<()> {
    e2e::require!(
        Root,
        NetworkNamespaces,
        Program("haproxy"),
        Program("busybox"),
        Program("curl"),
        Program("dig"),
        Program("/usr/bin/python3")
    );
    let site = ManualCluster::new()?;
    let [masters, agent, stranger] = &machines(&site).await?;
    let _roles = start_roles(masters, agent).await?;
    start_work(&site, masters).await?;
    assert!(masters.run("proffer run -- id -u").await?.parse::<u32>()? > 65535);

    let listeners: Vec<Listener> =
        [masters.listeners().await?, agent.listeners().await?].into_iter().flatten().collect();
    for (name, machine) in [("masters", masters), ("agent", agent), ("stranger", stranger)] {
        write_plan(&site, name, machine, &listeners)?;
    }
    let token = fs::read_to_string(site.home().join("master/security/administrator.token"))?;
    let probe = async |machine: &Machine<'_>, line: String| Report::read(&machine.run(&line).await?);
    let (of_stranger, beside_masters, beside_agent, (of_task, with_token), of_administrator) = tokio::try_join!(
        probe(stranger, format!("{AS_ANOTHER_USER} {PROBE} stranger.json")),
        probe(masters, format!("{AS_ANOTHER_USER} {PROBE} masters.json")),
        probe(agent, format!("{AS_ANOTHER_USER} {PROBE} agent.json")),
        probe_as_job(&site, masters),
        async {
            Report::read(&output(masters.command(PROBE).args(["masters.json", "TOKEN"]).env("TOKEN", &token)).await?)
        },
    )?;

    of_administrator.shows_that_the_probe_works();
    let mut faults = with_token.faults_of_job();
    for (who, report) in [
        ("a stranger", of_stranger),
        ("a user of the masters' machine", beside_masters),
        ("a user of the agent's machine", beside_agent),
        ("a task", of_task),
    ] {
        faults.extend(report.faults().map(|fault| format!("{who}: {fault}")));
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    let has = |kind: &str, start: &str| listeners.iter().any(|one| one.kind == kind && one.local.starts_with(start));
    assert!(has("u_str", "@proffer-job-") && has("tcp", &format!("{AGENT}:31")), "no supervisor: {listeners:?}");
    Ok(())
}

/// The masters' machine, the agent's and a stranger's.
async fn machines(site: &ManualCluster) -> Result<[Machine<'_>; 3]> {
    let at = |name: &str| site.home().join(name).display().to_string();
    site.run("slurm link bin").await?;
    std::os::unix::fs::symlink(site.binary(), at("bin/proffer"))?;
    fs::copy(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/security/namespaces/probe.py"), at("probe.py"))?;
    let variables = [
        ("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", at("bin"))),
        ("PROFFER_MASTER", format!("{MASTERS}:5050")),
        ("PROFFER_MARATHON", format!("{MASTERS}:8080")),
        ("PROFFER_BATCH", format!("{MASTERS}:8081")),
    ];
    // What a real machine would have by itself, so that the printed command can run as it is.
    let of_agent = [
        variables[0].clone(),
        ("PROFFER_MASTER", String::new()),
        ("XDG_CONFIG_HOME", at("no-logins")),
        ("PROFFER_AGENT_DIR", at("agent")),
        ("PROFFER_AGENT_HOSTNAME", AGENT.to_owned()),
        ("PROFFER_AGENT_RESOURCES", "cpus:8;mem:8192;ports:[31000-31999]".to_owned()),
        ("PROFFER_AGENT_STOP_TASKS", "true".to_owned()),
        ("PROFFER_DOCKER_SOCKET", at("no-engine")),
    ];
    let network = Network::enter()?;
    let masters = Machine::new(site, network.add(1, site.home()).await?, &variables);
    let agent = Machine::new(site, network.add(2, site.home()).await?, &of_agent);
    let stranger = Machine::new(site, network.add(3, site.home()).await?, &variables);
    Ok([masters, agent, stranger])
}

/// Returns the processes in the order in which they are to end.
async fn start_roles(masters: &Machine<'_>, agent: &Machine<'_>) -> Result<Vec<Process>> {
    let mut roles = vec![masters.start("master", &format!("proffer master --listen {MASTERS}:5050 --dir master"))?];
    masters.eventually("proffer whoami", "administrator").await?;
    roles.push(agent.start("agent", &masters.run("proffer token create agent").await?)?);
    for (role, flags) in [
        (Role::Marathon, "8080"),
        (Role::Batch, "8081"),
        (Role::HaproxyGen, "9092 --stop-haproxy"),
        (Role::Dns, "53 --forward none"),
    ] {
        let name = role.name();
        let token = masters.run(&format!("proffer {}", role.token_command())).await?;
        roles.push(
            masters.start(name, &format!("proffer {name} --join {token} --dir {name} --listen {MASTERS}:{flags}"))?,
        );
    }
    for (line, text) in [("proffer agents", AGENT), ("proffer app list", ""), ("sinfo", AGENT)] {
        masters.eventually(line, text).await?;
    }
    roles.reverse();
    Ok(roles)
}

/// Starts an app behind HAProxy, and a job that is in the second of its steps.
async fn start_work(site: &ManualCluster, masters: &Machine<'_>) -> Result<()> {
    let token =
        masters.run(&format!("proffer user add {OWNER} --may jobs,deploy:/ --unix-user daemon --quiet")).await?;
    let app = json!({
        "id": format!("/{OWNER}/web"), "cpus": 0.1, "mem": 32, "labels": {"HAPROXY_GROUP": "external"},
        "cmd": format!("echo {GREETING} > index.html; exec busybox httpd -f -p $PORT0"),
        "portDefinitions": [{"port": 10000}],
    });
    fs::write(site.home().join("app.json"), app.to_string())?;
    output(masters.command("proffer apply -f app.json").env("PROFFER_TOKEN", &token)).await?;
    let script = "srun true; srun sh -c 'echo second > step; exec sleep 1000'";
    let mut sbatch = masters.command_in(&mailbox(site)?, &format!("sbatch -J {OWNER} --wrap"));
    output(sbatch.arg(script).env("PROFFER_TOKEN", &token)).await?;
    delivered(&mailbox(site)?.join("step")).await?;
    masters.eventually(&format!("curl --silent --max-time 5 http://{MASTERS}:10000/"), GREETING).await?;
    masters.eventually(&format!("dig +short @{MASTERS} leader.proffer"), MASTERS).await
}

/// Writes down what the probe tries on a machine: all listeners in reach, all pages, and the files of all roles.
fn write_plan(site: &ManualCluster, name: &str, machine: &Machine<'_>, listeners: &[Listener]) -> Result<()> {
    let listeners: Vec<_> = listeners.iter().filter_map(|listener| listener.seen_from(machine)).collect();
    let of_work = [&format!("/v2/apps/{OWNER}/web"), "/v1/jobs/1", "/haproxy?stats"].map(str::to_owned);
    let pages: BTreeSet<String> =
        Role::ALL.into_iter().flat_map(Role::pages).map(str::to_owned).chain(of_work).collect();
    let directories = match name {
        "masters" => vec!["config", "master", "marathon", "batch", "haproxy-gen", "dns"],
        "agent" => vec!["agent"],
        _ => Vec::new(),
    };
    let mut files = Vec::new();
    for directory in directories {
        let below = files_below(&site.home().join(directory));
        ensure!(!below.is_empty(), "{directory} has no files");
        files.extend(below);
    }
    let roles = PORTS.map(|port| format!("{MASTERS}:{port}"));
    let plan = json!({"listeners": listeners, "roles": roles, "pages": pages, "files": files});
    Ok(fs::write(site.home().join(format!("{name}.json")), plan.to_string())?)
}

/// What a job of another user gets without its token, and with it.
async fn probe_as_job(site: &ManualCluster, masters: &Machine<'_>) -> Result<(Report, Report)> {
    let token = masters.run("proffer user add nosy --may jobs --unix-user bin --quiet").await?;
    let mailbox = mailbox(site)?;
    let script = format!(
        "cd {}; {PROBE} agent.json > mailbox/without 2>&1 & \
         {PROBE} agent.json PROFFER_TASK_TOKEN > mailbox/with 2>&1; wait",
        site.home().display()
    );
    let mut submit = masters.command(&format!("proffer job submit --wait -J {PROBING_JOB} -- sh -c"));
    output(submit.arg(script).env("PROFFER_TOKEN", token)).await?;
    let read = |name: &str| Report::read(&fs::read_to_string(mailbox.join(name))?);
    Ok((read("without")?, read("with")?))
}
