//! The proxy for stable addresses with a real HAProxy, in a network of its own.

use crate::{
    api::FakeApi,
    balancer::{Balancer, server},
    listeners::isolated_runtime,
    steering::{app, with_all_versions},
};
use harness::{
    haproxies::haproxies,
    ports::own_port,
    wait::{WAIT_TIMEOUT, until},
};
use serde_json::{Value, json};
use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::timeout,
};

fn stable_app(id: &str, servers: &[u16], addresses: &str) -> Value {
    app(id, servers, json!({"PROFFER_STABLE_ADDRESSES": addresses}))
}

/// An instance that never closes a connection, like one on a machine that has died.
struct Instance {
    name: &'static str,
    listener: TcpListener,
    stable_port: u16,
}

impl Instance {
    async fn start(name: &'static str) -> Self {
        Self { name, listener: TcpListener::bind("127.0.0.1:0").await.unwrap(), stable_port: own_port().unwrap() }
    }

    fn app(&self) -> Value {
        let addresses = format!("{}:{} 127.18.0.1 0", self.name, self.stable_port);
        stable_app(self.name, &[self.listener.local_addr().unwrap().port()], &addresses)
    }

    /// The client's and the instance's end of a connection through the proxy.
    async fn connect(&self) -> (TcpStream, TcpStream) {
        let client = TcpStream::connect(("127.18.0.1", self.stable_port)).await.unwrap();
        (client, timeout(WAIT_TIMEOUT, self.listener.accept()).await.unwrap().unwrap().0)
    }
}

async fn assert_open((client, instance): &mut (TcpStream, TcpStream)) {
    instance.write_u8(1).await.unwrap();
    assert_eq!(timeout(WAIT_TIMEOUT, client.read_u8()).await.unwrap().unwrap(), 1);
}

#[harness::test]
fn an_old_worker_closes_the_connections_to_an_instance_that_is_gone() {
    harness::require!(NetworkNamespaces, Program("ip"));
    isolated_runtime().block_on(Box::pin(with_all_versions(instance_goes_after_a_reload)));
}

async fn instance_goes_after_a_reload(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let db = Instance::start("db").await;
    let cache = Instance::start("cache").await;
    let later = Instance::start("x").await;
    let mut apps = vec![db.app(), cache.app()];
    api.has(&apps);
    let flags = ["--stable-addresses", "127.18.0.0/16", "--drain-timeout", "0s", "--reload-interval", "0s"];
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &flags).await;
    let stream = api.stream().await;
    balancer.loads().await;
    let mut to_db = db.connect().await;
    let mut to_cache = cache.connect().await;

    apps.push(later.app());
    api.has(&apps);
    stream.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
    balancer.mentions("/metrics", "proffer_haproxy_gen_old_workers 1\n").await;
    assert_open(&mut to_db).await;

    apps[0]["tasks"] = json!([]);
    api.has(&apps);
    stream.send_event(Some("1-2"), &json!({"eventType": "events_lost"}));
    timeout(WAIT_TIMEOUT, to_db.0.read_u8()).await.expect("the connection is closed").unwrap_err();
    assert_open(&mut to_cache).await;
    drop(to_cache);
    balancer.stop().await;
}

#[harness::test]
fn a_program_on_all_addresses_blocks_a_whole_stable_address_until_it_listens_on_one() {
    harness::require!(NetworkNamespaces, Program("ip"));
    let haproxy = haproxies().remove(0);
    isolated_runtime().block_on(Box::pin(another_program_has_a_port(haproxy)));
}

async fn another_program_has_a_port(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    api.has(&[
        stable_app("web", &[server("web").await], "web:80 198.18.0.1 0, web:81 198.18.0.1 0"),
        stable_app("db", &[server("db").await], "db:81 198.18.0.2 0"),
    ]);
    let other_program = TcpListener::bind("0.0.0.0:80").await.unwrap();
    let flags = ["--stable-addresses", "198.18.0.0/16"];
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &flags).await;
    serves("198.18.0.2:81", "db").await;
    balancer.mentions("/status", "listens on port 80 of 198.18.0.1").await;
    // A route cannot tell ports apart.
    for address in ["198.18.0.1:80", "198.18.0.1:81"] {
        assert_eq!(TcpStream::connect(address).await.unwrap_err().kind(), ErrorKind::PermissionDenied, "{address}");
    }

    drop(other_program);
    let _on_one_address =
        until("the port is free", async || TcpListener::bind("127.0.0.1:80").await.ok()).await.unwrap();
    serves("198.18.0.1:80", "web").await;
    serves("198.18.0.1:81", "web").await;
    balancer.stop().await;
}

