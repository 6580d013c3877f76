//! Polls all instances of web services, and records which of them answer.

use crate::{ports::Ports, workloads::web::Web};
use anyhow::{Context, Result};
use futures::future::join_all;
use std::time::Duration;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::oneshot,
    task::JoinHandle,
};

/// Between two rounds.
const PAUSE: Duration = Duration::from_millis(50);

/// Polls all services of a test.
#[derive(Debug)]
pub struct Poller {
    stop: oneshot::Sender<()>,
    rounds: JoinHandle<Vec<Vec<String>>>,
}

impl Poller {
    #[must_use]
    pub fn start(web: &Web, ports: &Ports) -> Self {
        let (stop, mut stopped) = oneshot::channel();
        let web = web.clone();
        let ports = ports.all();
        let rounds = tokio::spawn(async move {
            let mut rounds = Vec::new();
            while stopped.try_recv() == Err(oneshot::error::TryRecvError::Empty) {
                let before = web.written();
                let answers = join_all(ports.clone().map(ask)).await;
                // A round during which somebody came or went shows no moment that there ever was.
                if web.written() == before {
                    rounds.push(answers.into_iter().flatten().collect());
                }
                tokio::time::sleep(PAUSE).await;
            }
            rounds
        });
        Self { stop, rounds }
    }

    /// What answered in each round.
    ///
    /// # Errors
    /// If there was none.
    pub async fn stop(self) -> Result<Vec<Vec<String>>> {
        let _ = self.stop.send(());
        let rounds = self.rounds.await.context("the poller failed")?;
        anyhow::ensure!(!rounds.is_empty(), "there was no round in which nobody came or went");
        Ok(rounds)
    }
}

/// What is served on a port; none: nobody answers.
pub async fn ask(port: u16) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await.ok()?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await.ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.ok()?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    head.contains(" 200 ").then(|| body.trim().to_owned())
}
