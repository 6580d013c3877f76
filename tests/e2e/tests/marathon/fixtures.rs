//! Marathon's published examples, sent to a running server: a table of files and what became of them.
//!
//! The agents have no Docker engine and no way out, so that nothing is downloaded: what needs either fails, and says so.

use crate::marathon::published::{Kind, examples, kind};
use anyhow::{Context, Result};
use e2e::{
    cluster::{Cluster, Plan},
    roles::marathon::{Api, Marathon},
    wait::until,
};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use std::{collections::BTreeSet, fmt::Write as _, fs, os::unix::fs::PermissionsExt, path::Path};

/// Where nobody listens.
const NOWHERE: &str = "http://127.0.0.1:9";

/// In the place of Python 2, whose web server many examples start: it only stays.
const PYTHON: &str = "#!/bin/sh\nexec sleep 1000\n";

/// Agents that are large enough for every example.
async fn cluster(programs: &Path) -> Result<Cluster> {
    let python = programs.join("python");
    fs::write(&python, PYTHON).context("write a program")?;
    fs::set_permissions(&python, fs::Permissions::from_mode(0o755)).context("let the program be run")?;
    let path = std::env::var("PATH").unwrap_or_default();
    let mut plan = Plan::agents(5, "cpus:64;mem:65536;disk:65536;ports:[1-65535]");
    for (index, flags) in plan.agents.iter_mut().enumerate() {
        flags.extend(["--docker-socket", "/nowhere", "--hostname"].map(str::to_owned));
        flags.push(format!("agent{index}"));
    }
    plan.environment = vec![("PATH".to_owned(), format!("{}:{path}", programs.display()))];
    for name in ["http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY"] {
        plan.environment.push((name.to_owned(), NOWHERE.to_owned()));
    }
    for name in ["no_proxy", "NO_PROXY"] {
        plan.environment.push((name.to_owned(), String::new()));
    }
    plan.start().await
}

/// Which request an example is for; none: it is no definition.
fn request(name: &str, body: &Value) -> Option<(Method, &'static str)> {
    match kind(name, body) {
        Kind::App => Some((Method::POST, "/v2/apps")),
        Kind::Apps if !name.ends_with("_patch.json") => Some((Method::PUT, "/v2/apps")),
        Kind::Group if matches!(body["id"].as_str(), None | Some("/")) => Some((Method::PUT, "/v2/groups")),
        Kind::Group => Some((Method::POST, "/v2/groups")),
        Kind::Pod => Some((Method::POST, "/v2/pods")),
        Kind::Apps | Kind::Answer | Kind::Schema => None,
    }
}

/// A refusal, with everything that it names.
fn refused(status: StatusCode, answer: &Value) -> String {
    let mut text = format!("{} {}", status.as_u16(), answer["message"].as_str().unwrap_or_default());
    for detail in answer["details"].as_array().into_iter().flatten() {
        for error in detail["errors"].as_array().into_iter().flatten() {
            let _ = write!(
                text,
                "\n    {}: {}",
                detail["path"].as_str().unwrap_or_default(),
                error.as_str().unwrap_or_default()
            );
        }
    }
    text
}

/// Why apps and pods fail; none does yet: nothing.
async fn failures(api: &Api) -> Option<String> {
    let apps = api.get("/v2/apps?embed=apps.lastTaskFailure").await.ok()?;
    let pods = api.get("/v2/pods::status").await.ok()?;
    let of_apps = apps["apps"].as_array()?.iter().map(|app| &app["lastTaskFailure"]["message"]);
    let of_pods = pods.as_array()?.iter().map(|pod| &pod["terminationHistory"][0]["message"]);
    let messages: BTreeSet<String> = of_apps.chain(of_pods).filter_map(Value::as_str).map(without_names).collect();
    (!messages.is_empty()).then(|| messages.into_iter().collect::<Vec<_>>().join("; "))
}

/// A message without what it quotes: which of several files is missed first is chance.
fn without_names(message: &str) -> String {
    message.split('"').step_by(2).collect::<Vec<_>>().join("…")
}

/// What becomes of the only deployment.
async fn outcome(api: &Api) -> Result<String> {
    until("the deployment is done, or tasks of it fail", || async {
        // In this order: what was deployed may fail later.
        let failures = failures(api).await;
        let is_done = api.get("/v2/deployments").await.ok()?.as_array()?.is_empty();
        if is_done { Some("is deployed".to_owned()) } else { Some(format!("fails: {}", failures?)) }
    })
    .await
}

/// An example as it is sent. The pod with a volume has no health check, so without DC/OS's Python, its deployment would race
/// with its failure. Agents create missing host directories, so these move below the test's own.
fn runnable(name: &str, text: &[u8], directory: &Path) -> Vec<u8> {
    let mut text = String::from_utf8_lossy(text).into_owned();
    for path in ["/var/lib/docker", "/var/data/", "/hdd/"] {
        text = text.replace(&format!("\"{path}"), &format!("\"{}{path}", directory.display()));
    }
    if name.ends_with("/persistent-volume-pod.json") {
        text = text.replace("/opt/mesosphere/bin/python", "python");
    }
    text.into_bytes()
}

async fn send(api: &Api, name: &str, text: &[u8], directory: &Path) -> Result<Option<String>> {
    let body = serde_json::from_slice(text).unwrap_or_default();
    let Some((method, path)) = request(name, &body) else { return Ok(None) };
    let (status, answer) = api.send(method, path, Some(runnable(name, text, directory))).await?;
    if !status.is_success() {
        return Ok(Some(refused(status, &answer)));
    }
    let outcome = outcome(api).await.with_context(|| name.to_owned())?;
    api.delete("/v2/groups?force=true").await?;
    api.settles().await?;
    Ok(Some(format!("{} {outcome}", status.as_u16())))
}

#[harness::test]
async fn published_examples_are_deployed_or_refused_for_a_reason() -> Result<()> {
    let programs = harness::directory("files")?;
    let cluster = cluster(programs.path()).await?;
    let marathon = Marathon::start(
        "marathon",
        cluster.directory.path(),
        cluster.binary(),
        &cluster.address,
        &["--role", "services"],
    )
    .await?;
    let mut table = String::new();
    for (name, text) in examples(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/marathon")) {
        if let Some(outcome) = send(&marathon.api, &name, &text, programs.path()).await? {
            writeln!(table, "{name}\n    {outcome}")?;
        }
    }
    insta::with_settings!({ prepend_module_to_snapshot => false }, { insta::assert_snapshot!("examples", table) });
    Ok(())
}
