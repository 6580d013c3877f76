//! A haproxy-gen of this process with a real HAProxy.

use clap::Parser;
use haproxy_gen::Options;
use harness::{
    ports::own_port,
    wait::{WAIT_TIMEOUT, until},
};
use proffer_server::shutdown::CancellationToken;
use serde_json::Value;
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::{
    net::TcpListener,
    sync::{Notify, oneshot},
    task::JoinHandle,
    time::timeout,
};

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    options: Options,
}

/// What `proffer haproxy-gen` takes, for a HAProxy of a test.
pub(crate) fn options(haproxy: &Path, directory: &Path, source: &str, http: u16, flags: &[&str]) -> Options {
    let dir = directory.display().to_string();
    let http = http.to_string();
    let haproxy = ["--haproxy", haproxy.to_str().expect("a plain path")];
    let own = ["x", "--dir", &dir, "--marathon", source, "--listen", "127.0.0.1:0", "--stats", "127.0.0.1:0"];
    let ports = ["--http-port", &http, "--appid-port", "0"];
    let bind: &[&str] = if flags.contains(&"--bind") { &[] } else { &["--bind", "127.0.0.1"] };
    let https: &[&str] = if flags.contains(&"--https-port") { &[] } else { &["--https-port", "0"] };
    Arguments::parse_from(own.iter().chain(&ports).chain(bind).chain(https).chain(&haproxy).chain(flags)).options
}

/// A haproxy-gen. It has to be ended with [`Balancer::stop`].
pub(crate) struct Balancer {
    own: SocketAddr,
    http: u16,
    stop: CancellationToken,
    running: JoinHandle<Result<(), haproxy_gen::Error>>,
    client: reqwest::Client,
    directory: PathBuf,
}

/// A test that fails leaves no HAProxy behind.
impl Drop for Balancer {
    fn drop(&mut self) {
        if std::thread::panicking() {
            harness::process::descendants::kill_all_below(&self.directory);
        }
    }
}

impl Balancer {
    /// Starts one with this version of HAProxy, which ends with it.
    pub(crate) async fn start(haproxy: &Path, directory: &Path, source: &str, flags: &[&str]) -> Self {
        Self::start_at(haproxy, directory, source, own_port().expect("a free port"), flags).await
    }

    /// With this port for virtual hosts.
    pub(crate) async fn start_at(haproxy: &Path, directory: &Path, source: &str, http: u16, flags: &[&str]) -> Self {
        let flags = [&["--stop-haproxy"], flags].concat();
        Self::run(directory, http, options(haproxy, directory, source, http, &flags)).await
    }

    /// With a HAProxy that does not end with it, as is usual.
    pub(crate) async fn start_leaving_haproxy(haproxy: &Path, directory: &Path, source: &str, http: u16) -> Self {
        Self::run(directory, http, options(haproxy, directory, source, http, &[])).await
    }

    async fn run(directory: &Path, http: u16, options: Options) -> Self {
        proffer_client::tls::install_provider();
        let stop = CancellationToken::new();
        let (ready, bound) = oneshot::channel();
        let stopped = stop.clone();
        let running = tokio::spawn(async move {
            let ready = |address| {
                let _ = ready.send(address);
            };
            Box::pin(haproxy_gen::run(options, stopped, ready)).await
        });
        let own = bound.await.expect("it is ready");
        Self { own, http, stop, running, client: reqwest::Client::new(), directory: directory.to_owned() }
    }

    /// What is served for a virtual host: the answer, or the status if that is no success.
    pub(crate) async fn get(&self, host: &str) -> Option<String> {
        let request = self.client.get(format!("http://127.0.0.1:{}/", self.http)).header("host", host);
        let answer = request.send().await.ok()?;
        match answer.status() {
            status if status.is_success() => answer.text().await.ok(),
            status => Some(status.as_u16().to_string()),
        }
    }

