//! The problems of a DNS server: apps and agents without a name, and upstreams that fail.

use super::{Cause, PendingProblem, Reporter, sentence};
use crate::source::AppId;
use proto_types::{problem::Severity, wording::count};
use std::{fmt, net::SocketAddr};

/// An app or an agent whose name is no valid DNS name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unnamed {
    pub app: Option<AppId>,
    pub why: String,
}

impl fmt::Display for Unnamed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.app {
            Some(app) => write!(f, "{app}: {}; choose a shorter or simpler id", self.why),
            None => write!(f, "{}; choose a simpler host name", self.why),
        }
    }
}

/// Why none of the configured upstreams is usable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpstreamFault {
    /// The upstreams that lead back to this server.
    pub looping: Vec<SocketAddr>,
    /// The upstreams that do not answer, or only with errors.
    pub silent: Vec<SocketAddr>,
    /// The earlier upstreams that are used instead.
    pub fallback: Vec<SocketAddr>,
}

impl Reporter {
    pub(super) fn forwarding(&self, fault: &UpstreamFault) -> PendingProblem {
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
        PendingProblem {
            cause,
            severity: if is_failing { Severity::Critical } else { Severity::Warning },
            title: format!("{} {title}", self.name()),
            reason: format!("{why}. {effect}. Restart it with --forward and a name server outside of the cluster."),
            remedy: "proffer dns --forward ADDRESS".to_owned(),
        }
    }
}

pub(super) fn unnamed_app(unnamed: &Unnamed) -> Option<PendingProblem> {
    let app = unnamed.app.as_ref()?;
    Some(PendingProblem {
        cause: Cause::App(app.clone()),
        severity: Severity::Warning,
        title: format!("{app} has no DNS name"),
        reason: format!("{}. Choose a shorter or simpler id.", sentence(&unnamed.why)),
        remedy: format!("proffer app show {app}"),
    })
}

pub(super) fn unnamed_agents(unnamed: &[Unnamed]) -> Option<PendingProblem> {
    let agents: Vec<&Unnamed> = unnamed.iter().filter(|unnamed| unnamed.app.is_none()).collect();
    Some(PendingProblem {
        cause: Cause::AgentNames,
        severity: Severity::Warning,
        title: format!("DNS has no name for {}", count(agents.len() as u64, "agent")),
        reason: format!("The first reason is: {}. Start the agent with a simpler --hostname.", agents.first()?.why),
        remedy: "proffer agents".to_owned(),
    })
}

fn list(servers: &[SocketAddr]) -> String {
    servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
