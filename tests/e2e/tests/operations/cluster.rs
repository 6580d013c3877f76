//! The cluster under test with its apps, and the state to which it has to return after each operation.

use crate::manual::web_application;
use crate::operations::{
    changes::SETTINGS,
    jobs::Jobs,
    machine::Machine,
    record::Record,
    setup::Manual,
    visitors::{self, Visitors},
};
use anyhow::{Context, Result, ensure};
use e2e::{
    external::pebble::{Pebble, Setup},
    process::machine::TEST_HOST,
    site::{Shell, Site},
};
use harness::wait::eventually;
use proffer_client::datetime::now;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use serde_json::Value;
use std::{
    cell::RefCell,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    rc::Rc,
};

const HEALTH_CHECK: &str = r#"'healthChecks=[{"protocol":"HTTP","path":"/","intervalSeconds":1,"timeoutSeconds":10}]'"#;

/// The load balancer that the visitors and the ACME server use. The manual has a second one.
pub(crate) const BALANCER: &str = "10.0.0.7";

/// The agents have the suite's programs in this shared directory, and tasks leave their evidence there.
pub(crate) const PROGRAMS: &str = "/home/operations";

/// The site's certificate on the load balancers.
const CERTIFICATE: &str = "/etc/ssl/web.pem";

/// Returns the test's path to [`PROGRAMS`].
pub(super) fn install_programs(site: &Site) -> Result<PathBuf> {
    let directory = site.directory().join(PROGRAMS.trim_start_matches('/'));
    fs::create_dir(&directory)?;
    fs::set_permissions(&directory, PermissionsExt::from_mode(0o777))?;
    for source in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/operations/programs"))? {
        let source = source?;
        fs::write(directory.join(source.file_name()), fs::read(source.path())?)?;
    }
    Ok(directory)
}

/// The thousandths of one resource in a text such as `cpus:1;cpus(services):0.1`. Reserved amounts are listed apart.
pub(super) fn amount(resources: &Value, name: &str) -> u64 {
    let of_part = |part: &str| part.strip_prefix(name)?.rsplit_once(':')?.1.parse::<f64>().ok();
    let parts = resources.as_str().unwrap_or_default().split(';');
    (parts.filter_map(of_part).sum::<f64>() * 1000.0).round() as u64
}

pub(crate) struct Cluster {
    pub(crate) manual: Manual,
    pub(crate) pebble: Pebble,
    pub(crate) machines: Vec<Machine>,
    /// The administrator on a laptop, who knows one master's address.
    pub(crate) user: Shell,
    pub(crate) visitors: Rc<Visitors>,
    pub(crate) record: Rc<RefCell<Record>>,
    pub(crate) jobs: Jobs,
    /// The test's path to [`PROGRAMS`].
    pub(crate) evidence: PathBuf,
    /// The site's last good certificate, with its key, as PEM.
    pub(crate) certificate: String,
    /// The number of instances that the site should have.
    pub(crate) instances: usize,
    pub(crate) has_extra_app: bool,
    /// The number of rows that the database should have.
    pub(crate) rows: usize,
}

impl Cluster {
    /// Sets it up, and deploys the manual's shop, the site, the stream and the database.
    pub(crate) async fn start() -> Result<Self> {
        e2e::require!(Program("pebble"));
        let site = Site::start().await?;
        let user = site.add("laptop", "10.0.0.2").await?;
        let evidence = install_programs(&site)?;
        let pebble =
            Pebble::start(site.directory(), Setup { host: TEST_HOST, sites: (BALANCER, 80), ..Setup::local(80) })
                .await?;
        let mut manual = Manual::new(&user, &pebble)?;
        let machines = manual.set_up_all_but_one_agent().await?;
        let mut cluster = Self {
            manual,
            pebble,
            visitors: Rc::new(Visitors::of(BALANCER)?),
            jobs: Jobs::new(&user, evidence.join("elements")),
            record: Rc::default(),
            certificate: String::new(),
            instances: 2,
            has_extra_app: false,
            rows: 0,
            machines,
            user,
            evidence,
        };
        eventually(async || cluster.expect_all_servers().await).await?;
        Box::pin(cluster.check_joining()).await?;
        let user = &cluster.user;
        Box::pin(web_application::follow(&user.home(), &cluster.pebble, BALANCER, async |line| user.run(line).await))
            .await?;
        let second = "curl -q --fail --cacert roots.pem --connect-to ::10.0.0.6:";
        eventually(async || cluster.user.run(&format!("{second} https://{}/", web_application::HOST)).await).await?;
        cluster.certificate = cluster.new_certificate().await?;
        cluster.install_certificate(&cluster.certificate)?;
        for kind in ["secret", "config"] {
            cluster.set(kind, "first").await?;
        }
        let fields = format!("instances=2 labels.HAPROXY_0_SSL_CERT={CERTIFICATE} {SETTINGS}");
        cluster.add_app("web", &fields).await?;
        // Its connection never ends by itself, so each stop takes the whole drain time. The load balancer has to
        // learn of the replacement in that time, because the visitor reconnects at once.
        cluster.add_app("stream", "labels.PROFFER_DRAIN_SECONDS=6 labels.VIP_0=/stream:81").await?;
        cluster.add_database().await?;
        cluster.add_row().await?;
        Ok(cluster)
    }