    /// Waits until this is served for a virtual host.
    pub(crate) async fn serves(&self, host: &str, expected: &str) {
        let so = || async { (self.get(host).await.as_deref() == Some(expected)).then_some(()) };
        until(&format!("{host} is served by {expected}"), so).await.unwrap();
    }

    /// What haproxy-gen answers itself.
    pub(crate) async fn ask(&self, path: &str) -> String {
        let answer = self.client.get(format!("http://{}{path}", self.own)).send().await.expect("an answer");
        answer.text().await.expect("a text")
    }

    /// Waits until one of its pages has this text.
    pub(crate) async fn mentions(&self, path: &str, text: &str) {
        let found = until(text, || async { self.ask(path).await.contains(text).then_some(()) }).await;
        assert!(found.is_ok(), "{text:?} is not in {}", self.ask(path).await);
    }

    /// What it tells as events, until one has this text.
    pub(crate) async fn events_until(&self, wanted: &str) -> String {
        let mut stream =
            self.client.get(format!("http://{}/_haproxy_events", self.own)).send().await.expect("a stream");
        let mut received = String::new();
        while !received.contains(wanted) {
            let piece = timeout(WAIT_TIMEOUT, stream.chunk()).await.expect("news").expect("a stream").expect("no end");
            received.push_str(&String::from_utf8_lossy(&piece));
        }
        received
    }

    /// Waits until this is so of its status.
    pub(crate) async fn shows<T>(&self, what: &str, is_so: impl Fn(&Value) -> Option<T>) -> T {
        until(what, || async { is_so(&serde_json::from_str(&self.ask("/status").await).expect("JSON")) }).await.unwrap()
    }

    /// How often HAProxy was started or reloaded, which it has been.
    pub(crate) async fn loads(&self) -> u64 {
        self.shows("HAProxy has a configuration", |status| status["loadedAt"].as_str().map(|_| ())).await;
        let metrics = self.ask("/metrics").await;
        let line = metrics.lines().find_map(|line| line.strip_prefix("haproxy_gen_loads_total{outcome=\"done\"} "));
        line.expect("a metric").parse().expect("a number")
    }

    /// Waits until it has compared HAProxy with what is wanted a few times more.
    pub(crate) async fn looks_again(&self) {
        let rounds = || async {
            let metrics = self.ask("/metrics").await;
            let line = metrics.lines().find_map(|line| line.strip_prefix("haproxy_gen_round_seconds_count "));
            line.expect("a metric").parse::<u64>().expect("a number")
        };
        let enough = rounds().await + 3;
        until("it looks again", || async { (rounds().await >= enough).then_some(()) }).await.unwrap();
    }

    pub(crate) async fn stop(mut self) {
        self.stop.cancel();
        (&mut self.running).await.unwrap().unwrap();
    }
}

/// A server that answers when it may.
pub(crate) struct SlowServer {
    pub(crate) port: u16,
    pub(crate) asked: Arc<Notify>,
    pub(crate) may_answer: Arc<Notify>,
}

impl SlowServer {
    pub(crate) async fn start() -> Self {
        let asked = Arc::new(Notify::new());
        let may_answer = Arc::new(Notify::new());
        let answer = {
            let asked = Arc::clone(&asked);
            let may_answer = Arc::clone(&may_answer);
            move || {
                let asked = Arc::clone(&asked);
                let may_answer = Arc::clone(&may_answer);
                async move {
                    asked.notify_one();
                    may_answer.notified().await;
                    "at last"
                }
            }
        };
        Self { port: serve(axum::Router::new().fallback(answer)).await, asked, may_answer }
    }
}

/// A server that says its name; its port.
pub(crate) async fn server(name: &'static str) -> u16 {
    serve(axum::Router::new().fallback(move || async move { name })).await
}

pub(crate) async fn serve(router: axum::Router) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(async move { axum::serve(listener, router).await });
    port
}
