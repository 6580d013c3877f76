//! Where HAProxy listens by default, and what it logs there.

use crate::api::FakeApi;
use crate::balancer::{Balancer, server};
use crate::steering::{app, with_all_versions};
use harness::{
    ports::own_port,
    wait::{WAIT_TIMEOUT, until},
};
use nix::sched::{CloneFlags, unshare};
use serde_json::json;
use std::{path::PathBuf, process::Command};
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

pub(crate) fn isolated_runtime() -> tokio::runtime::Runtime {
    // Other machines must not reach HAProxy. The runtime's threads inherit the namespace.
    unshare(CloneFlags::CLONE_NEWNET).unwrap();
    assert!(Command::new("ip").args(["link", "set", "lo", "up"]).status().unwrap().success());
    tokio::runtime::Runtime::new().unwrap()
}

async fn ipv4_is_served_until_ipv6_is_free(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let (instance, service) = (server("one").await, own_port().unwrap());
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
    let (instance, http, service) = (server("one").await, own_port().unwrap(), own_port().unwrap());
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

    let (directory, http) = (harness::directory("files").unwrap(), own_port().unwrap());
    let _other_program = std::net::TcpListener::bind(("::1", http)).unwrap();
    api.has(&[app("web", &[instance], json!({}))]);
    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &flags).await;
    balancer.serves("web.org", "one").await;
    balancer.stop().await;
}
