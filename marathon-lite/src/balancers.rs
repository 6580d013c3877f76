//! Notices whether any load balancer reads from this leader.
//!
//! Only haproxy-gen reports to the masters, but every load balancer must read the apps, tasks or events. So any such
//! reader counts, except Proffer's own commands and DNS servers.

use crate::api::Call;
use axum::http::{Method, header::USER_AGENT};
use marathon_lite_core::app::Timestamp;
use proffer_client::framework_api::{BALANCER_USER_AGENT, DNS_USER_AGENT};
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// A load balancer that polls reads again within this time.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(10 * 60);

/// The load balancers of one term.
pub(crate) struct Balancers {
    absent_from_ms: AtomicU64,
}

impl Balancers {
    pub(crate) const fn new(now: Timestamp) -> Self {
        Self { absent_from_ms: AtomicU64::new(now.millis()) }
    }

    /// Notes that a load balancer may have read something.
    pub(crate) fn note_read(&self, now: Timestamp) {
        self.absent_from_ms.store(now.after(POLL_INTERVAL_MAX).millis(), Ordering::Relaxed);
    }

    /// From when on there is none, unless one reads again.
    pub(crate) fn absent_from(&self) -> Timestamp {
        Timestamp::from_millis(self.absent_from_ms.load(Ordering::Relaxed))
    }
}

/// Whether this request may come from a load balancer.
pub(crate) fn may_be_balancer(call: &Call) -> bool {
    reads_tasks(call) && !is_from(call, [proffer_client::framework_api::USER_AGENT, DNS_USER_AGENT])
}

/// Whether haproxy-gen or a DNS server asks where to send clients.
pub(crate) fn asks_for_routes(call: &Call) -> bool {
    reads_tasks(call) && is_from(call, [BALANCER_USER_AGENT, DNS_USER_AGENT])
}

fn reads_tasks(call: &Call) -> bool {
    call.method == Method::GET
        && call.segments.get(1).is_some_and(|name| ["apps", "groups", "tasks", "events"].contains(&name.as_str()))
}

fn is_from(call: &Call, programs: [&str; 2]) -> bool {
    call.headers.get(USER_AGENT).is_some_and(|agent| programs.iter().any(|program| agent == program))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_reader_of_tasks_counts_except_proffers_own() {
        for (method, path, agent, counts) in [
            ("GET", "/v2/events", "python-requests/2.31", true),
            ("GET", "/v2/apps?embed=apps.tasks", "", true),
            ("GET", "/v2/apps", proffer_client::framework_api::USER_AGENT, false),
            ("GET", "/v2/apps", DNS_USER_AGENT, false),
            ("POST", "/v2/apps", "curl/8", false),
            ("GET", "/v2/info", "curl/8", false),
        ] {
            let request = axum::http::Request::builder().method(method).uri(path).header(USER_AGENT, agent).body(());
            assert_eq!(may_be_balancer(&Call::of(&request.unwrap().into_parts().0)), counts, "{method} {path} {agent}");
        }
    }
}
