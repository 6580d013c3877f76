//! Instances that HAProxy cannot reach.

use crate::{
    api::FakeApi,
    balancer::{Balancer, server},
    steering::{app, ask_haproxy, update, with_all_versions},
};
use harness::{ports::own_port, wait::until_true};
use serde_json::json;
use std::path::PathBuf;

#[harness::test(multi_thread)]
async fn servers_that_do_not_work_are_avoided_and_reported() {
    with_all_versions(outages).await;
}

async fn outages(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let one = server("one").await;
    let dead = own_port().unwrap();
    // Nobody uses the port of /idle, and /empty has no instance although it should.
    let idle = app("idle", &[own_port().unwrap()], json!({"HAPROXY_0_VHOST": ""}));
    let mut empty = app("empty", &[], json!({}));
    empty["instances"] = json!(1);
    // It accepts connections, but does not speak TLS.
    let mut sick = app("sick", &[one], json!({}));
    sick["healthChecks"] =
        json!([{"protocol": "HTTPS", "portIndex": 0, "intervalSeconds": 1, "maxConsecutiveFailures": 0}]);
    sick["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
    api.has(&[app("half", &[one, dead], json!({})), app("down", &[dead], json!({})), idle, empty, sick]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    let stream = api.stream().await;
    balancer.loads().await;
    for _ in 0..6 {
        assert_eq!(balancer.get("half.org").await.as_deref(), Some("one"), "a refused connection is retried");
    }
    let reported = async || {
        balancer.get("empty.org").await;
        let page = balancer.ask("/").await;
        (page.matches("has no working server in HAProxy").count() >= 3 && page.contains("4 problems")).then_some(page)
    };
    let page = harness::wait::until("all four are reported", reported).await.unwrap();
    for reason in ["half are down", "connection refused", "s health check", "No instance is running and healthy"] {
        assert!(page.contains(reason), "{reason}: {page}");
    }
    stream.send_event(Some("1-1"), &update("down", one, "TASK_RUNNING"));
    balancer.mentions("/metrics", "proffer_haproxy_gen_services_down 2\n").await;
    balancer.stop().await;
}

#[harness::test(multi_thread)]
async fn a_server_is_not_deleted_while_a_request_waits_to_retry_it() {
    with_all_versions(deletion_during_retry).await;
}

async fn deletion_during_retry(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    let dead = own_port().unwrap();
    api.has(&[app("web", &[dead], json!({}))]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    let stream = api.stream().await;
    balancer.loads().await;
    let socket = directory.path().join("haproxy.sock");
    let server = format!("127_0_0_1_{dead}");
    let ask = |line| ask_haproxy(&socket, line).expect("HAProxy has not crashed");
    // In state 3, a session pauses between two attempts to connect.
    let has_retry = || ask("show sess").contains(" scb=[3,");
    let remove = async {
        until_true("a request waits to retry", has_retry).await;
        stream.send_event(Some("1-1"), &update("web", dead, "TASK_KILLED"));
        until_true("the server is deleted", || !ask("show servers state").contains(&server)).await;
        assert!(!has_retry(), "a request still waits to retry the deleted server");
    };
    tokio::select! {
        () = remove => {}
        () = async { loop { balancer.get("web.org").await; } } => {}
    }
    balancer.stop().await;
}
