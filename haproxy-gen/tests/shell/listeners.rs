//! Where HAProxy listens by default, and what it logs there.

use crate::api::FakeApi;
use crate::balancer::{Balancer, options, server};
use crate::steering::{app, with_all_versions};
use harness::{
    ports::own_port,
    wait::{WAIT_TIMEOUT, until},
};
use nix::sched::{CloneFlags, unshare};
use serde_json::json;
use std::{
    path::{Path, PathBuf},
    process::Command,
};
use tokio::{net::UdpSocket, time::timeout};

#[harness::test]
fn all_addresses_are_both_families_and_requests_are_logged() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime().block_on(Box::pin(with_all_versions(requests_arrive_and_are_logged)));
}

#[harness::test]
fn another_program_on_ipv6_leaves_a_service_its_port_on_ipv4() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime().block_on(Box::pin(with_all_versions(ipv4_is_served_until_ipv6_is_free)));
}

#[harness::test]
fn a_haproxy_whose_directory_was_erased_is_stopped() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime().block_on(Box::pin(with_all_versions(|haproxy| the_abandoned_haproxy_stops(haproxy, erase))));
}

#[harness::test]
fn a_haproxy_whose_directory_was_moved_to_another_disk_is_replaced() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime()
        .block_on(Box::pin(with_all_versions(|haproxy| the_abandoned_haproxy_stops(haproxy, replace_by_copy))));
}

#[harness::test]
fn a_haproxy_whose_directory_has_become_a_link_to_another_disk_is_replaced() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime()
        .block_on(Box::pin(with_all_versions(|haproxy| the_abandoned_haproxy_stops(haproxy, replace_by_link))));
}

#[harness::test]
fn another_listener_is_a_problem_while_it_shares_a_port() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime().block_on(Box::pin(with_all_versions(a_shared_port_is_reported)));
}

fn erase(directory: &Path) {
    std::fs::remove_dir_all(directory).unwrap();
}

/// The copy has the process id, and sockets at which nothing listens.
fn replace_by_copy(directory: &Path) {
    let copy = directory.with_extension("copy");
    assert!(Command::new("cp").arg("-a").arg(directory).arg(&copy).status().unwrap().success());
    erase(directory);
    std::fs::rename(copy, directory).unwrap();
}

fn replace_by_link(directory: &Path) {
    replace_by_copy(directory);
    let moved = directory.with_extension("moved");
    std::fs::rename(directory, &moved).unwrap();
    std::os::unix::fs::symlink(moved, directory).unwrap();
}

async fn the_abandoned_haproxy_stops(haproxy: PathBuf, lose_sockets: fn(&Path)) {
    let files = harness::directory("files").unwrap();
    let directory = files.path().join("haproxy");
    let http = own_port().unwrap();
    let api = FakeApi::start().await;
    api.has(&[app("web", &[server("old").await], json!({}))]);
    let first = Balancer::start_leaving_haproxy(&haproxy, &directory, &api.address, http).await;
    first.serves("web.org", "old").await;
    first.stop().await;
    lose_sockets(&directory);

    api.has(&[app("web", &[server("new").await], json!({}))]);
    let second = Balancer::start_at(&haproxy, &directory, &api.address, http, &[]).await;
    second.serves("web.org", "new").await;
    let listeners = || proffer_os::listeners::all().into_iter().filter(|listener| listener.address.port() == http);
    until("only one HAProxy listens", async || (listeners().count() == 1).then_some(())).await.unwrap();
    second.serves("web.org", "new").await;
    second.stop().await;
}