    /// Deploys an app, and waits until the load balancer serves it.
    pub(crate) async fn add_app(&self, name: &str, fields: &str) -> Result<()> {
        let app = format!("cmd='exec python3 -I {PROGRAMS}/web.py {PROGRAMS}' cpus=0.1 mem=64");
        let label = format!("labels.HAPROXY_0_VHOST={name}.test");
        self.user.run(&format!("proffer app add /{name} {app} {HEALTH_CHECK} {label} {fields}")).await?;
        eventually(async || self.visitors.get(&format!("http://{name}.test/")).await).await.map(drop)
    }

    /// A new key and its certificate, in this order.
    pub(crate) async fn new_certificate(&self) -> Result<String> {
        let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout -";
        Ok(self.user.run(&format!("openssl req -x509 {key} -subj /CN=web.test -days 90")).await? + "\n")
    }

    /// Writes the site's certificate file in place, as simple renewal scripts do.
    pub(crate) fn install_certificate(&self, text: &str) -> Result<()> {
        let mut balancers = self.machines.iter().filter(|machine| machine.runs("haproxy-gen"));
        Ok(balancers.try_for_each(|machine| fs::write(machine.shell.path(CERTIFICATE), text))?)
    }

    pub(crate) async fn expect_certificate(&self) -> Result<()> {
        self.visitors.expect_certificate(&CertificateDer::from_pem_slice(self.certificate.as_bytes())?).await
    }

    pub(crate) async fn json(&self, command: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.user.run(&format!("proffer {command} --json")).await?)?)
    }

    /// The id and the host of each running instance of the site.
    pub(crate) async fn site_instances(&self) -> Result<Vec<[String; 2]>> {
        let app = self.json("app show /web").await?;
        let running = app["tasks"].as_array().into_iter().flatten().filter(|task| task["state"] == "TASK_RUNNING");
        Ok(running.map(|task| ["id", "host"].map(|key| task[key].as_str().unwrap_or_default().to_owned())).collect())
    }

    /// Waits until every instance of the site answers through the load balancer, and no request fails any more.
    pub(crate) async fn wait_for_site(&self) -> Result<()> {
        eventually(async || {
            let instances = self.site_instances().await?;
            let recently = now() - 2_000;
            ensure!(instances.len() == self.instances, "{} instances should run, not {instances:?}", self.instances);
            let record = self.record.borrow();
            let answers = |[id, _]: &[String; 2]| record.answers.get(id).is_some_and(|time| *time > recently);
            ensure!(instances.iter().all(answers), "not all of {instances:?} answer: {:?}", record.failures.last());
            let failure = record.failures.iter().chain(&record.cuts).find(|(time, _)| time.end > recently);
            ensure!(failure.is_none(), "requests fail: {failure:?}");
            Ok(())
        })
        .await
    }

    /// Fails unless every agent is connected, and every other server has reported.
    pub(crate) async fn expect_all_servers(&self) -> Result<()> {
        let status = self.user.attempt("proffer status --json").await?;
        let status: Value = serde_json::from_str(&status.output).with_context(|| format!("{status:?}"))?;
        let servers = status["servers"].as_array().into_iter().flatten().filter(|server| server["down"].is_null());
        // A login node is not among the cluster's machines here.
        let servers = servers.filter(|server| server["role"] != "login-node");
        // The leading master is not in the list.
        let present = 1 + servers.count() as u64 + status["cluster"]["agents"]["connected"].as_u64().unwrap_or(0);
        let started = self.machines.iter().map(|machine| machine.roles().len() as u64).sum::<u64>();
        ensure!(present == started, "{present} of {started} servers are there: {status}");
        Ok(())
    }

    /// Fails unless tasks have all CPUs of every agent.
    async fn expect_full(&self) -> Result<()> {
        let agents = self.json("agents").await?;
        let is_full = |agent: &&Value| amount(&agent["used"], "cpus") >= amount(&agent["total"], "cpus");
        let full = agents.as_array().into_iter().flatten().filter(is_full);
        let started = self.machines.iter().filter(|machine| machine.runs("agent"));
        ensure!(full.count() == started.count(), "the cluster is not full: {agents}");
        Ok(())
    }

    /// Waits until all servers are back, `proffer status` lists no problem, and the site works.
    pub(crate) async fn wait_for_health(&self) -> Result<()> {
        eventually(async || {
            self.expect_all_servers().await?;
            let problems = visitors::problems(&self.user).await?;
            ensure!(problems.is_empty(), "status lists {}", Value::from(problems));
            self.visitors.get("http://stream.test/").await?;
            self.expect_certificate().await
        })
        .await?;
        self.wait_for_site().await
    }

    /// Waits until the cluster is healthy and full.
    pub(crate) async fn wait_for_recovery(&self) -> Result<()> {
        self.wait_for_health().await?;
        eventually(async || self.expect_full().await).await
    }

    /// Waits until `proffer status` lists a problem whose JSON contains this text.
    pub(crate) async fn wait_for_problem(&self, text: &str) -> Result<()> {
        eventually(async || {
            let problems = Value::from(visitors::problems(&self.user).await?).to_string();
            ensure!(problems.contains(text), "status does not mention {text}: {problems}");
            Ok(())
        })
        .await
    }
}
