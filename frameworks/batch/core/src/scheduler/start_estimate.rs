//! Estimates when and where a job would start, for `--test-only`. Pending jobs, and what others use of limits, are left out.

use super::{
    backfill::NEVER,
    eligible::own_reservation,
    placement::{Needs, NodeResources, is_whole},
};
use crate::{Cluster, Job, View};
use batch_api::{JobId, Spec, StartEstimate};
use proto_types::{AgentId, AgentInfo, ResourceName, Resources, demand::Demand, resources::Quantities, time::Wall};
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
pub struct FreeAgent<'a> {
    pub id: AgentId,
    pub info: &'a AgentInfo,
    pub free: Quantities,
}

/// The resources that running jobs will free on each agent, with the latest times.
type Ends<'a> = BTreeMap<&'a str, Vec<(u64, Quantities)>>;

impl View {
    #[must_use]
    pub fn estimate_start(
        &self,
        (id, user): (JobId, &str),
        mut spec: Spec,
        cluster: &Cluster,
        agents: &[FreeAgent<'_>],
        now: Wall,
    ) -> StartEstimate {
        spec.admit_further_hosts();
        if let Err(refused) = self.complete(user, &mut spec, now.0) {
            return StartEstimate::Never { why: refused.to_string() };
        }
        let job = Job::new(id, user.to_owned(), now.0, spec);
        let is_empty = cluster.agents.is_empty();
        if let Some(why) =
            self.why_never(cluster, &job, now.0).or_else(|| is_empty.then(|| "The cluster has no agents.".to_owned()))
        {
            return StartEstimate::Never { why };
        }
        let needs = Needs::of(&job.spec);
        let ends = self.ends(agents);
        let partitions = self.partitions_for(&job.spec);
        let place_at = |at_ms: u64| {
            partitions.iter().find_map(|partition| {
                let open = agents.iter().filter(|one| self.may_use(&job.spec, *partition, &one.id, one.info, at_ms));
                place(&needs, open.map(|agent| (agent.info, free_at(agent, &ends, at_ms))).collect())
            })
        };
        let scheduled = job.spec.schedule.as_ref().and_then(|schedule| schedule.next(now.0));
        let reserved = own_reservation(&self.policy, &job.spec).map(|own| own.start.0);
        let earliest = job.spec.begin_ms.max(scheduled).max(reserved).unwrap_or(0).max(now.0);
        let times = ends.values().flatten().map(|(at_ms, _)| *at_ms).chain(self.maintenance.ends());
        let times = times.chain(self.policy.reservations.values().map(|one| one.end.0));
        let mut times: Vec<u64> = times.filter(|at_ms| (earliest..NEVER).contains(at_ms)).collect();
        times.sort_unstable();
        let starting = |at_ms: u64| Some((Some(at_ms), place_at(at_ms)?));
        let later = || starting(*times.get(times.partition_point(|at_ms| place_at(*at_ms).is_none()))?);
        let (start_ms, (hosts, cpus)) = starting(earliest).or_else(later).unwrap_or_else(|| {
            let on_empty = |partition: &Option<&str>| {
                let own = cluster.agents.iter().filter(|info| self.is_among(&job.spec, *partition, info));
                place(&needs, own.map(|info| (info, info.resources.quantities())).collect())
            };
            (None, partitions.iter().find_map(on_empty).unwrap_or_default())
        });
        StartEstimate::Starts { id, start_ms, hosts, cpus, why: None }
    }

    /// Describes a job on so many of these agents as equal tasks, which the master can explain. Parts are rounded down.
    #[must_use]
    pub fn planned_demand(
        &self,
        user: &str,
        mut spec: Spec,
        hosts: u32,
        agents: &[FreeAgent<'_>],
        now: Wall,
    ) -> Option<Demand> {
        spec.admit_further_hosts();
        self.complete(user, &mut spec, now.0).ok()?;
        let needs = Needs::of(&spec);
        let partitions = self.partitions_for(&spec);
        let is_open = |one: &&FreeAgent<'_>| {
            needs.fits_empty(one.info) > 0
                && partitions.iter().any(|partition| self.may_use(&spec, *partition, &one.id, one.info, now.0))
        };
        let open: Vec<_> = agents.iter().filter(is_open).collect();
        let (parts, per_agent) =
            if needs.is_divisible() { (spec.pieces(), spec.tasks_per_node) } else { (hosts, Some(1)) };
        let mut planned = Demand::new("the job", &Resources::default(), parts as usize);
        planned.resources = needs.amounts_on(open.first()?.info, spec.pieces().checked_div(parts)?);
        planned.agents = open.iter().map(|agent| agent.id.clone()).collect();
        planned.per_agent = per_agent;
        planned.whole_agents = spec.exclusive;
        Some(planned.all_at_once())
    }

    fn ends(&self, agents: &[FreeAgent<'_>]) -> Ends<'_> {
        let infos: BTreeMap<&str, &AgentInfo> = agents.iter().map(|agent| (agent.id.as_str(), agent.info)).collect();
        let mut ends = Ends::new();
        for job in self.unended().filter(|job| job.tally.active > 0) {
            let Some(limit) = job.spec.time_limit_seconds else { continue };
            let needs = Needs::of(&job.spec);
            for element in job.elements.values().filter(|element| element.is_active() && !element.waits_on_agent()) {
                let at_ms = element.running_ms.unwrap_or(element.begun_ms).saturating_add(limit.saturating_mul(1000));
                for rank in &element.ranks {
                    let Some(info) = infos.get(rank.agent.as_str()) else { continue };
                    let amounts = taken(&needs, info, rank.pieces(&job.spec));
                    ends.entry(rank.agent.as_str()).or_default().push((at_ms, amounts));
                }
            }
        }
        ends
    }
}

/// The resources that so many pieces take on an agent.
fn taken(needs: &Needs<'_>, info: &AgentInfo, pieces: u32) -> Quantities {
    if needs.exclusive { info.resources.quantities() } else { needs.amounts_on(info, pieces) }
}

fn free_at(agent: &FreeAgent<'_>, ends: &Ends<'_>, at_ms: u64) -> Quantities {
    let mut free = agent.free.clone();
    let ended = ends.get(agent.id.as_str()).into_iter().flatten().filter(|(end_ms, _)| *end_ms <= at_ms);
    ended.for_each(|(_, amounts)| free.join(amounts));
    free
}

/// The hostnames and the cpus of a placement on these agents.
fn place(needs: &Needs<'_>, agents: Vec<(&AgentInfo, Quantities)>) -> Option<(Vec<String>, u64)> {
    let fits =
        agents.iter().map(|(info, free)| needs.fits(&NodeResources { info, free, is_whole: is_whole(info, free) }));
    let places = needs.place(&fits.enumerate().collect::<Vec<_>>(), agents.iter().map(|(info, _)| *info))?;
    let cpus = places.iter().map(|(at, pieces)| taken(needs, agents[*at].0, *pieces).get(&ResourceName::Cpus).milli());
    Some((places.iter().map(|(at, _)| agents[*at].0.hostname.clone()).collect(), cpus.sum::<u64>().div_ceil(1000)))
}
