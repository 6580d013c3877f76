//! Both ends of a tunnel on loopback. The test takes the engine's side of each connection.

use super::*;
use crate::{
    engines::{self, Engines, Setup, json_request},
    tunnel::{self, PATH},
};
use axum::{
    Router,
    body::Body,
    extract::Request,
    http::Method,
    routing::{get, post},
};
use proffer_server::{listen, origin_check::OriginCheck, serve::serve, shutdown::CancellationToken};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UnixListener, UnixStream},
    sync::mpsc::Receiver,
    task::JoinHandle,
};

struct World {
    engines: Engines,
    reports: Receiver<(AgentId, NodeReport)>,
    node: Arc<Node>,
    invitation: Invitation,
    engine: UnixListener,
    tunnel: JoinHandle<std::io::Error>,
    _directory: tempfile::TempDir,
}

fn agent() -> AgentId {
    AgentId::new("A1").unwrap()
}

async fn head(socket: &mut (impl AsyncRead + Unpin)) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(socket.read_u8().await.unwrap().into());
    }
    head
}

async fn rest(socket: &mut (impl AsyncRead + Unpin)) -> String {
    let mut rest = String::new();
    socket.read_to_string(&mut rest).await.unwrap();
    rest
}

fn routes(engines: &Engines) -> Router {
    let accepting = engines.clone();
    let passing = engines.clone();
    let api_for = |_: &AgentId, key: &str| (key == "web").then(|| Router::new().fallback(async || "the pool"));
    Router::new()
        .route(PATH, get(move |request: Request| async move { accepting.accept(request, api_for) }))
        .route("/attach", post(move |request: Request| async move { passing.pass(&agent(), request).await.unwrap() }))
}

async fn connect(node: &Arc<Node>, invitation: &Invitation, executor: &str) -> JoinHandle<std::io::Error> {
    let node = Arc::clone(node);
    let socket = tunnel::dial(invitation, executor, None).await.unwrap();
    tokio::spawn(async move { Box::pin(node.serve(socket)).await })
}

impl World {
    async fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (listener, address) = listen::tcp(([127, 0, 0, 1], 0).into(), false).await.unwrap();
        let executor = "new".parse().unwrap();
        let stop = CancellationToken::new();
        let setup = Setup { address: address.to_string(), keyring: Arc::default(), executor, stop: stop.clone() };
        let (engines, mut reports) = Engines::new(setup);
        tokio::spawn(serve(listener, OriginCheck::default(), routes(&engines), stop));
        let engine = UnixListener::bind(directory.path().join("engine")).unwrap();
        let node = Node::new(
            "old".to_owned(),
            directory.path().join("engine"),
            directory.path().join("d".repeat(120)),
            super::Interruptions(directory.path().join("interruptions")),
        );
        node.change(|state| state.images(Vec::new()));
        let invitation = engines.invitation(&agent(), "old", "pool");
        node.invitation.send_replace(Some(invitation.clone()));
        let tunnel = connect(&node, &invitation, "old").await;
        assert_eq!(reports.recv().await, Some((agent(), NodeReport::Images(Vec::new()))));
        Self { engines, reports, node, invitation, engine, tunnel, _directory: directory }
    }

    /// Sends a request that the engine answers with these bytes.
    async fn exchange(&self, body: Body, answer: &str) -> (Body, UnixStream) {
        let answering = async {
            let mut engine = self.engine.accept().await.unwrap().0;
            head(&mut engine).await;
            engine.write_all(answer.as_bytes()).await.unwrap();
            engine
        };
        let agent = agent();
        let request = json_request(Method::POST, "/", None).unwrap().map(|_| body);
        let (response, engine) = tokio::join!(self.engines.send(&agent, request), answering);
        (response.unwrap().into_body(), engine)
    }

    /// Answers both requests for an inventory. The engine has no containers.
    async fn answer_inventory(&self, status: &str, volumes: &str) {
        for _ in 0..2 {
            let mut engine = self.engine.accept().await.unwrap().0;
            let is_volumes = head(&mut engine).await.starts_with("GET /volumes");
            let (status, body) = if is_volumes { (status, volumes) } else { ("200 OK", "[]") };
            let answer = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            engine.write_all(answer.as_bytes()).await.unwrap();
        }
    }

    async fn assert_usable(&self) {
        let (body, _engine) = self.exchange(Body::empty(), "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok").await;
        assert_eq!(axum::body::to_bytes(body, 9).await.unwrap(), "ok");
    }
}

#[tokio::test]
async fn an_upgraded_connection_ends_one_direction_at_a_time() {
    let world = World::new().await;
    let mut client = TcpStream::connect(&world.invitation.address).await.unwrap();
    let upgrade = "Connection: Upgrade\r\nUpgrade: tcp\r\n\r\n";
    let request = format!("POST /attach?stdin=1 HTTP/1.1\r\nHost: front\r\nAuthorization: Bearer hush\r\n{upgrade}");
    client.write_all(request.as_bytes()).await.unwrap();
    let mut engine = world.engine.accept().await.unwrap().0;
    let received = head(&mut engine).await;
    assert!(received.starts_with("POST /attach?stdin=1 ") && !received.contains("hush"), "{received}");
    engine.write_all(format!("HTTP/1.1 101 UPGRADED\r\n{upgrade}early, ").as_bytes()).await.unwrap();
    assert!(head(&mut client).await.starts_with("HTTP/1.1 101"));
    let input = "input".repeat(1 << 20);
    let sending = async {
        client.write_all(input.as_bytes()).await.unwrap();
        client.shutdown().await.unwrap();
    };
    assert!(tokio::join!(sending, rest(&mut engine)).1 == input);
    engine.write_all(b"late").await.unwrap();
    drop(engine);
    assert_eq!(rest(&mut client).await, "early, late");
}

