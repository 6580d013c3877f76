//! The rate limits of each principal: calls and bytes per second, and open streams.

use super::{Caller, Denial};
use access::Limits;
use axum::body::Body;
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use std::{
    collections::HashMap,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

/// What a principal did not use in so long, it may use at once.
const BURST: Duration = Duration::from_secs(1);

/// A call that is over a limit waits so long at most. If that is not enough, it is refused.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// What each principal with limits has used.
#[derive(Debug)]
pub(super) struct RateLimiter {
    table: Mutex<Table>,
    stream_factor: u64,
}

#[derive(Debug, Default)]
struct Table {
    used: HashMap<String, Arc<Mutex<Used>>>,
    /// At this size, idle principals are forgotten.
    tidy_at: usize,
}

#[derive(Debug)]
struct Used {
    /// The time until which the calls so far are paid for.
    calls: Instant,
    /// The same for bytes.
    bytes: Instant,
    streams: u64,
}

/// The part of one request in its principal's usage. A stream counts until this is dropped.
#[derive(Debug, Default)]
pub(super) struct Usage {
    used: Option<Arc<Mutex<Used>>>,
    bytes_per_second: u64,
    is_stream: bool,
}

/// The limit that a call exceeds.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Exceeded {
    #[error("{0} calls per second (--calls)")]
    Calls(u64),
    #[error("{0} bytes per second (--bytes)")]
    Bytes(u64),
    #[error("{0} open streams (--streams)")]
    Streams(u64),
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The time until which `amount` more is paid for. A rate of 0 is no limit.
fn paid(until: Instant, now: Instant, amount: u64, per_second: u64) -> Instant {
    match per_second {
        0 => until,
        _ => until.max(now) + Duration::from_nanos(amount.saturating_mul(1_000_000_000) / per_second),
    }
}

impl Used {
    /// Takes a call in, and says how long it has to wait; or names the limit that it is over.
    fn admit(&mut self, limits: Limits, is_stream: bool, now: Instant) -> Result<Duration, Exceeded> {
        let calls = paid(self.calls, now, 1, limits.calls);
        let wait = |until: Instant| until.saturating_duration_since(now + BURST);
        if wait(calls) > WAIT_MAX {
            return Err(Exceeded::Calls(limits.calls));
        }
        if limits.bytes > 0 && wait(self.bytes) > WAIT_MAX {
            return Err(Exceeded::Bytes(limits.bytes));
        }
        if is_stream && limits.streams > 0 && self.streams >= limits.streams {
            return Err(Exceeded::Streams(limits.streams));
        }
        self.calls = calls;
        self.streams += u64::from(is_stream);
        Ok(wait(calls).max(wait(self.bytes)).min(WAIT_MAX))
    }
}

impl RateLimiter {
    pub(super) fn new(stream_factor: u64) -> Self {
        Self { table: Mutex::default(), stream_factor }
    }

    /// Counts a request, and waits until it is within its caller's limits.
    pub(super) async fn admit(&self, caller: &Caller, is_stream: bool) -> Result<Usage, Denial> {
        if caller.limits == Limits::NONE {
            return Ok(Usage::default());
        }
        let now = Instant::now();
        let used = self.of(caller.principal.as_str(), now);
        let limits = Limits { streams: caller.limits.streams.saturating_mul(self.stream_factor), ..caller.limits };
        let wait = lock(&used).admit(limits, is_stream, now).map_err(|limit| {
            let remedy = "try again later, or ask an operator to raise the limit with `proffer user change`";
            Denial::Limited(format!("{} is over its limit of {limit}; {remedy}", caller.principal))
        })?;
        let usage = Usage { used: Some(used), bytes_per_second: caller.limits.bytes, is_stream };
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        Ok(usage)
    }

    fn of(&self, principal: &str, now: Instant) -> Arc<Mutex<Used>> {
        let mut table = lock(&self.table);
        if let Some(used) = table.used.get(principal) {
            return Arc::clone(used);
        }
        if table.used.len() >= table.tidy_at {
            let is_in_debt = |used: &Used| used.calls.max(used.bytes) > now;
            table.used.retain(|_, used| Arc::strong_count(used) > 1 || is_in_debt(&lock(used)));
            table.tidy_at = (2 * table.used.len()).max(1024);
        }
        let used = Arc::new(Mutex::new(Used { calls: now, bytes: now, streams: 0 }));
        table.used.insert(principal.to_owned(), Arc::clone(&used));
        used
    }
}

impl Usage {
    /// The body of the request, whose bytes count against the principal's next calls.
    pub(super) fn counting(&self, body: Body) -> Body {
        match self.used.as_ref().filter(|_| self.bytes_per_second > 0) {
            Some(used) => Body::new(Counted { body, used: Arc::clone(used), per_second: self.bytes_per_second }),
            None => body,
        }
    }
}

impl Drop for Usage {
    fn drop(&mut self) {
        if let Some(used) = self.used.as_ref().filter(|_| self.is_stream) {
            lock(used).streams -= 1;
        }
    }
}

struct Counted {
    body: Body,
    used: Arc<Mutex<Used>>,
    per_second: u64,
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(data) = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref()) {
            let mut used = lock(&self.used);
            used.bytes = paid(used.bytes, Instant::now(), data.len() as u64, self.per_second);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_over_the_limit_wait_and_then_are_refused() {
        let now = Instant::now();
        let mut used = Used { calls: now, bytes: now, streams: 0 };
        let limits = Limits { calls: 10, ..Limits::NONE };
        let waits: Vec<u128> =
            std::iter::from_fn(|| used.admit(limits, false, now).ok()).map(|wait| wait.as_millis()).collect();
        assert_eq!((waits.len(), waits[9], waits[10], waits[19]), (20, 0, 100, 1000));
        assert_eq!(used.admit(limits, false, now + Duration::from_secs(2)), Ok(Duration::ZERO));
    }

    #[tokio::test]
    async fn a_server_may_multiply_the_limit_of_streams() {
        let limits = Limits { streams: 1, ..Limits::NONE };
        let caller = Caller::from(access::Identity { limits, ..access::Identity::new(access::Kind::User, "joe") });
        let limiter = RateLimiter::new(2);
        let _open = [limiter.admit(&caller, true).await.unwrap(), limiter.admit(&caller, true).await.unwrap()];
        assert!(limiter.admit(&caller, true).await.unwrap_err().to_string().contains("2 open streams"));
    }

    #[test]
    fn bytes_and_streams_are_limited() {
        let now = Instant::now();
        let mut used = Used { calls: now, bytes: now, streams: 0 };
        let limits = Limits { streams: 1, bytes: 100, ..Limits::NONE };
        assert!(used.admit(limits, true, now).is_ok());
        assert!(used.admit(limits, true, now).unwrap_err().to_string().contains("1 open streams"));
        used.bytes = paid(used.bytes, now, 300, limits.bytes);
        assert!(used.admit(limits, false, now).unwrap_err().to_string().contains("100 bytes"));
    }
}
