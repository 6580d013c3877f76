//! HTTP clients that send requests to the demo's service through HAProxy, and count the failures.

use anyhow::{Context, Result, ensure};
use proffer_server::shutdown::CancellationToken;
use reqwest::Client;
use std::time::{Duration, Instant};
use tokio::{task::JoinHandle, time::sleep};

/// How many there are. Every other one opens a connection for each request.
const CLIENTS: usize = 4;
/// Between two requests of a client.
const PAUSE: Duration = Duration::from_millis(5);
/// How long an answer may take, and the first one to come.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Clients that ask until they are stopped.
#[derive(Debug)]
pub(super) struct Clients {
    stop: CancellationToken,
    clients: Vec<JoinHandle<RequestCounts>>,
}

/// What clients were answered.
#[derive(Debug, Default)]
pub(super) struct RequestCounts {
    pub(super) answers: usize,
    /// Why there was none.
    pub(super) failures: Vec<String>,
}

impl Clients {
    /// Waits until a virtual host is served at this port of this machine, and asks for it from then on.
    pub(super) async fn start(port: u16, host: &str) -> Result<Self> {
        let url = format!("http://127.0.0.1:{port}/");
        let client = |kept| {
            Client::builder().tls_certs_only([]).no_proxy().timeout(TIMEOUT).pool_max_idle_per_host(kept).build()
        };
        let first = client(1)?;
        let begun = Instant::now();
        while let Err(error) = ask(&first, &url, host).await {
            if begun.elapsed() > TIMEOUT {
                return Err(error).context("the service cannot be reached through HAProxy");
            }
            sleep(PAUSE).await;
        }
        let stop = CancellationToken::new();
        let send_requests = |index: usize| {
            let send_requests = send_requests(client(index % 2)?, url.clone(), host.to_owned(), stop.clone());
            anyhow::Ok(tokio::spawn(send_requests))
        };
        let clients = (0..CLIENTS).map(send_requests).collect::<Result<_>>()?;
        Ok(Self { stop, clients })
    }

    /// Stops them.
    pub(super) async fn end(self) -> Result<RequestCounts> {
        self.stop.cancel();
        let mut all = RequestCounts::default();
        for client in self.clients {
            let counts = client.await?;
            all.answers += counts.answers;
            all.failures.extend(counts.failures);
        }
        Ok(all)
    }
}

async fn send_requests(client: Client, url: String, host: String, stop: CancellationToken) -> RequestCounts {
    let mut counts = RequestCounts::default();
    while !stop.is_cancelled() {
        match ask(&client, &url, &host).await {
            Ok(()) => counts.answers += 1,
            Err(error) => counts.failures.push(format!("{error:#}")),
        }
        sleep(PAUSE).await;
    }
    counts
}

async fn ask(client: &Client, url: &str, host: &str) -> Result<()> {
    let answer = client.get(url).header("host", host).send().await?;
    let status = answer.status();
    let version = answer.text().await?;
    ensure!(status.is_success() && ["one", "two"].contains(&&*version), "{status}: {version}");
    Ok(())
}
