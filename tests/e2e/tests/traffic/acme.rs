//! Two load balancers get a certificate from a real ACME server, keep it while that is away, and get the next one.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Cluster, auth::logins_below, services::plan},
    external::pebble::{Pebble, Setup},
    ports::{Ports, own_port},
    process::Process,
    require,
    roles::{
        balancer::{Balancer, web},
        marathon::Marathon,
    },
    wait::{eventually, until},
};
use nix::sys::signal::Signal;
use reqwest::{Method, StatusCode};
use serde_json::json;
use std::{fs, path::Path, time::Duration};
use tokio::process::Command;

const HOST: &str = "web.org";

/// The renewal begins after two thirds of it.
const VALIDITY: Duration = Duration::from_secs(24);

/// Waits until both load balancers serve the app with the same valid certificate, other than this one.
async fn new_serial(pebble: &Pebble, balancers: &[Balancer; 2], old: &str) -> Result<String> {
    until("both load balancers have the certificate", || async {
        let first = pebble.get(HOST, balancers[0].https).await.ok()?;
        let second = pebble.get(HOST, balancers[1].https).await.ok()?;
        (first == second && first.0 == "1\n" && first.1 != old).then_some(first.1)
    })
    .await
}

/// Waits until this is so of what `proffer status` prints.
async fn status_shows(cluster: &Cluster, what: &str, is_so: impl Fn(&str) -> bool) -> Result<()> {
    until(what, || async {
        let mut command = Command::new(cluster.binary());
        command.arg("status").envs(cluster.auth.environment()).env("PROFFER_MASTER", &cluster.address);
        let output = command.envs([logins_below(cluster.directory.path())]).output().await.ok()?;
        let printed = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
        (!printed.is_empty() && is_so(&printed)).then_some(())
    })
    .await
}

/// Waits until the console lists the certificate with this state.
async fn console_shows(marathon: &Marathon, state: &str) -> Result<()> {
    let cells = [HOST, state, "/web"].map(|text| format!(">{text}<"));
    eventually(async || {
        let page = marathon.api.text("/ui/certificates").await?.replace("&#x2f;", "/");
        ensure!(cells.iter().all(|cell| page.contains(cell)), "{cells:?} are not all in {page}");
        Ok(())
    })
    .await
}

async fn challenge(balancer: &Balancer, host: &str) -> Result<(StatusCode, String)> {
    let url = format!("http://127.0.0.1:{}/.well-known/acme-challenge/a-token", balancer.http);
    let client = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()).build()?;
    let answer = client.get(url).header("host", host).send().await?;
    Ok((answer.status(), answer.text().await?))
}

fn contains(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains(&entry.path(), text)),
        Err(_) => path.is_file() && String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(text),
    }
}

#[harness::test(multi_thread)]
async fn a_label_gets_a_certificate_that_outlasts_failures_and_is_renewed() -> Result<()> {
    require!(Program("pebble"), Program("haproxy"));
    let ports = Ports::claim()?;
    let cluster = plan(1, &ports).start().await?;
    let directory = cluster.directory.path();
    let binary = cluster.binary();
    let http = own_port()?;
    let mut pebble = Pebble::start(directory, Setup { validity: VALIDITY, ..Setup::local(http) }).await?;
    let flags = pebble.flags();
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let mut marathon = Marathon::start("marathon", directory, binary, &cluster.address, &flags).await?;
    let second = directory.join("second");
    fs::create_dir(&second)?;
    let mut balancers = [
        Balancer::start_at(directory, binary, &marathon.api.address, http).await?,
        Balancer::start(&second, binary, &marathon.api.address).await?,
    ];

    let mut app = web("web", "1", 1);
    app["labels"] = json!({"HAPROXY_0_VHOST": "*.web.org", "HAPROXY_0_ACME": "true",
                           "HAPROXY_0_BIND_ADDR": "127.0.0.1", "HAPROXY_0_REDIRECT_TO_HTTPS": "true"});
    app["portDefinitions"] = json!([{"port": own_port()?}]);
    let (status, refusal) = marathon.api.ask(Method::POST, "/v2/apps", Some(&app)).await?;
    assert!(status.is_client_error() && refusal.to_string().contains("HAPROXY_0_ACME"), "{refusal}");
    app["labels"]["HAPROXY_0_VHOST"] = HOST.into();
    marathon.api.post("/v2/apps", &app).await?;
    new_serial(&pebble, &balancers, "").await?;
    pebble.kill().await?;

    let answer = challenge(&balancers[0], HOST).await?;
    assert!(answer.1.starts_with("a-token."), "{answer:?}");
    assert_eq!(challenge(&balancers[1], HOST).await?, answer);
    assert_eq!(challenge(&balancers[1], "other.org").await?.0, StatusCode::SERVICE_UNAVAILABLE);
    let report = json!({"hosts": {HOST: null}});
    assert_eq!(marathon.api.ask(Method::POST, "/v2/acme", Some(&report)).await?.0, StatusCode::FORBIDDEN);

    // The next leader knows the certificate, or it would not speak of a renewal. It has no flags for ACME.
    marathon.leave_out(&flags);
    marathon.restart().await?;
    balancers[1].restart(Signal::SIGKILL).await?;
    let warning = "/web cannot renew the certificate for web.org";
    status_shows(&cluster, "the failed renewal is a problem", |printed| printed.contains(warning)).await?;
    let old = pebble.serial(HOST, balancers[0].https).await?;
    assert_eq!(pebble.serial(HOST, balancers[1].https).await?, old);

    pebble.start_again().await?;
    marathon.api.post("/v2/apps/web/restart?force=true", &json!({})).await?;
    new_serial(&pebble, &balancers, &old).await?;
    status_shows(&cluster, "the problem is gone", |printed| !printed.contains(warning)).await?;

    let pem = fs::read_to_string(second.join("haproxy/acme/web.org.pem"))?;
    let key = pem.lines().skip_while(|line| !line.contains("PRIVATE KEY")).nth(2).context("a key")?;
    assert!(contains(&directory.join("marathon"), "shell/acme/certificates/web.org"));
    for place in ["marathon", "marathon.log", "haproxy-gen.log"] {
        assert!(!contains(&directory.join(place), key), "{place} has the key");
    }
    Ok(())
}

