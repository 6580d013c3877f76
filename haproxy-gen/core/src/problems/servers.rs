//! Problems with HAProxy's servers and workers.

use super::{Cause, PendingProblem, Reporter, sentence};
use crate::{
    apply::{Process, TOO_MANY, reload_pause},
    availability::Outage,
};
use proto_types::{
    problem::Severity,
    wording::{count, span},
};
use std::collections::BTreeMap;

impl Reporter {
    /// One problem for each app, about its worst port.
    pub(super) fn outages(&self, outages: &[Outage]) -> Vec<PendingProblem> {
        let mut worst = BTreeMap::new();
        for outage in outages {
            let known = worst.entry(&outage.app).or_insert(outage);
            if outage.working < known.working {
                *known = outage;
            }
        }
        worst.into_values().map(|outage| self.outage(outage)).collect()
    }

    fn outage(&self, outage: &Outage) -> PendingProblem {
        let Outage { app, port, wanted, working, why, .. } = outage;
        let (severity, title, effect) = match working {
            0 => (Severity::Critical, format!("{app} has no working server in HAProxy"), "fail".to_owned()),
            _ => (
                Severity::Warning,
                format!("Some servers of {app} are down in HAProxy"),
                format!("reach only {working} of {}", count(*wanted as u64, "instance")),
            ),
        };
        PendingProblem {
            cause: Cause::Servers(app.clone()),
            severity,
            title,
            reason: format!("At {}, requests for service port {port} {effect}. {}.", self.name(), sentence(why)),
            remedy: format!("proffer app show {app}"),
        }
    }

    pub(super) fn old_workers(&self, workers: &[Process]) -> Option<PendingProblem> {
        let oldest = workers.iter().max_by_key(|worker| worker.reloads).filter(|_| workers.len() >= TOO_MANY)?;
        Some(PendingProblem {
            cause: Cause::OldWorkers,
            severity: Severity::Warning,
            title: format!("Old HAProxy workers pile up at {}", self.name()),
            reason: format!(
                "{} workers from before a reload still have open connections. To limit their number, changed routes \
                 and certificates wait up to {} for a reload. Stop the oldest workers on that machine, which closes \
                 their connections, or set --hard-stop-after.",
                workers.len(),
                span(reload_pause(workers.len()))
            ),
            remedy: format!("kill {}", oldest.pid),
        })
    }
}
