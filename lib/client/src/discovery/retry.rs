//! How long a client keeps trying, and what it says when it gives up.

use std::{fmt, time::Duration};
use tokio::time::{Instant, sleep};

/// How long clients wait while part of the cluster answers. If the dead machine had ZooKeeper's leader too, ZooKeeper
/// needs 10 seconds to notice, and only then begins the session timeout of 10 seconds. The new master then reads its
/// state, and the others have to find it.
pub const FAILOVER_TIME: Duration = Duration::from_secs(45);

/// How long commands wait if a cluster that they have used before does not answer at all.
pub const RESTART_TIME: Duration = Duration::from_secs(5);

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(250);

/// After this time, people are told why they wait.
const NOTICE_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NotFound {
    /// Each address that was tried, and why it did not do.
    pub failures: Vec<(String, String)>,
    /// How long it is worth trying again. Zero: nothing shows that there is such a server.
    pub retry_for: Duration,
    pub is_rejection: bool,
    /// Where the addresses come from. None: a program or a server has its own settings.
    pub source: Option<super::Source>,
}

impl NotFound {
    #[must_use]
    pub fn addresses(&self) -> String {
        self.failures.iter().map(|(address, _)| address.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// The reason, and where the addresses come from.
    #[must_use]
    pub fn explain(&self) -> String {
        match self.source {
            Some(source) => format!("{}; {source}", self.why()),
            None => self.why(),
        }
    }

    /// The reason, or that of each address if they differ.
    #[must_use]
    pub fn why(&self) -> String {
        match self.failures.as_slice() {
            [] => "no address is known".to_owned(),
            [(_, first), others @ ..] if others.iter().all(|(_, why)| why == first) => first.clone(),
            all => all.iter().map(|(address, why)| format!("{address}: {why}")).collect::<Vec<_>>().join("; "),
        }
    }
}

impl fmt::Display for NotFound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses = self.addresses();
        let why = self.why();
        let names_addresses = self.failures.iter().all(|(_, own)| *own != why);
        if names_addresses { f.write_str(&why) } else { write!(f, "{addresses}: {why}") }
    }
}

#[derive(Debug)]
pub struct Retry {
    begun: Instant,
    retry_for: Duration,
    on_wait: Option<fn(&str)>,
}

impl Retry {
    /// `on_wait` gets the reason once, if the request has to wait noticeably.
    #[must_use]
    pub fn new(on_wait: Option<fn(&str)>) -> Self {
        Self { begun: Instant::now(), retry_for: Duration::ZERO, on_wait }
    }

    /// Pauses after a failure. Returns false if the longest `retry_for` of all failures so far has run out.
    pub async fn pause(&mut self, retry_for: Duration, why: &str) -> bool {
        self.retry_for = self.retry_for.max(retry_for);
        if self.begun.elapsed() >= self.retry_for {
            return false;
        }
        if let Some(notify) = self.on_wait.take_if(|_| self.begun.elapsed() >= NOTICE_DELAY) {
            notify(why);
        }
        sleep(PAUSE).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_every_address() {
        let text = |failures: [(&str, &str); 2]| {
            let failures = failures.map(|(address, why)| (address.to_owned(), why.to_owned())).into();
            NotFound { failures, ..NotFound::default() }.to_string()
        };
        assert_eq!(text([("a:1", "refused"), ("b:1", "refused")]), "a:1, b:1: refused");
        assert_eq!(text([("a:1", "refused"), ("b:1", "silent")]), "a:1: refused; b:1: silent");
    }

    #[tokio::test]
    async fn only_a_sign_of_the_cluster_is_a_reason_to_wait() {
        let mut retry = Retry::new(None);
        assert!(!retry.pause(Duration::ZERO, "").await);
        assert!(retry.pause(Duration::MAX, "").await && retry.pause(Duration::ZERO, "").await);
    }
}