#[harness::test]
fn an_excluded_port_stays_free_for_a_server_that_starts_later() {
    harness::require!(NetworkNamespaces, Program("ip"));
    let haproxy = haproxies().remove(0);
    isolated_runtime().block_on(Box::pin(a_server_starts_after_the_proxy(haproxy)));
}

async fn a_server_starts_after_the_proxy(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    api.has(&[
        stable_app("web", &[server("web").await], "web:80 198.18.0.1 0"),
        stable_app("db", &[server("db").await], "db:81 198.18.0.2 0"),
    ]);
    let flags = ["--stable-addresses", "198.18.0.0/16", "--excluded-stable-ports", "80,443"];
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &flags).await;
    serves("198.18.0.2:81", "db").await;
    balancer.mentions("/status", "leaves port 80 to another server").await;
    let _server = TcpListener::bind("0.0.0.0:80").await.unwrap();
    assert_eq!(TcpStream::connect("198.18.0.1:80").await.unwrap_err().kind(), ErrorKind::PermissionDenied);
    balancer.stop().await;
}

#[harness::test]
fn a_service_port_and_a_stable_address_keep_their_ports_whichever_haproxy_starts_first() {
    harness::require!(NetworkNamespaces, Program("ip"));
    let haproxy = haproxies().remove(0);
    isolated_runtime().block_on(Box::pin(two_teams_want_each_others_ports(haproxy)));
}

/// Only one HAProxy runs at a time, so no listener tells it of the other's ports.
async fn two_teams_want_each_others_ports(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let [of_balancer, of_proxy] = ["balancer", "proxy"].map(|name| directory.path().join(name));
    let start = async |own: &Path, other: &Path, flags: [&str; 2]| {
        let flags = [flags, ["--other-haproxy-dir", other.to_str().unwrap()]].concat();
        Balancer::start(&haproxy, own, &api.address, &flags).await
    };
    let start_balancer = || start(&of_balancer, &of_proxy, ["--bind", "*"]);
    let start_proxy = || start(&of_proxy, &of_balancer, ["--stable-addresses", "198.18.0.0/16"]);
    let on_port = |port: &str| json!({"HAPROXY_0_PORT": port, "HAPROXY_0_BIND_ADDR": "*"});
    let mut apps = vec![
        app("shop", &[server("shop").await], on_port("81")),
        stable_app("db", &[server("db").await], "db:82 198.18.0.1 0"),
    ];
    api.has(&apps);
    for first in [start_balancer().await, start_proxy().await] {
        first.loads().await;
        first.looks_again().await;
        first.stop().await;
    }

    apps.push(app("late-shop", &[server("late-shop").await], on_port("82")));
    apps.push(stable_app("late-db", &[server("late-db").await], "late-db:81 198.18.0.2 0"));
    api.has(&apps);
    let proxy = start_proxy().await;
    proxy.mentions("/status", "the load balancer of this machine had port 81 first").await;
    serves("198.18.0.1:82", "db").await;
    drop(TcpListener::bind("0.0.0.0:81").await.unwrap());
    proxy.stop().await;
    let balancer = start_balancer().await;
    balancer.mentions("/status", "a stable address had port 82 first").await;
    serves("127.0.0.1:81", "shop").await;
    drop(TcpListener::bind("0.0.0.0:82").await.unwrap());
    balancer.stop().await;

    api.has(&apps[2..]);
    let balancer = start_balancer().await;
    let proxy = start_proxy().await;
    serves("127.0.0.1:82", "late-shop").await;
    serves("198.18.0.2:81", "late-db").await;
    tokio::join!(balancer.stop(), proxy.stop());
}

async fn serves(address: &str, expected: &str) {
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let answer = async || client.get(format!("http://{address}/")).send().await.ok()?.text().await.ok();
    assert_eq!(until(address, answer).await.unwrap(), expected);
}
