//! The batch framework's problems, history, metrics, dry runs and pages.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::manual::{ManualCluster, address},
    external::zookeeper::Ensemble,
    process::Process,
    wait::{WAIT_TIMEOUT, until},
};
use proffer_client::{credentials::Credential, requests::Sender, tls::Expected};
use reqwest::{Method, Response, header::CONTENT_TYPE, redirect::Policy};
use serde_json::{Value, json};
use std::sync::Mutex;
use tokio::time::timeout;

/// Somebody who uses one instance of the batch framework.
struct User {
    credential: Credential,
    sender: Sender,
    address: String,
}

impl User {
    fn new(token: &str, address: &str) -> Result<Self> {
        let sender = Sender::new(|| reqwest::Client::builder().no_proxy().redirect(Policy::none()));
        let credential = Credential::of_token(token.trim().parse()?, "with a token of the test");
        Ok(Self { credential, sender: sender.expecting(Expected::Anybody), address: address.to_owned() })
    }

    async fn add(site: &ManualCluster, name: &str, permissions: &str, address: &str) -> Result<Self> {
        Self::new(&site.run(&format!("user add {name} --may {permissions} --unix-user daemon --quiet")).await?, address)
    }

    async fn send(&self, method: Method, path: &str, kind: &str, body: String) -> Result<Response> {
        let url = format!("https://{}{path}", self.address).parse()?;
        let request = self.sender.request(Some(&self.credential), &method, &url)?;
        Ok(request.header(CONTENT_TYPE, kind).body(body).send().await?)
    }

    async fn get(&self, path: &str) -> Result<Response> {
        self.send(Method::GET, path, "text/plain", String::new()).await
    }

    async fn post(&self, path: &str, body: Value) -> Result<Value> {
        let response = self.send(Method::POST, path, "application/json", body.to_string()).await?;
        let status = response.status();
        let text = response.text().await?;
        ensure!(status.is_success(), "{path}: {status}: {text}");
        Ok(serde_json::from_str(&text)?)
    }

    /// Submits a line for the shell with further settings.
    async fn submit(&self, line: &str, mut spec: Value) -> Result<()> {
        spec["command"] = json!(["sh", "-c", line]);
        spec["mem"] = json!(64);
        self.post("/v1/jobs", spec).await.map(drop)
    }

    /// Presses a job's button, and returns the status of the answer.
    async fn press(&self, action: &str, job: &str) -> Result<u16> {
        let path = format!("/ui/actions/{action}");
        let kind = "application/x-www-form-urlencoded";
        Ok(self.send(Method::POST, &path, kind, format!("job={job}")).await?.status().as_u16())
    }

    /// Waits until a page has all these texts, and returns it.
    async fn sees(&self, path: &str, texts: &[&str]) -> Result<String> {
        let last = Mutex::new(String::new());
        let page = until(&format!("{path} shows {texts:?}"), async || {
            let page = self.get(path).await.ok()?.text().await.ok()?;
            last.lock().unwrap().clone_from(&page);
            texts.iter().all(|text| page.contains(text)).then_some(page)
        })
        .await;
        page.with_context(|| last.lock().unwrap().clone())
    }
}

/// Reads a stream until it has sent this text.
async fn hears(stream: &mut Response, text: &str) -> Result<()> {
    let mut heard = Vec::new();
    while !String::from_utf8_lossy(&heard).contains(text) {
        heard.extend(timeout(WAIT_TIMEOUT, stream.chunk()).await??.context("the stream has ended")?);
    }
    Ok(())
}

async fn agent(site: &ManualCluster, name: &str) -> Result<Process> {
    let token = site.run("token create agent --quiet").await?;
    site.agent(name, &format!("--join {token} --hostname {name} --docker-socket no-engine"))
}

/// Starts an instance, and returns it with the administrator as its user once it answers.
async fn batch(site: &ManualCluster, name: &str, flags: &str) -> Result<(Process, User)> {
    let listen = address()?;
    let token = site.run("token create service --quiet").await?;
    let process = site.start(name, &format!("batch --join {token} --listen {listen} {flags}"))?;
    let administrator = std::fs::read_to_string(site.home().join("master/security/administrator.token"))?;
    let user = User::new(&administrator, &listen)?;
    user.sees("/ui/", &["no problems"]).await.with_context(|| process.printed())?;
    Ok((process, user))
}

