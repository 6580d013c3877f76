//! Planned maintenance and drains. A job starts only where it can end before the maintenance.

use super::placement::{Needs, NodeResources};
use crate::{Job, status::pending_reason::span_ms};
use batch_api::Spec;
use imbl::OrdMap;
use proto_types::{AgentId, AgentInfo, Offer, agent::Unavailability, drain::AgentNotices, wording::count};
use std::{collections::BTreeSet, sync::Arc};

/// Like Slurm, the planning assumes that a job without a time limit runs for a year.
const UNLIMITED_MS: u64 = 365 * 86_400_000;

/// The time limit counts from the task's start, which follows the launch. A successor waits up to a second for it.
pub(super) const START_MS: u64 = 2000;

/// What the master has said about the agents' future. It is not stored: every session receives it again.
#[derive(Debug, Clone, Default)]
pub(crate) struct Maintenance {
    planned: OrdMap<AgentId, (Arc<AgentInfo>, Unavailability)>,
    draining: OrdMap<AgentId, Arc<AgentInfo>>,
}

impl Maintenance {
    /// Returns whether anything may have changed.
    pub(crate) fn note(&mut self, all: AgentNotices) -> bool {
        let mut is_changed = all.snapshot;
        if all.snapshot {
            *self = Self::default();
        }
        for notice in all.notices {
            is_changed |= self.plan(&notice.agent, &notice.agent_info, notice.unavailability);
            is_changed |= match notice.drain {
                Some(_) => self.draining.insert(notice.agent, notice.agent_info).is_none(),
                None => self.draining.remove(&notice.agent).is_some(),
            };
        }
        is_changed
    }

    /// Offers say the same as notices, and masters of earlier releases send only offers.
    pub(crate) fn offered(&mut self, offer: &Offer) {
        self.plan(&offer.agent, &offer.agent_info, offer.unavailability);
        if self.draining.contains_key(&offer.agent) {
            self.draining.remove(&offer.agent);
        }
    }

    fn plan(&mut self, agent: &AgentId, info: &Arc<AgentInfo>, planned: Option<Unavailability>) -> bool {
        let is_changed = self.planned.get(agent).map(|(_, known)| *known) != planned;
        if is_changed {
            match planned {
                Some(planned) => self.planned.insert(agent.clone(), (Arc::clone(info), planned)),
                None => self.planned.remove(agent),
            };
        }
        is_changed
    }

    /// Whether a job that starts on this agent at this time could end there undisturbed.
    pub(crate) fn admits(&self, agent: &AgentId, spec: &Spec, start_ms: u64) -> bool {
        !self.draining.contains_key(agent)
            && self.planned.get(agent).is_none_or(|(_, planned)| !overlaps(*planned, spec, start_ms))
    }

    /// The ends of all planned maintenance, in milliseconds since 1970.
    pub(crate) fn ends(&self) -> impl Iterator<Item = u64> {
        self.planned.values().filter_map(|(_, planned)| Some(planned.end?.0))
    }

    /// The agents that do not admit a job that starts at this time.
    pub(crate) fn closed(&self, spec: &Spec, start_ms: u64) -> BTreeSet<AgentId> {
        let candidates = self.planned.keys().chain(self.draining.keys());
        candidates.filter(|agent| !self.admits(agent, spec, start_ms)).cloned().collect()
    }

    /// The agents that could run a task of the job now, if they had no maintenance.
    fn obstacles<'a>(&'a self, job: &'a Job, now_ms: u64) -> impl Iterator<Item = (&'a AgentInfo, Unavailability)> {
        let needs = Needs::of(&job.spec);
        // Masters of earlier releases do not tell all of an agent's resources.
        let suits = move |info: &AgentInfo| {
            let free = info.resources.quantities();
            free.is_empty() || needs.fits(&NodeResources { info, free: &free, is_whole: true }) > 0
        };
        let all = self.planned.values().map(|(info, planned)| (&**info, *planned));
        all.filter(move |(info, planned)| overlaps(*planned, &job.spec, now_ms) && suits(info))
    }

    /// Whether the job has to wait for the end of maintenance, because the other agents cannot hold it.
    pub(crate) fn blocks(&self, job: &Job, agents: &[&AgentInfo], now_ms: u64) -> bool {
        let mut hosts: BTreeSet<&str> = self.obstacles(job, now_ms).map(|(info, _)| info.hostname.as_str()).collect();
        if hosts.is_empty() {
            return false;
        }
        hosts.extend(self.draining.values().map(|info| info.hostname.as_str()));
        let others = agents.iter().copied().filter(|info| !hosts.contains(info.hostname.as_str()));
        !job.fits_on(others)
    }

    /// Why maintenance keeps the job off some agents, with numbers. None if it does not.
    pub(crate) fn explain(&self, job: &Job, now_ms: u64) -> Option<String> {
        let obstacles: Vec<_> = self.obstacles(job, now_ms).collect();
        let (info, planned) = obstacles.iter().max_by_key(|(_, planned)| planned.start.0)?;
        let host = &info.hostname;
        let mut text = match (planned.start.0.saturating_sub(now_ms), job.spec.time_limit_seconds) {
            (0, _) => format!("{host} is in maintenance"),
            (left, None) => {
                format!(
                    "{host} has maintenance in {}, and the job needs a time limit to start before it",
                    span_ms(left)
                )
            }
            (left, Some(limit)) => format!(
                "{host} has maintenance in {}, too soon for the job's time limit of {}",
                span_ms(left),
                span_ms(limit.saturating_mul(1000))
            ),
        };
        if let Some(end) = planned.end {
            text += &format!("; the maintenance ends in {}", span_ms(end.0.saturating_sub(now_ms)));
        }
        if obstacles.len() > 1 {
            text += &format!("; maintenance also rules out {}", count(obstacles.len() as u64 - 1, "other agent"));
        }
        Some(text)
    }
}

pub(super) fn overlaps(planned: Unavailability, spec: &Spec, start_ms: u64) -> bool {
    let runs_ms = spec.time_limit_seconds.map_or(UNLIMITED_MS, |seconds| seconds.saturating_mul(1000));
    let end_ms = start_ms.saturating_add(runs_ms).saturating_add(START_MS);
    end_ms > planned.start.0 && planned.end.is_none_or(|end| start_ms < end.0)
}
