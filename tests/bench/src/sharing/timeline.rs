//! A file in which tasks note their starts and ends. Times are seconds since 1970.

use anyhow::{Context, Result};
use e2e::wait::until;
use std::{
    fs::{self, File},
    io::Write,
    path::PathBuf,
    time::UNIX_EPOCH,
};

const TASK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/sharing/task.sh");

/// Each line has a time, the name of a task, and an event.
pub(super) struct Timeline(pub(super) PathBuf);

pub(super) fn now() -> f64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

impl Timeline {
    /// The command of a task. It lacks its last argument, the number of seconds to sleep.
    pub(super) fn task(&self, name: &str) -> [String; 4] {
        ["sh", TASK, &self.0.to_string_lossy(), name].map(str::to_owned)
    }

    /// Adds an event, and returns its time.
    pub(super) fn note(&self, name: &str, event: &str) -> Result<f64> {
        let time = now();
        let mut file = File::options().create(true).append(true).open(&self.0)?;
        file.write_all(format!("{time:.3} {name} {event}\n").as_bytes())?;
        Ok(time)
    }

    pub(super) fn times(&self, name: &str, event: &str) -> Vec<f64> {
        let text = fs::read_to_string(&self.0).unwrap_or_default();
        let suffix = format!(" {name} {event}");
        text.lines().filter_map(|line| line.strip_suffix(&suffix)?.parse().ok()).collect()
    }

    /// Waits until so many tasks of this name have started, and returns the time of the last start.
    pub(super) async fn wait_for_starts(&self, name: &str, count: usize) -> Result<f64> {
        let last = async || self.times(name, "start").get(count - 1).copied();
        until(&format!("{count} tasks called {name} have started"), last)
            .await
            .with_context(|| self.0.display().to_string())
    }

    /// The seconds from this time until so many tasks have started. Infinite if the wait times out.
    pub(super) async fn wait_since(&self, since: f64, name: &str, count: usize) -> f64 {
        self.wait_for_starts(name, count).await.map_or(f64::INFINITY, |start| start - since)
    }
}
