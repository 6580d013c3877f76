//! The requests of `docker run`, through the socket to a front that reports success before the output has ended.

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::Request,
    http::{StatusCode, header},
    response::Response,
    routing::post,
};
use docker_connect::Socket;
use hyper::{client::conn::http1, upgrade::Upgraded};
use hyper_util::rt::TokioIo;
use proffer_client::discovery::Instances;
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, UnixStream},
    sync::mpsc,
};

const FRAME: &[u8] = b"\x01\0\0\0\0\0\0\x05hello";

/// A container whose start has been answered.
struct Run {
    socket: Socket,
    /// The front's end of the attached stream.
    output: TokioIo<Upgraded>,
    /// The client's end of it.
    received: TokioIo<Upgraded>,
    waiting: Response,
}

async fn run(start_status: StatusCode) -> Run {
    let (sender, mut upgrades) = mpsc::unbounded_channel();
    let attach = async move |request: Request| {
        sender.send(hyper::upgrade::on(request)).unwrap();
        (StatusCode::SWITCHING_PROTOCOLS, [(header::CONNECTION, "Upgrade"), (header::UPGRADE, "tcp")])
    };
    // Like an engine's answer, this one has no length.
    let wait = async || Body::from_stream(Body::from(r#"{"StatusCode":0}"#).into_data_stream());
    let front = Router::new()
        .route("/v1.41/containers/web/attach", post(attach))
        .route("/v1.41/containers/web/wait", post(wait))
        .route("/v1.41/containers/web/start", post(async move || start_status));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    tokio::spawn(axum::serve(listener, front).into_future());
    let socket = Socket::within(None, Instances::at(vec![address]), false).await.unwrap();

    let attached = send(&socket, "attach?stderr=1&stdout=1&stream=1").await;
    let received = TokioIo::new(hyper::upgrade::on(attached).await.unwrap());
    let output = TokioIo::new(upgrades.recv().await.unwrap().await.unwrap());
    let waiting = send(&socket, "wait?condition=removed").await;
    assert_eq!(send(&socket, "start").await.status(), start_status);
    Run { socket, output, received, waiting }
}

async fn send(socket: &Socket, action: &str) -> Response {
    let stream = UnixStream::connect(socket.host().trim_start_matches("unix://")).await.unwrap();
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection.with_upgrades());
    let mut request = Request::post(format!("/v1.41/containers/web/{action}"));
    request = request.header(header::USER_AGENT, "Docker-Client/28.2.2 (linux)");
    if action.starts_with("attach") {
        request = request.header(header::CONNECTION, "Upgrade").header(header::UPGRADE, "tcp");
    }
    sender.send_request(request.body(Body::empty()).unwrap()).await.unwrap().map(Body::new)
}

async fn answer(waiting: Response) -> Value {
    serde_json::from_slice(&to_bytes(waiting.into_body(), usize::MAX).await.unwrap()).unwrap()
}

#[tokio::test]
async fn whole_output_keeps_the_exit_code() {
    let mut run = run(StatusCode::NO_CONTENT).await;
    run.output.write_all(FRAME).await.unwrap();
    run.output.shutdown().await.unwrap();
    let mut received = Vec::new();
    run.received.read_to_end(&mut received).await.unwrap();
    assert_eq!(received, FRAME);
    assert_eq!(answer(run.waiting).await["StatusCode"], 0);
}

#[tokio::test]
async fn output_that_is_cut_after_the_exit_fails_the_run_but_not_docker_wait() {
    let mut run = run(StatusCode::NO_CONTENT).await;
    assert_eq!(answer(send(&run.socket, "wait").await).await["StatusCode"], 0);
    run.output.write_all(&FRAME[..10]).await.unwrap();
    run.output.shutdown().await.unwrap();
    let failed = answer(run.waiting).await;
    assert_eq!(failed["StatusCode"], 125);
    assert!(failed["Error"]["Message"].as_str().unwrap().ends_with("its output may be incomplete"), "{failed}");
}

#[tokio::test]
async fn a_refused_start_does_not_wait_for_output() {
    let run = run(StatusCode::SERVICE_UNAVAILABLE).await;
    assert_eq!(answer(run.waiting).await["StatusCode"], 0);
}
