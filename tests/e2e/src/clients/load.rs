//! Sends HTTP requests continuously, and counts the failures.

use crate::wait::until;
use anyhow::{Result, ensure};
use reqwest::Client;
use std::{
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::task::JoinHandle;

/// Clients: every other one opens a connection for each request.
pub const CLIENTS: usize = 8;

/// Between two requests of a client: enough to meet every moment, and little enough for a small machine.
const PAUSE: Duration = Duration::from_millis(5);

#[derive(Debug, Default)]
struct Count {
    done: AtomicBool,
    answers: AtomicUsize,
    failures: Mutex<Vec<String>>,
}

#[derive(Debug)]
pub struct Outcome {
    /// Those that were answered.
    pub answers: usize,
    /// Why the others were not.
    pub failures: Vec<String>,
}

/// Clients that ask for the same thing again and again.
#[derive(Debug)]
pub struct Load {
    count: Arc<Count>,
    clients: Vec<JoinHandle<()>>,
}

impl Load {
    /// Asks this port of this machine for the root of a virtual host.
    pub fn start(port: u16, host: &str) -> Result<Self> {
        let count = Arc::new(Count::default());
        let mut clients = Vec::new();
        for number in 0..CLIENTS {
            let kept = number % 2;
            let client =
                Client::builder().pool_max_idle_per_host(kept).no_proxy().timeout(crate::wait::WAIT_TIMEOUT).build()?;
            let url = format!("http://127.0.0.1:{port}/");
            let host = host.to_owned();
            let count = Arc::clone(&count);
            clients.push(tokio::spawn(async move {
                while !count.done.load(Ordering::Relaxed) {
                    match ask(&client, &url, &host).await {
                        Ok(()) => drop(count.answers.fetch_add(1, Ordering::Relaxed)),
                        Err(error) => {
                            count.failures.lock().unwrap_or_else(PoisonError::into_inner).push(format!("{error:#}"))
                        }
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }));
        }
        Ok(Self { count, clients })
    }

    /// Waits until every client, on the average, was answered some times more.
    pub async fn goes_on(&self) -> Result<()> {
        let answers = || self.count.answers.load(Ordering::Relaxed);
        let enough = answers() + 20 * self.clients.len();
        until("clients are answered", || async { (answers() >= enough).then_some(()) }).await
    }

    /// Like [`Self::goes_on`], but fails if any request has failed until then.
    pub async fn goes_on_without_failure(&self) -> Result<()> {
        self.goes_on().await?;
        let failures = self.count.failures.lock().unwrap_or_else(PoisonError::into_inner);
        ensure!(failures.is_empty(), "{} requests failed: {:?}", failures.len(), &failures[..failures.len().min(5)]);
        Ok(())
    }

    /// Ends it; how many requests were answered.
    ///
    /// # Errors
    /// Names those that were not.
    pub async fn end(self) -> Result<usize> {
        let Outcome { answers, failures } = self.outcome().await?;
        let failed = failures.len();
        let all = answers + failures.len();
        ensure!(failed == 0, "{failed} of {all} requests failed: {:?}", &failures[..failed.min(5)]);
        Ok(answers)
    }

    /// Ends it, and tells what came of it.
    pub async fn outcome(self) -> Result<Outcome> {
        self.count.done.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.await?;
        }
        let answers = self.count.answers.load(Ordering::Relaxed);
        let failures = std::mem::take(&mut *self.count.failures.lock().unwrap_or_else(PoisonError::into_inner));
        Ok(Outcome { answers, failures })
    }
}

async fn ask(client: &Client, url: &str, host: &str) -> Result<()> {
    let answer = client.get(url).header("host", host).send().await?;
    let status = answer.status();
    let body = answer.text().await?;
    ensure!(status.is_success(), "{status}: {body}");
    Ok(())
}
