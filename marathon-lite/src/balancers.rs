//! Notices whether any load balancer, and any proxy for stable addresses, reads from this leader.
//!
//! Only haproxy-gen reports to the masters, but every load balancer must read the apps, tasks or events. So any such
//! reader counts, except Proffer's own commands, DNS servers and proxies.

use crate::api::Call;
use axum::http::{Method, header::USER_AGENT};
use marathon_lite_core::app::Timestamp;
use proffer_client::framework_api::{BALANCER_USER_AGENT, DNS_USER_AGENT, VIP_PROXY_USER_AGENT};
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// A load balancer that polls reads again within this time.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(10 * 60);

/// Who passes traffic on to apps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reader {
    Balancer,
    VipProxy,
}

/// The load balancers and proxies of one term.
pub(crate) struct Balancers {
    /// For each kind of [`Reader`].
    absent_from_ms: [AtomicU64; 2],
}

impl Balancers {
    pub(crate) fn new(now: Timestamp) -> Self {
        Self { absent_from_ms: [now.millis(); 2].map(AtomicU64::new) }
    }

    pub(crate) fn note_read(&self, reader: Reader, now: Timestamp) {
        self.absent_from_ms[reader as usize].store(now.after(POLL_INTERVAL_MAX).millis(), Ordering::Relaxed);
    }

    /// From when on there is no such reader, unless one reads again.
    pub(crate) fn absent_from(&self, reader: Reader) -> Timestamp {
        Timestamp::from_millis(self.absent_from_ms[reader as usize].load(Ordering::Relaxed))
    }
}

/// The kind of reader from which this request may come.
pub(crate) fn reader(call: &Call) -> Option<Reader> {
    if !reads_tasks(call) || is_from(call, &[proffer_client::framework_api::USER_AGENT, DNS_USER_AGENT]) {
        return None;
    }
    Some(if is_from(call, &[VIP_PROXY_USER_AGENT]) { Reader::VipProxy } else { Reader::Balancer })
}

/// Whether haproxy-gen or a DNS server asks where to send clients.
pub(crate) fn asks_for_routes(call: &Call) -> bool {
    reads_tasks(call) && is_from(call, &[BALANCER_USER_AGENT, DNS_USER_AGENT, VIP_PROXY_USER_AGENT])
}

fn reads_tasks(call: &Call) -> bool {
    call.method == Method::GET
        && call
            .segments
            .get(1)
            .is_some_and(|name| ["apps", "groups", "tasks", "events", "network"].contains(&name.as_str()))
}

fn is_from(call: &Call, programs: &[&str]) -> bool {
    call.headers.get(USER_AGENT).is_some_and(|agent| programs.iter().any(|program| agent == program))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_reader_of_tasks_counts_except_proffers_own() {
        for (method, path, agent, counts) in [
            ("GET", "/v2/events", "python-requests/2.31", Some(Reader::Balancer)),
            ("GET", "/v2/apps?embed=apps.tasks", "", Some(Reader::Balancer)),
            ("GET", "/v2/apps", proffer_client::framework_api::USER_AGENT, None),
            ("GET", "/v2/apps", DNS_USER_AGENT, None),
            ("GET", "/v2/events", VIP_PROXY_USER_AGENT, Some(Reader::VipProxy)),
            ("POST", "/v2/apps", "curl/8", None),
            ("GET", "/v2/info", "curl/8", None),
        ] {
            let request = axum::http::Request::builder().method(method).uri(path).header(USER_AGENT, agent).body(());
            assert_eq!(reader(&Call::of(&request.unwrap().into_parts().0)), counts, "{method} {path} {agent}");
        }
    }
}