#[harness::test(multi_thread)]
async fn an_order_outlasts_a_busy_server_and_a_restart_and_is_replaced_early() -> Result<()> {
    require!(Program("pebble"), Program("haproxy"), Program("/usr/bin/python3"));
    let ports = Ports::claim()?;
    let cluster = plan(1, &ports).start().await?;
    let directory = cluster.directory.path();
    let binary = cluster.binary();
    let http = own_port()?;
    let port = own_port()?;
    let binding = Some(("kid", "c2VjcmV0IG9mIGF0IGxlYXN0IDMyIGJ5dGVzIG9mIGxlbmd0aA"));
    let pebble = Pebble::start(directory, Setup { binding, ..Setup::local(http) }).await?;
    let home = directory.join("pebble");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/traffic/python/busy_acme.py");
    fs::write(home.join("busy"), "")?;
    let front = Process::start(
        "front",
        &home,
        Path::new("/usr/bin/python3"),
        &[script.to_owned(), port.to_string(), pebble.server.clone()],
    )?;
    let count = |request: &str| front.printed().matches(request).count();
    until("the front listens", async || (count("listens") > 0).then_some(())).await?;
    let own = [
        format!("--acme-server=https://127.0.0.1:{port}/dir"),
        "--acme-eab-kid=kid".to_owned(),
        "--acme-email=ann@web.org".to_owned(),
    ];
    let flags = [&pebble.flags()[1..], &own, &[format!("--acme-eab-key={}==", binding.context("a key")?.1)]].concat();
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let mut marathon = Marathon::start("marathon", directory, binary, &cluster.address, &flags).await?;
    let balancer = Balancer::start_at(directory, binary, &marathon.api.address, http).await?;
    let mut app = web("web", "1", 1);
    app["labels"] = json!({"HAPROXY_0_VHOST": HOST, "HAPROXY_0_ACME": "true", "HAPROXY_0_BIND_ADDR": "127.0.0.1",
                           "HAPROXY_0_REDIRECT_TO_HTTPS": "true"});
    app["portDefinitions"] = json!([{"port": own_port()?}]);
    marathon.api.post("/v2/apps", &app).await?;

    status_shows(&cluster, "the download has failed", |printed| printed.contains("The next attempt is in 5")).await?;
    assert_eq!(marathon.api.get("/v2/certificates").await?[0]["state"], "failing");
    console_shows(&marathon, "failing").await?;
    let client = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()).build()?;
    let plain = async || client.get(format!("http://127.0.0.1:{http}/")).header("host", HOST).send().await.ok();
    until("a name without a certificate is not redirected", async || {
        plain().await.filter(|answer| answer.status() == 200)
    })
    .await?;

    fs::remove_file(home.join("busy"))?;
    marathon.leave_out(&flags);
    marathon.restart().await?;
    let other_than = async |old: &str| {
        until("a new certificate is served", async || {
            pebble.get(HOST, balancer.https).await.ok().map(|got| got.1).filter(|new| new != old)
        })
        .await
    };
    let first = other_than("").await?;
    assert_eq!(count("finalize-order"), 1, "{}", front.printed());

    // The front advises a renewal at once, which only the next leader follows.
    until("the server was asked for advice", async || (count("advice") > 0).then_some(())).await?;
    marathon.restart().await?;
    let second = other_than(&first).await?;
    let mut renew = Command::new(binary);
    renew
        .args(["certificate", "renew", "Web.Org."])
        .envs(cluster.auth.environment())
        .env("PROFFER_MASTER", &cluster.address);
    let renewed = renew.envs([logins_below(directory)]).output().await?;
    assert!(renewed.status.success(), "{renewed:?}");
    other_than(&second).await?;
    assert_eq!(count("finalize-order"), 3, "{}", front.printed());
    console_shows(&marathon, "valid").await
}