async fn a_shared_port_is_reported(haproxy: PathBuf) {
    const TITLE: &str = "shares its ports with another program";
    let directory = harness::directory("files").unwrap();
    let http = own_port().unwrap();
    let api = FakeApi::start().await;
    api.has(&[app("web", &[server("one").await], json!({}))]);

    let exclusive = std::net::TcpListener::bind(("127.0.0.1", http)).unwrap();
    let options = options(&haproxy, directory.path(), &api.address, http, &[]);
    let refusal = Box::pin(haproxy_gen::run(options, Default::default(), |_| panic!("it is ready"))).await.unwrap_err();
    assert!(refusal.to_string().starts_with(&format!("--http-port: port {http} is in use")), "{refusal}");
    drop(exclusive);

    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &[]).await;
    balancer.serves("web.org", "one").await;
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).and_then(|()| socket.set_reuseport(true)).unwrap();
    socket.bind(([127, 0, 0, 1], http).into()).unwrap();
    let other_program = socket.listen(1).unwrap();
    balancer.mentions("/", TITLE).await;
    drop(other_program);
    until("the problem ends", async || (!balancer.ask("/").await.contains(TITLE)).then_some(())).await.unwrap();
    balancer.stop().await;
}

pub(crate) fn isolated_runtime() -> tokio::runtime::Runtime {
    // Other machines must not reach HAProxy. The runtime's threads inherit the namespace.
    unshare(CloneFlags::CLONE_NEWNET).unwrap();
    assert!(Command::new("ip").args(["link", "set", "lo", "up"]).status().unwrap().success());
    tokio::runtime::Runtime::new().unwrap()
}

async fn ipv4_is_served_until_ipv6_is_free(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let instance = server("one").await;
    let service = own_port().unwrap();
    let other_program = std::net::TcpListener::bind(("::1", service)).unwrap();
    let api = FakeApi::start().await;
    api.has(&[app("web", &[instance], json!({"HAPROXY_0_PORT": service.to_string(), "HAPROXY_0_BIND_ADDR": "*"}))]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    let get = |host: &'static str| async move {
        let answer = reqwest::get(format!("http://{host}:{service}/")).await.ok()?;
        answer.text().await.ok().filter(|text| text == "one")
    };
    until("the service port answers over IPv4", || get("127.0.0.1")).await.unwrap();
    balancer.mentions("/status", "only reachable over IPv4").await;
    drop(other_program);
    until("the service port answers over IPv6", || get("[::1]")).await.unwrap();
    balancer.stop().await;
}

async fn requests_arrive_and_are_logged(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let instance = server("one").await;
    let http = own_port().unwrap();
    let service = own_port().unwrap();
    let api = FakeApi::start().await;
    api.has(&[app("web", &[instance], json!({"HAPROXY_0_PORT": service.to_string(), "HAPROXY_0_BIND_ADDR": "*"}))]);
    let syslog = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let flags = ["--bind", "*", "--syslog", &format!("{} local0", syslog.local_addr().unwrap())];
    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &flags).await;
    balancer.serves("web.org", "one").await;
    for (host, client) in [("127.0.0.1", "127.0.0.1"), ("[::1]", "::1")] {
        for port in [http, service] {
            let request = reqwest::Client::new().get(format!("http://{host}:{port}/?from={port}"));
            assert_eq!(request.header("host", "web.org").send().await.unwrap().text().await.unwrap(), "one");
            let mut line = String::new();
            while !line.contains(&format!("GET /?from={port} ")) {
                let mut datagram = vec![0; 2048];
                let length = timeout(WAIT_TIMEOUT, syslog.recv(&mut datagram)).await.unwrap().unwrap();
                line = String::from_utf8_lossy(&datagram[..length]).into_owned();
            }
            let parts = [format!("]: {client}:"), format!("/127_0_0_1_{instance} "), " 200 ".to_owned()];
            assert!(parts.iter().all(|part| line.contains(part)), "{line}");
        }
    }
    balancer.stop().await;

    let directory = harness::directory("files").unwrap();
    let http = own_port().unwrap();
    let _other_program = std::net::TcpListener::bind(("::1", http)).unwrap();
    api.has(&[app("web", &[instance], json!({}))]);
    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &flags).await;
    balancer.serves("web.org", "one").await;
    balancer.stop().await;
}
