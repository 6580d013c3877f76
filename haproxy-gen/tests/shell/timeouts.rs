//! HAProxy closes a connection that is idle for longer than its label allows, and no other.

use crate::{
    api::FakeApi,
    balancer::{Balancer, serve},
    steering::{app, with_all_versions},
};
use axum::{Router, body::Body, routing::get};
use futures::{StreamExt, stream};
use harness::{
    ports::own_port,
    wait::{WAIT_TIMEOUT, until},
};
use proffer_server::shutdown::CancellationToken;
use serde_json::{Value, json};
use std::{convert::Infallible, path::PathBuf, time::Duration};
use tokio::time::{sleep, timeout};

/// Long enough that a busy machine does not make a busy connection look idle.
const SHORT: &str = "8s";
const TICK: Duration = Duration::from_millis(100);

#[harness::test(multi_thread)]
async fn only_idle_connections_end_at_their_timeout() {
    Box::pin(with_all_versions(idle_and_busy)).await;
}

/// A server whose answers end with `done` after `finish`. Until then, only `/busy` keeps sending.
async fn instance(finish: &CancellationToken) -> u16 {
    let answer = |tick: Duration| {
        let finish = finish.clone();
        get(move || async move {
            let ticks = stream::repeat(".").then(move |dot| async move {
                sleep(tick).await;
                dot
            });
            let parts = stream::iter(["."]).chain(ticks.take_until(finish.cancelled_owned()));
            Body::from_stream(parts.chain(stream::iter(["done"])).map(Ok::<_, Infallible>))
        })
    };
    let streams = Router::new().route("/busy", answer(TICK)).route("/idle", answer(Duration::MAX));
    serve(streams.route("/silent", get(std::future::pending::<()>)).route("/", get(|| async {}))).await
}

async fn idle_and_busy(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let finish = CancellationToken::new();
    let instance = instance(&finish).await;
    let [http, tcp, patient] = [(); 3].map(|()| own_port().unwrap());
    let service = |id: &str, port: u16, mut labels: Value| {
        labels["HAPROXY_0_PORT"] = port.to_string().into();
        app(id, &[instance], labels)
    };
    let mut tunnel = service("tcp", tcp, json!({"HAPROXY_0_MODE": "tcp", "HAPROXY_0_TIMEOUT_TUNNEL": SHORT}));
    tunnel["labels"].as_object_mut().unwrap().remove("HAPROXY_0_VHOST");
    let api = FakeApi::start().await;
    api.has(&[
        service("http", http, json!({"HAPROXY_0_TIMEOUT_SERVER": SHORT})),
        service("patient", patient, json!({"HAPROXY_0_TIMEOUT_SERVER": "1h"})),
        tunnel,
    ]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    let ask = |port: u16, path: &str| reqwest::get(format!("http://127.0.0.1:{port}{path}"));
    for port in [http, tcp, patient] {
        until("the port is served", || async { ask(port, "/").await.ok()?.error_for_status().ok() }).await.unwrap();
    }

    // These are opened first, so they are older than the timeout when the idle ones have ended.
    let mut lasting = Vec::new();
    for (port, path) in [(http, "/busy"), (tcp, "/busy"), (patient, "/idle")] {
        lasting.push(ask(port, path).await.unwrap());
    }
    let is_cut = |port: u16| async move { ask(port, "/idle").await.unwrap().text().await.is_err() };
    let ends = Box::pin(async { tokio::join!(ask(http, "/silent"), is_cut(http), is_cut(tcp)) });
    let (unanswered, is_http_cut, is_tcp_cut) = timeout(WAIT_TIMEOUT, ends).await.expect("idle connections end");
    assert_eq!((unanswered.unwrap().status().as_u16(), is_http_cut, is_tcp_cut), (504, true, true));
    finish.cancel();
    for answer in lasting {
        assert!(answer.text().await.unwrap().ends_with("done"));
    }
    balancer.stop().await;
}