#[tokio::test]
async fn slow_readers_and_clients_that_hang_up_affect_only_their_own_streams() {
    let world = World::new().await;
    let mut stalled = Vec::new();
    for _ in 0..8 {
        let (body, mut engine) = world.exchange(Body::empty(), "HTTP/1.1 200 OK\r\n\r\n").await;
        // More than a stream's window and less than all buffers on its way.
        engine.write_all(&vec![0; 600 << 10]).await.unwrap();
        stalled
            .push((body, tokio::spawn(async move { tokio::io::copy(&mut tokio::io::repeat(0), &mut engine).await })));
    }
    for _ in 0..100 {
        let (body, mut engine) = world.exchange(Body::empty(), "HTTP/1.1 200 OK\r\n\r\n").await;
        drop(body);
        assert_eq!(rest(&mut engine).await, "", "a silent engine learns that the client is gone");
    }
    world.assert_usable().await;
    for (body, writing) in stalled {
        assert!(!writing.is_finished());
        drop(body);
        writing.await.unwrap().unwrap_err();
    }
}

#[tokio::test]
async fn an_engine_may_answer_and_close_before_it_has_read_the_request() {
    let world = World::new().await;
    let upload = Body::from(vec![0; 32 << 20]);
    let (body, engine) = world.exchange(upload, "HTTP/1.1 404 Not Found\r\n\r\nno such").await;
    drop(engine);
    assert_eq!(axum::body::to_bytes(body, 9).await.unwrap(), "no such");
}

#[tokio::test]
async fn errors_say_whether_the_engine_or_the_agent_is_missing() {
    let World { engines, mut reports, engine, tunnel, _directory, .. } = World::new().await;
    drop(engine);
    let error = engines.get(&agent(), "/info").await.unwrap_err();
    assert!(matches!(error, engines::Error::Engine(_)), "{error}");
    tunnel.abort();
    assert_eq!(reports.recv().await, Some((agent(), NodeReport::Disconnected)));
    assert!(matches!(engines.get(&agent(), "/info").await, Err(engines::Error::Away(_))));
}

#[tokio::test]
async fn an_engine_is_asked_for_its_volumes_again_before_it_counts_as_ready() {
    let mut world = World::new().await;
    world.node.change(|state| state.engine_up(Default::default(), Vec::new()));
    world.answer_inventory("500 Internal Server Error", r#"{"message":"the plugin does not answer"}"#).await;
    assert_eq!(world.reports.recv().await, Some((agent(), NodeReport::InventoryFailed)));

    world.answer_inventory("200 OK", r#"{"Volumes":[{"Name":"data","Labels":{"proffer.owner":"ann"}}]}"#).await;
    let Some((_, NodeReport::Inventory(inventory))) = world.reports.recv().await else { panic!("no inventory") };
    assert_eq!(inventory.volumes[0].name, "data");
    assert!(matches!(world.reports.recv().await, Some((_, NodeReport::EngineUp { .. }))));
    world.assert_usable().await;
}

#[tokio::test]
async fn a_secret_admits_only_its_own_agent() {
    let world = World::new().await;
    let of_other = Invitation { agent: "A2".to_owned(), ..world.invitation.clone() };
    for invitation in [of_other, Invitation { secret: String::new(), ..world.invitation.clone() }] {
        let error = tunnel::dial(&invitation, "new", None).await.unwrap_err();
        assert!(error.to_string().contains("403"), "{error}");
    }
    assert_eq!(world.engines.agents(), [agent()]);
    world.assert_usable().await;
}

#[tokio::test]
async fn the_executor_of_this_release_takes_over_without_a_gap() {
    let mut world = World::new().await;
    let _new = connect(&world.node, &world.invitation, "new").await;
    (&mut world.tunnel).await.unwrap();
    assert!(world.engines.invitation(&agent(), "old", "pool").is_superseded);
    assert!(tunnel::dial(&world.invitation, "old", None).await.unwrap_err().to_string().contains("409"));
    world.node.change(|state| state.engine_down("gone".to_owned()));
    let mut reports = [world.reports.recv().await.unwrap().1, world.reports.recv().await.unwrap().1];
    reports.sort_by_key(|report| matches!(report, NodeReport::Images(_)));
    assert_eq!(reports, [NodeReport::EngineDown("gone".to_owned()), NodeReport::Images(Vec::new())]);
    world.assert_usable().await;
}

#[tokio::test]
async fn the_socket_of_a_container_leads_to_the_front_until_it_is_unused() {
    let world = World::new().await;
    let ask = async |key: &str| {
        let path = PathBuf::from(world.engines.socket_for(&agent(), key).await.unwrap());
        // The path is too long for an address, as a container's mount point is not.
        let short = path.parent().unwrap().with_file_name(key);
        std::os::unix::fs::symlink(&path, &short).unwrap();
        let request = json_request(Method::GET, "/", None).unwrap();
        let response = engines::exchange(UnixStream::connect(short).await.unwrap(), request).await.ok()?;
        Some((path, engines::Reply::read(response).await.unwrap().body))
    };
    let (path, answer) = ask("web").await.unwrap();
    assert_eq!((answer.as_str(), ask("other").await), (Some("the pool"), None));
    world.node.change(|state| {
        state.launch("t".parse().unwrap(), "web".to_owned(), "", KillPolicy::HARD);
        state.kill_all("abandoned");
    });
    assert!(!path.exists());
}
