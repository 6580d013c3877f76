//! Explains in plain words why a job is pending.

use super::problems::amounts;
use crate::{
    Job, View,
    dependencies::DependencyState,
    scheduler::{
        eligible::own_reservation,
        pilot_limits,
        placement::{Needs, NodeResources},
    },
};
use batch_api::{
    JobId, Outcome,
    spec::{Condition, Dependency},
};
use proto_types::{AgentInfo, Now, ResourceName, Resources, time::Wall, wording};
use std::time::Duration;

impl View {
    /// Why a job, or what is left of it, is not running, or was cancelled; none: there is nothing to say, or no such job.
    #[must_use]
    pub fn why(&self, id: JobId, now: Now) -> Option<String> {
        self.why_of(self.jobs.get(&id)?, now)
    }

    /// The same for a job that may be in the archive.
    pub(crate) fn why_of(&self, job: &Job, now: Now) -> Option<String> {
        let id = job.id;
        if job.tally.waiting() == 0 {
            return cancelled(job);
        }
        if let Some(why) = &job.lost_permission {
            return Some(format!("it cannot start: {why}"));
        }
        if job.spec.held || (job.ready.is_empty() && !job.ready_when_released.is_empty()) {
            return Some(match job.has_admin_holds() {
                true => format!("it is held, and only an administrator can release it with `proffer job release {id}`"),
                false => format!("it is held; release it with `proffer job release {id}`"),
            });
        }
        if let Some(next) = job.next_ms {
            let last = job.last_run.map(|last| format!("; the last run was job {last}")).unwrap_or_default();
            let at = job.spec.schedule.as_ref().map(|schedule| format!(", at {}", schedule.write(next)));
            let wait = span_ms(next.saturating_sub(now.wall.0));
            return Some(format!("it runs again in {wait}{}{last}", at.unwrap_or_default()));
        }
        if let Some((state, dependency)) = job.unmet_dependency() {
            if state == DependencyState::Never {
                return Some(format!(
                    "{dependency} can never be met; change it with `scontrol update`, or cancel the job"
                ));
            }
            return Some(self.describe(dependency));
        }
        if let Some(begin) = job.spec.begin_ms.filter(|begin| *begin > now.wall.0) {
            return Some(format!("its earliest start is in {}", span_ms(begin - now.wall.0)));
        }
        if job.free_array_slots() == 0 {
            let at_once = job.spec.array.as_ref().and_then(|array| array.at_once).map_or(0, std::num::NonZeroU32::get);
            return Some(format!("its array is limited to {at_once} at a time"));
        }
        if job.ready.is_empty() {
            return Some(retried(job, now));
        }
        if job.lacks_secrets() {
            let why = job.secrets_failure().unwrap_or("they are being fetched");
            return Some(format!("it waits for its secrets and configuration files: {why}"));
        }
        if !self.subscribed {
            return Some("no leading master can be reached".to_owned());
        }
        if let Some(why) = self.restore.why() {
            return Some(why.to_owned());
        }
        if let Some((_, why)) = self.held_by_policy(job, now.wall.0) {
            return Some(why);
        }
        let next = Job { spec: job.next_spec(), ..Job::clone(job) };
        let job = &next;
        let partition = next.spec.partition().filter(|_| self.has_partitions());
        let needs = |job| needs(job) + &partition.map(|name| format!(" in the partition {name}")).unwrap_or_default();
        let room = match self.latest_start(id) {
            Some(Wall(at)) if at > now.wall.0 => format!(
                "{}; it will start in {} at the latest, based on the time limits of running tasks",
                needs(job),
                upper_bound(at - now.wall.0)
            ),
            _ => needs(job),
        };
        let maintenance = self.maintenance.explain(job, now.wall.0);
        let reservation = self.reservation_in_the_way(&job.spec, now.wall.0);
        Some(
            maintenance
                .into_iter()
                .chain(reservation)
                .chain([room])
                .chain(self.outage_note())
                .chain(self.condition_note(&job.spec))
                .collect::<Vec<_>>()
                .join("; "),
        )
    }

    /// The other job for which room is reserved, if this one only waits for room.
    #[must_use]
    pub fn reservation_holder(&self, job: &Job, now: Now) -> Option<JobId> {
        let only_lacks_room =
            || self.subscribed && job.may_start(now.wall.0) && self.held_by_policy(job, now.wall.0).is_none();
        self.reserved_in_partition_of(job).map(|(first, _)| first).filter(|first| *first != job.id && only_lacks_room())
    }

    /// When the job's backfill reservation begins, in milliseconds since 1970. Users see [`Self::latest_start`] instead,
    /// because other frameworks do not know this reservation.
    #[must_use]
    pub fn expected(&self, id: JobId) -> Option<u64> {
        self.reserved.values().find(|(job, _)| *job == id)?.1
    }

