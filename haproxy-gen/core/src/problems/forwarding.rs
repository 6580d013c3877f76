//! Problems with the name servers that answer for external names.

use super::{Cause, Draft, Reporter};
use crate::dns::UpstreamFault;
use proto_types::problem::Severity;
use std::net::SocketAddr;

impl Reporter {
    pub(super) fn forwarding(&self, fault: &UpstreamFault) -> Draft {
        let UpstreamFault { looping, silent, fallback } = fault;
        let (cause, title, why) = match looping.is_empty() {
            true => (
                Cause::SilentUpstreams,
                "gets no answers for external names",
                format!("Queries to {} fail", list(silent)),
            ),
            false => (
                Cause::Loop,
                "is in a forwarding loop",
                format!("Queries to {} come back to this server", list(looping)),
            ),
        };
        let effect = match fallback.is_empty() {
            true => "External names fail".to_owned(),
            false => format!("It keeps forwarding to {}, which worked before", list(fallback)),
        };
        let is_failing = fallback.is_empty() && !looping.is_empty();
        Draft {
            cause,
            severity: if is_failing { Severity::Critical } else { Severity::Warning },
            title: format!("{} {title}", self.name()),
            reason: format!("{why}. {effect}. Restart it with --forward and a name server outside of the cluster."),
            remedy: "proffer dns --forward ADDRESS".to_owned(),
        }
    }
}

fn list(servers: &[SocketAddr]) -> String {
    servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
