//! Shows agents that are out of service: as problems, and as the reason why a job waits.

use super::Outage;
use crate::{
    Job, View,
    scheduler::placement::{Needs, NodeResources},
};
use batch_api::slurm::hostlist;
use proto_types::{
    AgentInfo,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::{count, shell_word},
};
use std::collections::BTreeMap;

/// The most problems that are listed one by one, and the most agents that one has as subjects.
const LISTED_MAX: usize = 20;

type Group<'a> = Vec<(&'a String, &'a Outage)>;

impl View {
    /// One problem for all agents that are out of service for the same reason.
    #[must_use]
    pub fn node_problems(&self) -> Vec<Problem> {
        let mut groups: BTreeMap<&str, Group<'_>> = BTreeMap::new();
        for (host, outage) in &self.outages {
            groups.entry(&outage.reason.text).or_default().push((host, outage));
        }
        let mut groups: Vec<Group<'_>> = groups.into_values().collect();
        let rest = groups.split_off(groups.len().min(LISTED_MAX)).concat();
        groups.iter().chain([&rest]).filter_map(problem).collect()
    }

    /// Names the agents that are out of service, for a job that waits for room.
    pub(crate) fn outage_note(&self) -> Option<String> {
        let (first, _) = self.outages.get_min()?;
        Some(match self.outages.len() as u64 - 1 {
            0 => format!("{first} is out of service"),
            more => format!("{first} and {} are out of service", count(more, "other node")),
        })
    }

    /// Why the job waits, if it would fit on these agents but does not on those that are in service.
    #[must_use]
    pub fn why_out_of_service(&self, job: &Job, agents: &[&AgentInfo]) -> Option<String> {
        if self.outages.is_empty() {
            return None;
        }
        let needs = Needs::of(&job.spec);
        let is_eligible = |info: &&AgentInfo| {
            job.spec.partition().is_none() || job.spec.partitions().any(|name| self.in_partition(name, info))
        };
        let fit =
            |info: &AgentInfo| needs.fits(&NodeResources { info, free: &info.resources.quantities(), is_whole: true });
        let (others, out): (Vec<&AgentInfo>, Vec<&AgentInfo>) =
            agents.iter().copied().filter(is_eligible).partition(|info| self.is_in_service(&info.hostname));
        let hosts: Vec<&str> =
            out.into_iter().filter(|info| fit(info) > 0).map(|info| info.hostname.as_str()).collect();
        let reason = &self.outages.get(*hosts.first()?)?.reason.text;
        let fits: Vec<(usize, u32)> = others.iter().copied().map(fit).enumerate().collect();
        let has_place = !fits.is_empty() && needs.place(&fits, others.iter().copied()).is_some();
        (!has_place)
            .then(|| format!("it needs nodes that are out of service: {:.200} ({reason})", hostlist::compress(&hosts)))
    }
}

fn problem(group: &Group<'_>) -> Option<Problem> {
    let (first, oldest) = group.iter().min_by_key(|(_, outage)| outage.reason.since_ms)?;
    let hosts = hostlist::compress(&group.iter().map(|(host, _)| host).collect::<Vec<_>>());
    let subject = |(host, outage): &(&String, &Outage)| Subject {
        kind: SubjectKind::Agent,
        id: outage.agent.clone(),
        framework: None,
        name: (*host).clone(),
    };
    let verb = if group.len() == 1 { "is" } else { "are" };
    let state = if oldest.is_down { "down" } else { "to drain" };
    Some(Problem {
        kind: ProblemKind::AgentSetup,
        severity: Severity::Warning,
        since: Wall(oldest.reason.since_ms),
        subjects: group.iter().take(LISTED_MAX).map(subject).collect(),
        title: format!("{hosts:.100} {verb} out of service for jobs"),
        reason: format!(
            "The user {} set {first} {state}: {}.",
            oldest.reason.user,
            oldest.reason.text.trim_end_matches('.')
        ),
        remedy: format!("scontrol update NodeName={} State=RESUME", shell_word(&hosts)),
    })
}
