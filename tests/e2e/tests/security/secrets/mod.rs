//! Marked secrets are given to a cluster that logs everything, and turn up nowhere.

mod places;
mod search;

use crate::security::{
    client::Client,
    cluster::{Cluster, Role},
    support::{delivered, files_below, mailbox, output, task_user, words},
};
use access::token::{SECRET_DIGITS, Token};
use anyhow::{Result, ensure};
use e2e::{
    cluster::manual::{ManualCluster, address},
    external::{postgres::Postgres, zookeeper::Ensemble},
    process::Process,
    wait::until,
};
use search::{LANDMARK, Piece, Secret, faults, read};
use serde_json::{Value, json};
use std::{fs, path::Path};

const ZOOKEEPER_PASSWORD: &str = "planted-for-zookeeper";
const DATABASE_PASSWORD: &str = "planted-for-postgres";
const WRONG_PASSWORD: &str = "planted-and-wrong";
const FETCH_PASSWORD: &str = "planted-for-fetching";
const APP_VARIABLE: &str = "planted-in-an-app";
const SECRET_FILE: &str = "planted-in-a-file";
const JOB_VARIABLE: &str = "planted-in-a-job";

/// A user who owns nothing, so that only the directory of users has the name.
const VIEWER: &str = "idle-onlooker";

