//! A web server that is kept running: scaled, broken, replaced by a new version and taken back, with every instance asked
//! each time.

use super::{
    clients::{Clients, RequestCounts},
    say,
    summary::Part,
};
use anyhow::{Context, Result, bail};
use cli_commands::services::{
    client::{Marathon, Request},
    deployment::wait::follow,
};
use marathon_lite_api::apps::{SingleApp, Task, TaskList};
use reqwest::{Client, Method};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The service.
const APP: &str = "demo/web";
/// Its name for those who ask HAProxy.
const HOST: &str = "demo.localhost";
/// How many instances there are at first, and then.
const FEW: usize = 2;
const MANY: usize = 4;
/// So many requests that failed are shown.
const FAILURES_SHOWN: usize = 3;
/// How long a sick instance may go on.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How often to check whether it is replaced.
const POLL: Duration = Duration::from_millis(100);
/// How long an instance may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// An instance that runs.
#[derive(Debug)]
struct Instance {
    id: String,
    /// `http://HOST:PORT`.
    url: String,
    healthy: bool,
}

pub(super) struct Service {
    marathon: Marathon,
    client: Client,
}

/// Runs the parts. `http` is where HAProxy listens, if there is one.
pub(super) async fn run(service: &Service, http: Option<u16>) -> Result<Vec<Part>> {
    say(&format!("a web server as a service, with {FEW} instances"));
    let deployed =
        service.part("service-deploy", FEW, "one", Request::new(Method::POST, "apps").json(definition()?)).await?;
    let mut traffic = Part::begin("service-traffic", 0);
    let clients = match http {
        Some(port) => Some(Clients::start(port, HOST).await?),
        None => None,
    };
    say(match clients {
        Some(_) => "clients now send requests to it through HAProxy",
        None => "no HAProxy: skipping the part with continuous requests",
    });
    say(&format!("scaling to {MANY} instances"));
    let scale = service.change(json!({"instances": MANY}));
    let scaled = service.part("service-scale", MANY, "one", scale).await?;
    let healed = service.replace_unhealthy("service-heal").await?;
    say("deploying a new version without downtime");
    let before = service.marathon.get::<SingleApp>(format!("apps/{APP}")).await?.app.value.version;
    let upgrade = service.change(json!({"env": {"VERSION": "two"}}));
    let upgraded = service.part("service-upgrade", MANY, "two", upgrade).await?;
    say("rolling back to the previous version");
    let back = service.change(json!({"version": before}));
    let taken_back = service.part("service-rollback", MANY, "one", back).await?;
    let mut parts = vec![deployed, scaled, healed, upgraded, taken_back];
    if let Some(clients) = clients {
        let RequestCounts { answers, failures } = clients.end().await?;
        say(&format!(
            "{} requests went through HAProxy meanwhile, {} of them failed",
            answers + failures.len(),
            failures.len()
        ));
        failures.iter().take(FAILURES_SHOWN).for_each(|failure| say(failure));
        traffic.did(answers);
        traffic.end(failures.is_empty());
        parts.push(traffic);
    }
    Ok(parts)
}

/// This same binary as a web server.
fn definition() -> Result<Value> {
    let program = proffer_os::program::own().context("cannot find this program's path")?;
    let check = json!({
        "protocol": "HTTP", "path": "/health", "intervalSeconds": 1, "timeoutSeconds": 5, "gracePeriodSeconds": 30,
        "maxConsecutiveFailures": 1,
    });
    Ok(json!({
        "id": APP, "args": [program, "demo-service"], "env": {"VERSION": "one"}, "cpus": 0.1, "mem": 16,
        "instances": FEW, "healthChecks": [check], "upgradeStrategy": {"minHealthySeconds": 1},
        "labels": {"HAPROXY_0_VHOST": HOST},
    }))
}

impl Service {
    pub(super) fn at(marathon: &str) -> Result<Self> {
        let marathon = Marathon::at(marathon)?;
        let client = Client::builder()
            .tls_certs_only([])
            .no_proxy()
            .timeout(ANSWER_TIMEOUT)
            .build()
            .context("cannot create an HTTP client")?;
        Ok(Self { marathon, client })
    }

    fn change(&self, body: Value) -> Request {
        Request::new(Method::PUT, format!("apps/{APP}")).json(body)
    }

    /// Changes the service, waits until that is done, and asks each instance which version it is.
    async fn part(&self, name: &'static str, instances: usize, version: &str, change: Request) -> Result<Part> {
        let mut part = Part::begin(name, instances);
        let deployment = self.marathon.ask(change).await?.deployment.context("a deployment")?;
        follow(&self.marathon, &deployment).await?;
        part.end(self.answers(instances, version).await?);
        Ok(part)
    }

    /// Makes an instance sick and waits until another one is in its place.
    pub(super) async fn replace_unhealthy(&self, name: &'static str) -> Result<Part> {
        let instances = self.instances().await?;
        let sick = instances.first().context("the service has no instance")?;
        say(&format!("making {} unhealthy", sick.id));
        let mut part = Part::begin(name, 1);
        self.client.post(format!("{}/break", sick.url)).send().await?.error_for_status()?;
        let begun = Instant::now();
        loop {
            let now = self.instances().await?;
            if now.iter().filter(|one| one.healthy).count() == MANY && now.iter().all(|one| one.id != sick.id) {
                break;
            }
            if begun.elapsed() > TIMEOUT {
                bail!("the unhealthy instance {} was not replaced in time", sick.id);
            }
            sleep(POLL).await;
        }
        say("it was replaced");
        part.end(self.answers(MANY, "one").await?);
        Ok(part)
    }

    /// The instances that run.
    async fn instances(&self) -> Result<Vec<Instance>> {
        let TaskList { tasks } = self.marathon.get(format!("apps/{APP}/tasks")).await?;
        let instance = |task: &Task| {
            Some(Instance {
                id: task.id.clone(),
                url: format!("http://{}:{}", task.host.as_ref()?, task.ports.first()?),
                healthy: task.is_healthy() == Some(true),
            })
        };
        Ok(tasks.iter().filter(|task| task.is_running()).filter_map(instance).collect())
    }

    /// Whether there are so many instances and each answers that it is this version.
    async fn answers(&self, count: usize, version: &str) -> Result<bool> {
        let instances = self.instances().await?;
        let mut right = 0;
        for instance in &instances {
            let answer = self.client.get(&instance.url).send().await?.text().await?;
            if answer == version {
                right += 1;
            } else {
                say(&format!("{} at {} answers {answer:?}, not {version:?}", instance.id, instance.url));
            }
        }
        say(&format!("{right} of {count} instances report version {version}"));
        Ok(right == count && instances.len() == count)
    }
}
