//! The problem of a load balancer whose ports another program has too.

use super::{Cause, PendingProblem, Reporter};
use proto_types::{problem::Severity, wording::count};

impl Reporter {
    pub(super) fn shared_ports(&self, ports: &[u16]) -> Option<PendingProblem> {
        let (first, others) = ports.split_first()?;
        let further = match others.len() {
            0 => String::new(),
            others => format!(" and on {}", count(others as u64, "further port")),
        };
        Some(PendingProblem {
            cause: Cause::SharedPorts,
            severity: Severity::Critical,
            title: format!("{} shares its ports with another program", self.name()),
            reason: format!(
                "Another program, such as a second HAProxy, listens on port {first}{further} and gets a part of the \
                 requests. Find it on that machine, and stop it."
            ),
            remedy: format!("ss -ltnp sport = :{first}"),
        })
    }
}
