//! Visitors of the web app at each load balancer, and an operator who watches `proffer status`.

use super::CONTROLS;
use crate::operations::{pace, record::Record, visitors};
use anyhow::{Context, Result};
use e2e::site::Shell;
use futures::{StreamExt, future::join_all};
use proffer_client::datetime::now;
use reqwest::{Client, header::HOST};
use std::{cell::RefCell, time::Duration};
use tokio_stream::wrappers::IntervalStream;

const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Traffic {
    client: Client,
    /// One for the load balancer of each control machine.
    records: [RefCell<Record>; CONTROLS.len()],
}

/// What an instance answers.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Answer {
    pub(super) task: String,
    pub(super) release: String,
    pub(super) secret: String,
}

impl Traffic {
    pub(super) fn new() -> Result<Self> {
        proffer_client::tls::install_provider();
        let client = Client::builder().no_proxy().timeout(TIMEOUT).pool_max_idle_per_host(0).build()?;
        Ok(Self { client, records: Default::default() })
    }

    /// Asks an app through the load balancer of the control machine with this index.
    pub(super) async fn get(&self, balancer: usize, app: &str) -> Result<Answer> {
        let request = self.client.get(format!("http://10.0.0.{}/", 5 + balancer)).header(HOST, format!("{app}.test"));
        let text = request.send().await?.error_for_status()?.text().await?;
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        let [task, release, secret] = words.try_into().ok().with_context(|| format!("the answer is {text:?}"))?;
        Ok(Answer { task, release, secret })
    }

    /// Never ends.
    pub(super) async fn run(&self, admin: &Shell) {
        tokio::join!(join_all((0..CONTROLS.len()).map(|balancer| self.visit(balancer))), self.watch_status(admin));
    }

    async fn visit(&self, balancer: usize) {
        let visit = async |_| {
            let sent = now();
            let answer = self.get(balancer, "web").await;
            let mut record = self.records[balancer].borrow_mut();
            record.requests += 1;
            record.failures.extend(answer.err().map(|error| (sent..now(), format!("{error:#}"))));
        };
        IntervalStream::new(pace(500)).for_each_concurrent(None, visit).await;
    }

    async fn watch_status(&self, admin: &Shell) {
        let mut pace = pace(3_000);
        loop {
            pace.tick().await;
            let asked = now();
            if visitors::problems(admin).await.is_ok_and(|problems| problems.is_empty()) {
                for record in &self.records {
                    record.borrow_mut().all_clear.push(asked..now());
                }
            }
        }
    }

    /// A control machine's fault only excuses the requests to its own load balancer.
    pub(super) fn begin_fault(&self, machine: &str) {
        for (control, record) in CONTROLS.iter().zip(&self.records) {
            if *control == machine || !CONTROLS.contains(&machine) {
                record.borrow_mut().begin_fault(now());
            }
        }
    }

    pub(super) fn end_faults(&self, time: u64) {
        for record in &self.records {
            for fault in &mut record.borrow_mut().faults {
                fault.end = fault.end.min(time);
            }
        }
    }

    pub(super) fn check(&self) -> Result<()> {
        for (control, record) in CONTROLS.iter().zip(&self.records) {
            record.borrow().check_traffic().with_context(|| format!("the load balancer of {control}"))?;
        }
        Ok(())
    }

    pub(super) fn summary(&self) -> String {
        let requests: usize = self.records.iter().map(|record| record.borrow().requests).sum();
        let failures: usize = self.records.iter().map(|record| record.borrow().failures.len()).sum();
        format!("{requests} requests, of which {failures} failed during faults")
    }
}