    fn reserved_in_partition_of(&self, job: &Job) -> Option<(JobId, Option<u64>)> {
        let partitions = self.partitions_for(&job.spec).into_iter();
        let reserved = partitions.filter_map(|name| self.reserved.get(name.unwrap_or_default()).copied());
        reserved.min_by_key(|(first, _)| *first != job.id)
    }

    /// Whether another job goes first in each of the job's partitions.
    pub(crate) fn is_behind_others(&self, job: &Job) -> bool {
        let reserved = self.reserved_in_partition_of(job);
        if self.first_waiting.is_empty() || reserved.is_some_and(|(first, _)| first == job.id) {
            return reserved.is_some_and(|(first, at)| first != job.id && at.is_some());
        }
        let is_behind =
            |name: Option<&str>| self.first_waiting.get(name.unwrap_or_default()).is_some_and(|first| *first != job.id);
        self.partitions_for(&job.spec).into_iter().all(is_behind)
    }

    /// As [`Job::unsatisfiable`], within each of the job's partitions and its reservation.
    #[must_use]
    pub fn unsatisfiable<'a>(&self, job: &Job, agents: impl Iterator<Item = &'a AgentInfo> + Clone) -> Option<String> {
        self.in_each_partition(job, agents, |own| job.unsatisfiable(own.iter().copied()))
    }

    /// As [`Self::unsatisfiable`], but without the job's needs, for a text that has already named them.
    #[must_use]
    pub fn shortage<'a>(&self, job: &Job, agents: impl Iterator<Item = &'a AgentInfo> + Clone) -> Option<String> {
        self.in_each_partition(job, agents, |own| job.shortage(own.iter().copied()))
    }

    /// Joins the obstacles that `obstacle` finds among the agents of each partition. None if one partition has none.
    fn in_each_partition<'a>(
        &self,
        job: &Job,
        agents: impl Iterator<Item = &'a AgentInfo> + Clone,
        obstacle: impl Fn(&[&'a AgentInfo]) -> Option<String>,
    ) -> Option<String> {
        agents.clone().next()?;
        let mut obstacles = Vec::new();
        for partition in self.partitions_for(&job.spec) {
            let own: Vec<_> = agents.clone().filter(|agent| self.is_among(&job.spec, partition, agent)).collect();
            obstacles.push(match self.area(job, partition) {
                None => obstacle(&own)?,
                Some(area) if own.is_empty() => format!("there is no agent in {area}"),
                Some(area) => format!("in {area}: {}", obstacle(&own)?),
            });
        }
        Some(obstacles.join("; "))
    }

    /// Names the part of the cluster to which a job is bound. None if it is all of it.
    pub(super) fn area(&self, job: &Job, partition: Option<&str>) -> Option<String> {
        let reservation = own_reservation(&self.policy, &job.spec).and(job.spec.reservation());
        let parts = [("partition", partition), ("reservation", reservation)];
        let parts = parts.into_iter().filter_map(|(kind, name)| Some(format!("the {kind} {}", name?)));
        parts.reduce(|one, other| format!("{one} and {other}"))
    }

    fn describe(&self, dependency: Dependency) -> String {
        let other = self.jobs.get(&dependency.job).filter(|_| dependency.index.is_none()).map(|other| other.tally);
        let progress = other
            .filter(|tally| tally.total > 1)
            .map(|tally| format!("; {} of {} elements ended", tally.over(), tally.total))
            .unwrap_or_default();
        let what = match dependency.condition {
            Condition::After if dependency.delay_minutes > 0 => {
                &format!("has run for {} min", dependency.delay_minutes)
            }
            Condition::After => "has started",
            Condition::AfterAny => "has ended",
            Condition::AfterOk | Condition::AfterCorr => "has succeeded",
            Condition::AfterNotOk => "has failed",
        };
        format!("waiting until job {} {what}{progress}", dependency.target())
    }
}

/// Why a job was cancelled; none: it was not.
fn cancelled(job: &Job) -> Option<String> {
    job.outcome().filter(|outcome| *outcome == Outcome::Cancelled)?;
    let ends = || job.elements.values().filter_map(|element| element.end.as_ref());
    let of_element = || ends().find(|end| end.outcome == Outcome::Cancelled).map(|end| end.message.clone());
    let why = job.cancelled.as_ref().map(|cancelled| cancelled.why.clone()).or_else(of_element);
    why.filter(|why| !why.is_empty())
}

