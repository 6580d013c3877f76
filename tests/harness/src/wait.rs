//! Waits for conditions by checking them repeatedly.

use crate::test_directory;
use anyhow::{Context, Error, Result};
use std::time::{Duration, Instant};

/// How long anything may take before a test gives up. It is generous, because a busy machine is no failure.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// The schedule of one wait's checks.
struct Checks {
    first: Instant,
    latest: Instant,
    limit: Duration,
}

impl Checks {
    fn within(limit: Duration) -> Self {
        Self { first: Instant::now(), latest: Instant::now(), limit }
    }

    /// The time of the check after this failed one, or its error if the time is over.
    fn next(&mut self, error: Error) -> Result<Instant> {
        let waited = self.first.elapsed();
        if waited >= self.limit {
            return Err(error.context(format!("gave up waiting after {} s", waited.as_secs())));
        }
        self.latest = match test_directory() {
            // Many checks start a process, so a long wait slows down to leave the CPUs to other tests.
            Some(_) => Instant::now() + (waited / 5).clamp(PAUSE_MIN, PAUSE_MAX),
            // Benchmarks time their waits, and need a steady pace.
            None => self.latest + PAUSE_MIN,
        };
        Ok(self.latest)
    }
}

/// Repeats a check until it succeeds. After [`WAIT_TIMEOUT`], it returns the check's last error.
pub async fn eventually<T, A: Future<Output = Result<T>>>(mut check: impl FnMut() -> A) -> Result<T> {
    let mut checks = Checks::within(WAIT_TIMEOUT);
    loop {
        let next = match check().await {
            Ok(value) => return Ok(value),
            Err(error) => checks.next(error)?,
        };
        tokio::time::sleep_until(next.into()).await;
    }
}

/// Like [`eventually`], for a check that returns an option. The error names the condition.
pub async fn until<T, A: Future<Output = Option<T>>>(what: &str, mut check: impl FnMut() -> A) -> Result<T> {
    eventually(|| {
        let answer = Box::pin(check());
        async move { answer.await.with_context(|| unmet(what)) }
    })
    .await
}

/// Like [`until`], for a plain condition in a test that fails by panics.
pub async fn until_true(what: &str, mut is_so: impl FnMut() -> bool) {
    until(what, || std::future::ready(is_so().then_some(()))).await.unwrap();
}

/// Like [`until_true`], for a test that is not async.
#[track_caller]
pub fn block_until(what: &str, mut is_so: impl FnMut() -> bool) {
    block_for(WAIT_TIMEOUT, || is_so().then_some(()).with_context(|| unmet(what))).unwrap();
}

/// Like [`eventually`], with this time limit, for code that is not async.
pub fn block_for<T>(limit: Duration, mut check: impl FnMut() -> Result<T>) -> Result<T> {
    let mut checks = Checks::within(limit);
    loop {
        match check() {
            Ok(value) => return Ok(value),
            Err(error) => std::thread::park_timeout(checks.next(error)?.saturating_duration_since(Instant::now())),
        }
    }
}

fn unmet(what: &str) -> String {
    format!("still not so: {what}")
}