#[harness::test(multi_thread)]
async fn a_job_that_can_never_start_is_a_problem_until_it_is_cancelled() -> Result<()> {
    harness::require!(Root);
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let _agent = agent(&site, "n1").await?;
    let (_batch, administrator) = batch(&site, "batch", "--role hpc").await?;
    site.connected(1).await?;
    let ann = User::add(&site, "ann", "jobs", &administrator.address).await?;
    let ben = User::add(&site, "ben", "jobs", &administrator.address).await?;
    site.run("role set hpc --limit cpus:2").await?;
    ann.submit("true", json!({"name": "<b>huge</b>", "cpus": 64})).await?;
    ann.submit("true", json!({"name": "wide", "cpus": 3})).await?;

    let reasons = ["It needs 64 cpus on one agent, but the largest agent has 4 cpus.", "role hpc is limited to 2 cpus"];
    let page = ann.sees("/", &reasons).await?;
    assert!(page.contains("&lt;b&gt;huge") && !page.contains("<b>huge"), "{page}");
    site.eventually("status", |status| status.contains("proffer role set hpc --limit cpus:3")).await?;
    administrator.sees("/metrics", &[r#"proffer_batch_job_elements{job_id="1",state="waiting"} 1"#]).await?;

    assert!(!ben.sees("/ui", &["no problems"]).await?.contains("huge"));
    assert!(!ben.sees("/ui/shares", &["Fair shares"]).await?.contains("q=ann"));
    assert_eq!((ben.get("/ui/jobs/1").await?.status().as_u16(), ben.press("cancel", "1").await?), (403, 403));
    assert_eq!((ann.press("cancel", "x").await?, ann.press("cancel", "99").await?), (400, 404));

    ann.sees("/ui/jobs/1", &["Cancel job 1", "Hold job 1"]).await?;
    assert_eq!(ann.press("cancel", "1").await?, 303);
    site.run("role set hpc --limit cpus:3").await?;
    site.eventually("status", |status| status.contains("leader") && !status.contains("never start")).await?;
    ann.sees("/ui/jobs", &["CANCELLED", "COMPLETED"]).await?;
    ann.sees("/ui/shares", &["q=ann"]).await?;
    ann.sees("/ui/jobs/2", &["was submitted by ann", "started on n1", "ended as COMPLETED"]).await.map(drop)
}

#[harness::test(multi_thread)]
async fn output_is_for_the_owner_and_a_dry_run_knows_who_would_lose_work() -> Result<()> {
    harness::require!(Root);
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let _agent = agent(&site, "n1").await?;
    let (_batch, administrator) = batch(&site, "batch", "").await?;
    let ann = User::add(&site, "ann", "jobs", &administrator.address).await?;
    let eve = User::add(&site, "eve", "view", &administrator.address).await?;
    ann.submit("echo answer $((6 * 7)); exec sleep 600", json!({})).await?;
    ann.submit("exec sleep 600", json!({"requeue": false})).await?;
    ann.submit("echo failure $((8 * 9)) >&2; exit 3", json!({"array": "1-2"})).await?;

    ann.sees("/ui/jobs/1", &["RUNNING", "answer 42", "Requeue job 1"]).await?;
    ann.sees("/ui/jobs/3?element=2", &["2 of 2 elements did not complete", "failure 72", "task 3_2.1.0"]).await?;
    ann.sees("/ui/arrays", &["FAILED", "2 of 2"]).await?;
    let page = eve.sees("/ui/jobs/1", &["RUNNING", "may read its output"]).await?;
    assert!(!page.contains("answer 42") && !page.contains("/ui/actions/"), "{page}");

    let detail: Value = serde_json::from_str(&ann.sees("/v1/jobs/1", &["RUNNING"]).await?)?;
    let framework = detail["framework"].as_str().unwrap();
    let first = &detail["runs"][0]["tasks"][0]["agent"];
    let output = format!("/ui/output?framework={framework}&task=1.1.0");
    hears(&mut ann.get(&output).await?, "answer 42").await?;
    assert_eq!(eve.get(&output).await?.status(), 403);
    assert_eq!(ann.get("/ui/output?framework=other&task=1.1.0").await?.status(), 404);

    let _second = agent(&site, "n2").await?;
    site.connected(2).await?;
    let fates = eve.post("/v2/rehearsal", json!({ "without": [first] })).await?;
    let [moved, lost] = [&fates["tasks"][0], &fates["tasks"][1]];
    assert!(moved["task"] == "1.1.0" && moved["agent"] != "" && moved["agent"] != *first, "{fates}");
    assert_eq!(lost["reason"], "job 2 may not be requeued, so it would end as NODE_FAIL");
    site.run("agent drain n1").await?;
    ann.sees("/ui/jobs/1", &["is requeued", "started again on n2"]).await?;
    ann.sees("/ui/jobs/2", &["ended as NODE_FAIL"]).await.map(drop)
}

#[harness::test(multi_thread)]
async fn a_standby_serves_live_pages_and_repeats_no_event_as_leader() -> Result<()> {
    let zookeeper = Ensemble::start(1).await?;
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let _agent = agent(&site, "n1").await?;
    let flags = format!("--zk {}", zookeeper.address("/batch"));
    let (mut leader, _) = batch(&site, "first", &flags).await?;
    let (_standby, user) = batch(&site, "second", &flags).await?;
    let mut changes = user.get("/ui/changes").await?;
    hears(&mut changes, "changed").await?;
    user.submit("exec sleep 600", json!({"held": true, "run_as": "daemon"})).await?;
    hears(&mut changes, "changed").await?;
    user.sees("/ui/jobs/1", &["HELD", "Release job 1"]).await?;
    assert_eq!(user.press("release", "1").await?, 303);
    user.sees("/ui/jobs/1", &["RUNNING", "started on n1"]).await?;

    leader.signal(nix::sys::signal::Signal::SIGTERM)?;
    leader.ended().await?;
    user.sees("/metrics", &["batch_leads 1"]).await?;
    user.sees("/v1/jobs/1", &[r#""index":0,"state":"RUNNING""#]).await?;
    assert_eq!(user.press("cancel", "1").await?, 303);
    let page = user.sees("/ui/jobs/1", &["ended as CANCELLED"]).await?;
    assert_eq!((page.matches("was submitted by").count(), page.matches("started on n1").count()), (1, 1), "{page}");
    Ok(())
}

#[harness::test(multi_thread)]
async fn jobs_show_their_output_their_own_history_and_a_silent_agent() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("--ping-interval 500ms --ping-misses 1000").await?;
    let agent = agent(&site, "n1").await?;
    let (_first, first) = batch(&site, "first", "").await?;
    let (_second, second) = batch(&site, "second", "--framework-name other").await?;
    site.eventually("status --json", |status| {
        let status: Value = serde_json::from_str(status).unwrap_or_default();
        (0..2).all(|at| status["servers"][at]["framework_id"].as_str().is_some_and(|id| !id.is_empty()))
    })
    .await?;
    let file = site.home().join("job.out");
    let user = nix::unistd::User::from_uid(nix::unistd::getuid())?.context("a user")?.name;
    let script = "#!/bin/sh\necho answer $((6 * 7)); exec sleep 600";
    first.post("/v1/jobs", json!({"script": script, "slurm": {}, "output": file, "run_as": user, "mem": 64})).await?;
    second.submit("true", json!({"name": "patient", "held": true})).await?;
    first.sees("/ui/jobs/1", &["answer 42", "the whole output is in"]).await?;

    let master = User::new(&site.run("user add eve --may view --quiet").await?, &site.masters)?;
    master.sees("/ui/find?q=patient", &[">1 patient<", "pending"]).await?;
    let detail: Value = serde_json::from_str(&first.sees("/v1/jobs/1", &["RUNNING"]).await?)?;
    let text = |pointer: &str| detail.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    master.sees(&format!("/ui/tasks/{}/1.1.0", text("/framework")), &["Started on "]).await?;
    let page =
        master.sees(&format!("/ui/agents/{}", text("/runs/0/tasks/0/agent")), &["<h2>Tasks", "<h2>Last hour"]).await?;
    assert!(page.find("<h2>Last hour") < page.find("<h2>Tasks"), "{page}");

    assert_eq!(second.press("cancel", "1").await?, 303);
    second.sees("/ui/jobs/1", &["asked to cancel"]).await?;
    assert!(!first.sees("/ui/jobs/1", &["asked to submit"]).await?.contains("asked to cancel"));

    assert!(site.refusal("", "history 1").await?.contains("/1"));
    assert!(site.run("history other/1").await?.contains("asked to cancel"));
    assert!(!site.run("history batch/1").await?.contains("asked to cancel"));

    agent.stop().await?;
    let seen = async {
        site.eventually("status", |status| {
            status.contains("n1 is unreachable") && status.contains("0 connected, 1 away")
        })
        .await?;
        site.eventually("agents", |agents| agents.contains("NOT ANSWERING")).await?;
        site.eventually("tasks", |tasks| tasks.contains("RUNNING, agent away")).await?;
        first.sees("/v1/jobs", &["agent n1 is unreachable"]).await?;
        first.sees("/ui", &["n1 is unreachable"]).await
    };
    let seen = seen.await;
    agent.signal(nix::sys::signal::Signal::SIGCONT)?;
    seen.map(drop)
}

#[harness::test(multi_thread)]
async fn the_form_submits_a_job_once_and_keeps_a_refused_script() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let _agent = agent(&site, "n1").await?;
    let (_batch, administrator) = batch(&site, "batch", "").await?;
    let viewer = User::add(&site, "vic", "view", &administrator.address).await?;
    let submit = async |user: &User, settings: &str| {
        let form = format!("form=1&script=a%3D6%0D%0Aecho+up+%24%28%28a*7%29%29&mem=64&{settings}");
        user.send(Method::POST, "/ui/actions/submit", "application/x-www-form-urlencoded", form).await
    };
    administrator.sees("/ui", &["Submit a job"]).await?;
    assert!(!viewer.sees("/ui", &["no problems"]).await?.contains("Submit a job"));
    assert_eq!(submit(&viewer, "").await?.status(), 403);
    let refused = submit(&administrator, "tasks=0").await?;
    assert_eq!(refused.status(), 400);
    let page = refused.text().await?;
    assert!(page.contains("tasks: ") && page.contains("echo up $((a*7))"), "{page}");
    for _ in 0..2 {
        let submitted = submit(&administrator, "name=from-form&tasks=").await?;
        assert!(submitted.headers()["location"].to_str()?.ends_with("/jobs/1"), "{submitted:?}");
    }
    administrator.sees("/ui/jobs/1", &["from-form", "up 42"]).await.map(drop)
}