impl Job {
    /// Why the job can never start on these agents, with numbers. None if it fits, or may get a pilot on which it fits.
    #[must_use]
    pub fn unsatisfiable<'a>(&self, agents: impl Iterator<Item = &'a AgentInfo> + Clone) -> Option<String> {
        let shortage = self.shortage(agents)?;
        Some(format!("{}: {shortage}", needs(self)))
    }

    /// Whether the job would fit on these agents if they were empty.
    pub(crate) fn fits_on<'a>(&self, agents: impl Iterator<Item = &'a AgentInfo> + Clone) -> bool {
        let fits = self.tasks_that_fit(agents.clone());
        !fits.is_empty() && Needs::of(&self.spec).place(&fits, agents).is_some()
    }

    /// The position of each agent, and the number of the job's tasks that fit on it when it is empty.
    fn tasks_that_fit<'a>(&self, agents: impl Iterator<Item = &'a AgentInfo>) -> Vec<(usize, u32)> {
        let element = Needs::of(&self.spec);
        let fit = |info: &AgentInfo| {
            element.fits(&NodeResources { info, free: &info.resources.quantities(), is_whole: true })
        };
        agents.map(fit).enumerate().collect()
    }

    /// As [`Self::unsatisfiable`], but without the job's needs.
    fn shortage<'a>(&self, agents: impl Iterator<Item = &'a AgentInfo> + Clone) -> Option<String> {
        agents.clone().next()?;
        if self.fits_on(agents.clone()) || agents.clone().any(|agent| pilot_limits::may_bring_more(&self.spec, agent)) {
            return None;
        }
        let fits = self.tasks_that_fit(agents.clone());
        let most = |name| agents.clone().map(|info| info.resources.scalar(&name)).max().unwrap_or_default();
        let [cpus, mem, gpus] = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus].map(most);
        let cpu = if cpus.milli() == 1000 { "cpu" } else { "cpus" };
        let gpu = if gpus.milli() == 1000 { "GPU" } else { "GPUs" };
        let suitable = fits.iter().filter(|(_, count)| *count > 0).count();
        Some(format!(
            "{suitable} of {} can run one of its tasks, and none has more than {cpus} {cpu}, {mem} MiB or \
             {gpus} {gpu}, so it will never start",
            wording::count(fits.len() as u64, "agent")
        ))
    }
}

/// What a job needs that is not free.
fn needs(job: &Job) -> String {
    let tasks = job.spec.pieces();
    let (each, per_node) = job.spec.needs();
    let exclusive = if job.spec.exclusive { ", for exclusive use" } else { "" };
    let required = job.spec.slurm.iter().flat_map(|slurm| &slurm.required_hosts).map(|host| format!("one is {host}"));
    let constraints: Vec<String> = job.spec.constraints.iter().map(ToString::to_string).chain(required).collect();
    let like = if constraints.is_empty() { String::new() } else { format!(", where {}", constraints.join(" and ")) };
    let words = |resources: &Resources| amounts(&resources.quantities());
    let more = if per_node.is_empty() { String::new() } else { format!(", plus {} per agent", words(&per_node)) };
    let each = words(&each);
    match (tasks, job.spec.nodes) {
        (1, _) => format!("waiting for an agent with {} free{like}{exclusive}", words(&job.spec.least_resources())),
        (_, None) => format!("waiting for {tasks} sets of {each}, all at once{more}{like}{exclusive}"),
        (_, Some(nodes)) => {
            let agents = wording::count(nodes.into(), "agent");
            format!("waiting for {tasks} sets of {each}, all at once on {agents}{more}{like}{exclusive}")
        }
    }
}

fn retried(job: &Job, now: Now) -> String {
    let waiting = job.elements.values().filter_map(|element| match element.phase {
        crate::Phase::Waiting { not_before_ms } if element.attempt > 0 => Some((not_before_ms, element)),
        _ => None,
    });
    let Some((at, element)) = waiting.min_by_key(|(at, _)| *at) else {
        return "waiting until the corresponding elements of another array have succeeded".to_owned();
    };
    let end = element.end.as_ref();
    let how = end.map(|end| end.message.as_str()).filter(|message| !message.is_empty()).unwrap_or("it failed");
    format!("retrying in {}: {how}", span_ms(at.saturating_sub(now.wall.0)))
}

/// A time in milliseconds for a sentence. A part of a second counts as one, so that nothing lies "0 s" ahead.
pub(crate) fn span_ms(milliseconds: u64) -> String {
    wording::span(Duration::from_secs(milliseconds.div_ceil(1000)))
}

/// Rounds up to the unit in which the time is shown, so that an upper bound stays true.
fn upper_bound(milliseconds: u64) -> String {
    let unit = [86_400_000, 3_600_000, 60_000].into_iter().find(|unit| milliseconds >= 2 * unit).unwrap_or(1);
    span_ms(milliseconds.div_ceil(unit).saturating_mul(unit))
}