#[harness::test]
async fn planted_secrets_turn_up_nowhere() -> Result<()> {
    let (ensemble, postgres) =
        tokio::try_join!(Ensemble::start_with(1, "preAllocSize=64"), Postgres::start(DATABASE_PASSWORD))?;
    let cluster = start(&ensemble, &postgres).await?;
    let (_files, uri) = serve_file(&cluster.site).await?;
    let owner = cluster.add_user("joe", &format!("--may developer --unix-user {}", task_user()?)).await?;
    let viewer = cluster.add_user(VIEWER, "--may viewer").await?;
    let wrong = Token { secret: "5ec2e7".repeat(SECRET_DIGITS / 6), ..owner.parse()? }.reveal();
    let of_app = deploy(&cluster, &owner, &uri).await?;
    let (of_job, key) = submit(&cluster, &owner).await?;
    let errors = provoke_errors(&cluster, (&owner, &wrong), &uri).await?;
    let tokens = [cluster.site.run(Role::Master.token_command()).await?, of_app, of_job, owner, viewer.clone(), wrong];
    let mut secrets = tokens.iter().chain(&cluster.tokens).map(|token| secret_of(token)).collect::<Result<Vec<_>>>()?;
    secrets.extend([ZOOKEEPER_PASSWORD, DATABASE_PASSWORD, WRONG_PASSWORD, SECRET_FILE].map(named));

    secrets.push(("the key of a job".to_owned(), key));

    // The frameworks have to store the definitions of apps and jobs, with their variables and addresses.
    let not_stored = [&secrets[..], &["PRIVATE KEY", VIEWER].map(named)].concat();
    let mut found = faults("ZooKeeper", &read(files_below(ensemble.directory())), &not_stored)?;
    secrets.extend([FETCH_PASSWORD, APP_VARIABLE, JOB_VARIABLE].map(named));
    found.extend(faults("error messages", &errors, &secrets)?);
    for (place, pieces) in places::all(&cluster, &postgres, &viewer).await? {
        found.extend(faults(place, &pieces, &secrets)?);
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}

fn named(secret: &str) -> Secret {
    (secret.to_owned(), secret.to_owned())
}

/// The end of a token. The beginning of a task's secret only says which task it is.
fn secret_of(token: &str) -> Result<Secret> {
    let Token { kind, secret, .. } = token.parse()?;
    Ok((format!("a token of the kind {kind}"), secret[secret.len() - SECRET_DIGITS / 2..].to_owned()))
}

/// Every password and token is passed as an argument, where it is most exposed.
async fn start(ensemble: &Ensemble, postgres: &Postgres) -> Result<Cluster> {
    let site = ManualCluster::new()?;
    fs::create_dir_all(site.home().join("secrets/landmark"))?;
    fs::write(site.home().join("secrets/landmark/password"), SECRET_FILE)?;
    let zookeeper = |path| format!("zk://proffer:{ZOOKEEPER_PASSWORD}@{}/{LANDMARK}-{path}", ensemble.hosts()[0]);
    let right = postgres.url(DATABASE_PASSWORD);
    let wrong = postgres.url(WRONG_PASSWORD);
    let flags = |role| match role {
        Role::Master => format!("--zk {} --history {right}", zookeeper("master")),
        Role::Agent => format!("--master {} --attributes rack:{LANDMARK}", zookeeper("master")),
        Role::Marathon => format!("--zk {} --history {right} --secrets-dir secrets", zookeeper("marathon")),
        Role::Batch => format!("--zk {} --history {wrong}", zookeeper("batch")),
        Role::HaproxyGen | Role::Dns | Role::Docker => format!("--master {}", zookeeper("master")),
    };
    Cluster::start(site, &Role::ALL[1..], |role| format!("--log debug {}", flags(role))).await
}

/// A web server, and the address of its file with a password in it.
async fn serve_file(site: &ManualCluster) -> Result<(Process, String)> {
    harness::require!(Program("busybox"));
    let directory = mailbox(site)?;
    let listen = address()?;
    fs::write(directory.join("file"), "content")?;
    let server =
        Process::start("httpd", &directory, Path::new("busybox"), &words(&format!("httpd -f -p {listen}")))?.watched();
    until("the web server listens", async || tokio::net::TcpStream::connect(&listen).await.ok()).await?;
    Ok((server, format!("http://joe:{FETCH_PASSWORD}@{listen}/file")))
}

/// Starts an app with secrets, and one whose download fails. Returns the token of the first one's task.
async fn deploy(cluster: &Cluster, owner: &str, uri: &str) -> Result<String> {
    let owner = Client::of_token(owner)?;
    let report = mailbox(&cluster.site)?.join("app");
    let app = json!({
        "id": "/landmark/web", "cpus": 0.1, "mem": 32, "portDefinitions": [], "fetch": [{"uri": uri}],
        "cmd": format!("echo $PLAIN $FILED $PROFFER_TASK_TOKEN > {}; exec sleep 1000", report.display()),
        "env": {"PLAIN": APP_VARIABLE, "FILED": {"secret": "password"}},
        "secrets": {"password": {"source": "file:landmark/password"}},
    });
    let broken = json!({
        "id": "/landmark/broken", "cmd": "true", "portDefinitions": [], "backoffSeconds": 300,
        "env": {"PLAIN": APP_VARIABLE}, "fetch": [{"uri": format!("{uri}-missing")}],
    });
    owner.ask("PUT", &cluster.at(Role::Marathon, "/v2/apps"), &json!([app, broken])).await?;
    let page = cluster.at(Role::Marathon, "/v2/apps/landmark/broken");
    let has_failed = |answer: &Value| answer["app"]["lastTaskFailure"].is_object();
    until("the download fails", async || owner.get(&page).await.ok().filter(has_failed)).await?;
    token_in(&report, &[APP_VARIABLE, SECRET_FILE]).await
}

/// Starts a job that has a secret in the environment of `sbatch` and passes it on to a step. Returns its token
/// and its key.
async fn submit(cluster: &Cluster, owner: &str) -> Result<(String, String)> {
    let site = &cluster.site;
    let directory = mailbox(&cluster.site)?;
    site.run("slurm link bin").await?;
    let script = "echo $PROFFER_STEP_KEY > key; srun sh -c 'echo $EXPORTED $PROFFER_TASK_TOKEN > job; exec sleep 1000'";
    let mut sbatch = tokio::process::Command::new(site.home().join("bin/sbatch"));
    sbatch.args(["-J", LANDMARK, "--wrap", script]).current_dir(&directory).env_clear().envs(site.environment());
    sbatch.env("PATH", format!("{}/bin:/usr/bin:/bin", site.home().display())).env("EXPORTED", JOB_VARIABLE);
    output(sbatch.env("PROFFER_TOKEN", owner).env("PROFFER_BATCH", cluster.address(Role::Batch))).await?;
    Ok((token_in(&directory.join("job"), &[JOB_VARIABLE]).await?, delivered(&directory.join("key")).await?))
}

/// The token at the end of a task's report, which shows that the task got its secrets.
async fn token_in(report: &Path, secrets: &[&str]) -> Result<String> {
    let mut words = words(&delivered(report).await?);
    let token = words.pop().unwrap_or_default();
    ensure!(words == secrets, "the task got {words:?}");
    Ok(token)
}

/// What commands and servers say when a secret is wrong, or stands in the wrong place.
async fn provoke_errors(cluster: &Cluster, (owner, wrong): (&str, &str), uri: &str) -> Result<Vec<Piece>> {
    let agent = "agent --dir refused --listen 127.0.0.1:0 --docker-socket no-engine --log debug";
    let master = "master --dir refused --listen 127.0.0.1:0";
    let lines = [
        (wrong, "tasks".to_owned()),
        (&format!("{wrong}x"), "tasks".to_owned()),
        (owner, format!("run --name {LANDMARK} --fetch {uri}-missing -- true")),
        (owner, format!("run --user {LANDMARK} --env PLAIN={APP_VARIABLE} -- true")),
        (owner, format!("whoami {wrong}")),
        (owner, format!("token withdraw {wrong}")),
        ("", format!("{agent} --join {}", wrong.replace(".user.", ".agent."))),
        ("", format!("{agent} --join {wrong}x")),
        ("", format!("{agent} --jion {wrong}")),
        ("", format!("{agent} --jion={wrong}")),
        ("", format!("{agent} --join{wrong}")),
        ("", format!("{agent} {wrong}")),
        ("", format!("{master} --history mysql://proffer:{WRONG_PASSWORD}@127.0.0.1/audit")),
        ("", format!("{master} --zk zk://proffer:{WRONG_PASSWORD}@127.0.0.1:port/proffer")),
    ];
    let mut said = Vec::new();
    for (token, line) in lines {
        let refusal = cluster.site.refusal(token, &line).await?;
        said.push((line, refusal.into_bytes()));
    }
    for role in Role::ALL {
        let response = Client::of_token(wrong)?.send("GET", &cluster.at(role, "/metrics"), &Value::Null).await?;
        ensure!(response.status() == 401, "{role:?}: {response:?}");
        said.push((format!("the refusal of {}", role.name()), response.bytes().await?.to_vec()));
    }
    Ok(said)
}
