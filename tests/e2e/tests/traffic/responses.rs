//! An app that passes its health check but answers with errors, behind a real HAProxy.

use anyhow::{Context, Result};
use e2e::{
    clients::load::Load,
    cluster::Plan,
    ports::Ports,
    roles::{
        balancer::{Balancer, web},
        marathon::Marathon,
    },
    wait::until,
};
use harness::hosts;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

/// A web server that answers with 503 after 50 ms.
const FAILING: &str = r#"mkdir cgi-bin
cat >cgi-bin/index.cgi <<'END'
#!/bin/sh
sleep 0.05; printf 'Status: 503 Down\r\n\r\n'
END
chmod +x cgi-bin/index.cgi; exec /bin/busybox httpd -f -p $PORT0"#;

async fn counter(balancer: &Balancer, name: &str) -> Option<f64> {
    let series = format!("proffer_haproxy_gen_app_{name}_total{{app=\"/web\"}} ");
    balancer.ask("/metrics").await.ok()?.lines().find_map(|line| line.strip_prefix(&series)?.parse().ok())
}

#[harness::test(multi_thread)]
async fn errors_become_metrics_charts_and_a_problem() -> Result<()> {
    let mut plan = Plan::agents(1, "");
    let ports = Ports::claim()?;
    let own = ports.of_agent(0, 1);
    let resources = format!("cpus:4;mem:1024;ports:[{}-{}]", own.start, own.end - 1);
    plan.agents[0] = ["--hostname", &hosts::name(1), "--resources", &resources].map(str::to_owned).into();
    let cluster = plan.start().await?;
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let api = &marathon.api;
    let balancer = Balancer::start(directory, cluster.binary(), &marathon.api.address).await?;
    let mut app = web("web", "1", 1);
    app["cmd"] = json!(FAILING);
    app["healthChecks"] = json!([{"protocol": "TCP", "intervalSeconds": 1}]);
    api.put("/v2/apps", &json!([app])).await?;
    balancer.served_by("/web", 1).await?;

    until("HAProxy serves it", async || counter(&balancer, "requests").await).await?;
    let load = Load::start(balancer.http, "web.org")?;
    let fails = |answer: &Value| (answer["requestsFail"] == true).then_some(());
    api.shows("the errors are noticed", "/v2/explain/web", fails).await?;
    let errors = load.outcome().await?.failures.len() as f64;
    let parts = ["requests fail", "Requests: last", "Errors (5xx): last 100 %", "Response time: last"];
    let has_all = |page: &String| parts.iter().all(|part| page.contains(part));
    until("the page has the charts", async || api.text("/ui/apps/web").await.ok().filter(has_all)).await?;

    // A new port needs a reload, after which HAProxy counts from zero.
    let workers = balancer.workers().await?;
    api.post("/v2/apps", &web("other", "1", 1)).await?;
    until("the new app is measured", async || balancer.ask("/metrics").await.ok()?.find("app=\"/other\"")).await?;
    assert_ne!(balancer.workers().await?, workers);
    // SIGHUP reloads too, and haproxy-gen keeps running.
    let workers = balancer.workers().await?;
    balancer.process.signal(Signal::SIGHUP)?;
    let is_new = |worker: &u32| !workers.contains(worker);
    until("SIGHUP has started a worker", async || balancer.workers().await.ok()?.into_iter().find(is_new)).await?;
    for name in ["requests", "responses", "errors"] {
        until(name, async || counter(&balancer, name).await.filter(|counted| *counted == errors)).await?;
    }
    assert!(counter(&balancer, "response_seconds").await.context("the response time")? > 0.0);
    Ok(())
}
