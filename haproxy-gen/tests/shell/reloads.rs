//! Connections, routes and templates across reloads and restarts, with a real HAProxy.

use crate::{
    api::FakeApi,
    balancer::{Balancer, server},
    steering::{app, ask_haproxy, update, with_all_versions, worker},
};
use harness::{ports::own_port, wait::until};
use serde_json::{Value, json};
use std::{fs, path::PathBuf};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// Sends a request on an open connection, and reads until the expected body or the end of the connection.
async fn request(connection: &mut TcpStream, headers: &str, expected: &str) -> String {
    connection.write_all(format!("GET / HTTP/1.1\r\nhost: web.org\r\n{headers}\r\n").as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    while !answer.ends_with(format!("\r\n\r\n{expected}").as_bytes()) {
        assert!(connection.read_buf(&mut answer).await.unwrap() > 0, "{}", String::from_utf8_lossy(&answer));
    }
    String::from_utf8(answer).unwrap()
}

async fn connect(app: &Value) -> TcpStream {
    let port = u16::try_from(app["portDefinitions"][0]["port"].as_u64().unwrap()).unwrap();
    TcpStream::connect(("127.0.0.1", port)).await.unwrap()
}

#[harness::test(multi_thread)]
async fn a_connection_outlasts_many_reloads() {
    with_all_versions(many_reloads).await;
}

async fn many_reloads(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let one = server("one").await;
    let mut apps = vec![app("db", &[one], json!({"HAPROXY_0_VHOST": ""}))];
    api.has(&apps);
    let flags = ["--reload-interval", "0s", "--maxconn", "100"];
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &flags).await;
    let stream = api.stream().await;
    balancer.loads().await;
    let mut connection = connect(&apps[0]).await;
    request(&mut connection, "", "one").await;
    for number in 1..=22 {
        apps.push(app(&format!("app{number}"), &[one], json!({})));
        api.has(&apps);
        stream.send_event(Some(&format!("1-{number}")), &json!({"eventType": "events_lost"}));
        let is_loaded = async || (balancer.loads().await > number).then_some(());
        until("HAProxy has reloaded", is_loaded).await.unwrap();
    }
    request(&mut connection, "", "one").await;
    assert!(!balancer.ask("/_haproxy_getconfig").await.contains("hard-stop-after"));
    balancer.mentions("/metrics", "proffer_haproxy_gen_old_workers 1\n").await;
    drop(connection);
    balancer.stop().await;
}

#[harness::test(multi_thread)]
async fn an_old_worker_sends_no_request_to_a_stopped_instance() {
    with_all_versions(last_requests).await;
}

async fn last_requests(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let one = server("one").await;
    let two = server("two").await;
    // A slow machine must not run into the limit for idle connections.
    let head = include_str!("../../core/templates/head.cfg").replace("http-request 30s", "http-request 10m");
    let templates = directory.path().join("templates");
    fs::create_dir(&templates).unwrap();
    fs::write(templates.join("head.cfg"), head).unwrap();
    let web = app("web", &[one], json!({"HAPROXY_0_STICKY": "true"}));
    api.has(std::slice::from_ref(&web));
    let flags = ["--templates", templates.to_str().unwrap()];
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &flags).await;
    let stream = api.stream().await;
    balancer.loads().await;
    let mut connection = connect(&web).await;
    let answer = request(&mut connection, "", "one").await;
    let cookie = answer.split_once("set-cookie: ").and_then(|(_, rest)| rest.split(';').next()).unwrap();
    let old = worker(&balancer, None).await;
    let config = balancer.ask("/_haproxy_getconfig").await;
    let variable = config.split_once("acl redirected var(").and_then(|(_, rest)| rest.split(')').next()).unwrap();

    api.has(&[web, app("other", &[two], json!({}))]);
    stream.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
    balancer.serves("other.org", "two").await;
    stream.send_event(Some("1-2"), &update("web", two, "TASK_RUNNING"));
    stream.send_event(Some("1-3"), &update("web", one, "TASK_KILLED"));
    let is_gone = async || (!balancer.ask("/_haproxy_getconfig").await.contains(&format!(":{one} "))).then_some(());
    until("the instance is gone", is_gone).await.unwrap();
    // An old worker that is slow to answer is only redirected in a later round.
    let master = directory.path().join("master.sock");
    let question = format!("@!{old} get var {variable};quit");
    let is_redirected = async || ask_haproxy(&master, &question)?.contains(&format!("_{two}>")).then_some(());
    until("the old worker is redirected", is_redirected).await.unwrap();
    let answer = request(&mut connection, &format!("cookie: {cookie}\r\n"), "two").await;
    assert!(answer.contains("connection: close"), "the old worker answers: {answer}");
    balancer.stop().await;
}

#[harness::test(multi_thread)]
async fn owners_and_good_templates_outlast_a_restart() {
    with_all_versions(restart).await;
}

async fn restart(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let templates = directory.path().join("templates");
    fs::create_dir(&templates).unwrap();
    let api = FakeApi::start().await;
    let one = server("one").await;
    let two = server("two").await;
    let web = app("web", &[one], json!({}));
    api.has(std::slice::from_ref(&web));
    let flags = ["--templates", templates.to_str().unwrap()];
    let http = own_port().unwrap();
    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &flags).await;
    balancer.serves("web.org", "one").await;
    balancer.stop().await;

    fs::write(templates.join("backend.cfg"), "backend {{ service.name }}\n  balnace x\n").unwrap();
    let port = web["portDefinitions"][0]["port"].to_string();
    let blog = app("blog", &[two], json!({"HAPROXY_0_PORT": port, "HAPROXY_0_VHOST": "web.org,blog.org"}));
    api.has(&[web.clone(), blog]);
    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &flags).await;
    balancer.serves("blog.org", "two").await;
    assert_eq!(balancer.get("web.org").await.as_deref(), Some("one"));
    request(&mut connect(&web).await, "connection: close\r\n", "one").await;
    balancer.mentions("/status", "balnace").await;
    fs::write(templates.join("backend.cfg"), "").unwrap();
    balancer.mentions("/status", "backend.cfg is empty").await;
    balancer.stop().await;
}

#[harness::test(multi_thread)]
async fn a_service_is_pending_until_its_reload() {
    with_all_versions(pending_service).await;
}

async fn pending_service(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let one = server("one").await;
    let apps = ["old", "new"].map(|name| app(name, &[one], json!({})));
    api.has(&apps[..1]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &["--reload-interval", "10m"]).await;
    let stream = api.stream().await;
    balancer.loads().await;
    api.has(&apps);
    stream.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
    let status =
        balancer.shows("it has both apps", |status| (status["source"]["apps"] == 2).then(|| status.clone())).await;
    let listed = |key: &str| status[key].as_array().into_iter().flatten().map(|one| &one["app"]).collect::<Vec<_>>();
    assert_eq!(["services", "pendingServices"].map(listed), [["/old"], ["/new"]]);
    balancer.stop().await;
}
