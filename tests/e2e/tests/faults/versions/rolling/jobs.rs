//! Jobs that note each start of a task in a file, so that a lost or repeated task shows.

use super::installation::Installation;
use anyhow::{Context, Result, ensure};
use e2e::{cluster::running::Running, roles::marathon::Api, wait::until};
use serde_json::{Value, json};
use std::{fs, path::PathBuf};

/// Tasks in each array: more than fit at a time, so that some wait, some start and some end during a restart.
const ELEMENTS: usize = 24;

/// The jobs that were submitted so far.
pub(super) struct Jobs {
    api: Api,
    /// Each task appends its name to this file.
    starts: PathBuf,
    /// Long jobs end when this file exists.
    release: PathBuf,
    /// The names of all tasks.
    expected: Vec<String>,
    arrays: Vec<Value>,
    long: Vec<Value>,
}

impl Jobs {
    pub(super) fn new(cluster: &Installation) -> Self {
        let api = cluster.batch_api();
        let starts = cluster.home().join("starts");
        let release = cluster.home().join("end");
        Self { api, starts, release, expected: Vec::new(), arrays: Vec::new(), long: Vec::new() }
    }

    /// Submits a job that runs until [`Self::finish`] and an array of short tasks. Waits until both have started.
    pub(super) async fn submit(&mut self) -> Result<()> {
        let starts = self.starts.display();
        let release = self.release.display();
        let round = self.arrays.len();
        let long = format!("echo long{round} >> {starts}; until [ -e {release} ]; do sleep 1; done");
        let short = format!("echo array{round}.$PROFFER_ARRAY_TASK_ID >> {starts}; sleep 1");
        let long = json!({"command": ["sh", "-c", long], "cpus": 0.05, "mem": 16});
        let short = json!({"command": ["sh", "-c", short], "cpus": 0.9, "mem": 16, "array": format!("1-{ELEMENTS}")});
        self.long.push(self.api.post("/v1/jobs", &long).await?["id"].take());
        self.arrays.push(self.api.post("/v1/jobs", &short).await?["id"].take());
        self.expected.push(format!("long{round}"));
        self.expected.extend((1..=ELEMENTS).map(|index| format!("array{round}.{index}")));
        let names = [format!("long{round}\n"), format!("array{round}.")];
        until("both jobs have started", async || {
            let started = fs::read_to_string(&self.starts).ok()?;
            names.iter().all(|name| started.contains(name)).then_some(())
        })
        .await
    }

    /// Waits until all arrays have succeeded.
    pub(super) async fn arrays_complete(&self) -> Result<()> {
        self.complete(&self.arrays).await
    }

    /// Lets the long jobs end, and checks that every task ran exactly once. Returns the number of tasks.
    pub(super) async fn finish(mut self) -> Result<usize> {
        fs::write(&self.release, "").context("release the long jobs")?;
        self.complete(&self.long).await?;
        let started = fs::read_to_string(&self.starts).context("read which tasks started")?;
        let mut started: Vec<&str> = started.lines().collect();
        started.sort_unstable();
        self.expected.sort_unstable();
        ensure!(started == self.expected, "these tasks started: {started:?}");
        Ok(started.len())
    }

    async fn complete(&self, ids: &[Value]) -> Result<()> {
        for id in ids {
            let ended = |job: &Value| job.get("ended_ms").map(|_| job.clone());
            let job = self.api.shows(&format!("job {id} has ended"), &format!("/v1/jobs/{id}"), ended).await?;
            ensure!(job["state"] == "COMPLETED", "{job}");
        }
        Ok(())
    }
}
