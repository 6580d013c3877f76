//! A job with all its elements. Cloning a job is cheap, so readers share the core's copy.

mod change;
pub(crate) mod control;
pub(crate) mod earlier;
pub(crate) mod element;
pub(crate) mod growth;
pub(crate) mod numbers;

use crate::{
    Element, Phase, Rank, dependencies::DependencyState, scheduler::placement::Shape, tasks::successors::ChainLength,
};
use batch_api::{
    ElementCounts, End, JobId, Outcome, Spec,
    spec::{Array, Dependency},
};
use imbl::{OrdMap, OrdSet};
use numbers::Numbering;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq)]
pub struct Job {
    pub id: JobId,
    pub user: String,
    /// The principal who submitted the job, or who submitted its schedule or parent. None if the submitter had no
    /// credential, or release 0.3 stored the job.
    pub submitter: Option<String>,
    /// Why the current permissions of the job's users keep it from starting.
    pub(crate) lost_permission: Option<String>,
    /// When the job was submitted, in milliseconds since 1970.
    pub submitted_ms: u64,
    pub spec: Arc<Spec>,
    pub(crate) numbering: Numbering,
    /// Set if the whole job was cancelled. That ends all elements that never started, although they have no entry in
    /// `elements`.
    pub cancelled: Option<Cancelled>,
    /// The Unix id of the last identified user who cancelled the job or some of its elements.
    pub cancelled_by: Option<u32>,
    /// The next time of a job with a schedule, in milliseconds since 1970.
    pub next_ms: Option<u64>,
    /// The latest job that this job's schedule has submitted.
    pub last_run: Option<JobId>,
    /// The elements that only wait for the job's turn.
    pub ready: OrdSet<u32>,
    /// The elements that are held individually.
    pub(crate) held_elements: OrdSet<u32>,
    /// The held elements that return to `ready` when they are released.
    pub(crate) ready_when_released: OrdSet<u32>,
    pub(crate) admin_holds: crate::commands::hold::AdminHolds,
    /// The elements that have started at least once, or have ended.
    pub elements: OrdMap<u32, Arc<Element>>,
    pub tally: ElementCounts,
    /// The resources that the running elements have requested.
    pub requested: Requested,
    /// When the job's first element was launched, in milliseconds since 1970.
    pub begun_ms: Option<u64>,
    pub failures: u32,
    pub last_failure: Option<End>,
    /// The client's id of the submission, by which a repeated request is recognised.
    pub(crate) submission: Option<String>,
    /// The number of recorded steps in all elements.
    pub(crate) steps: usize,
    /// When the most recent element ended, in milliseconds since 1970.
    pub(crate) last_end_ms: u64,
    /// The number of elements that were launched as successors, but have never started.
    pub(crate) only_waited: u32,
    /// The number of successors that each element gets.
    pub(crate) chain_length: ChainLength,
    /// The number of active elements that share another element's resources. These are all but one of each chain.
    pub(crate) chained: u32,
    /// The values of the job's secrets, or why they are missing. None if the job has no secrets, or they have not been
    /// fetched yet.
    pub(crate) secrets: Option<Result<crate::SecretValues, String>>,
    /// The resources and constraints that each element needs.
    pub(crate) shape: Arc<Shape>,
    /// The job's dependencies with their states, the worst first.
    pub(crate) dependencies: OrdSet<(DependencyState, Dependency)>,
    /// For a singleton: the latest earlier job of the same user and name that has not ended.
    pub(crate) predecessor: Option<JobId>,
}

/// The cancellation of a whole job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cancelled {
    pub why: String,
    /// When the job was cancelled, in milliseconds since 1970.
    pub at_ms: u64,
    /// None in jobs that a release before 0.6 has stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cause: Option<CancelCause>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CancelCause {
    /// One of the job's dependencies can never be met.
    Dependency,
    /// The job's schedule has no further time.
    ScheduleEnded,
    /// Somebody has asked for the cancellation. Causes of later releases are also read as this one.
    #[serde(other)]
    Request,
}

impl Cancelled {
    /// Whether the job was cancelled because a dependency can never be met.
    pub(crate) fn is_for_dependency(&self) -> bool {
        match self.cause {
            Some(cause) => cause == CancelCause::Dependency,
            // Earlier releases only stored their message.
            None => self.why.contains("can never be met"),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Requested {
    pub cpus_milli: u64,
    pub memory_bytes: u64,
}

/// The counter that includes an element. Waiting elements have none.
fn counter_of<'a>(counts: &'a mut ElementCounts, element: &Element) -> Option<&'a mut u32> {
    match element.phase {
        Phase::Waiting { .. } => None,
        Phase::Active { .. } => Some(&mut counts.active),
        Phase::Over => Some(counts.of(element.outcome().unwrap_or(Outcome::Failed))),
    }
}

impl Job {
    #[must_use]
    pub fn new(id: JobId, user: String, submitted_ms: u64, spec: Spec) -> Self {
        let spec = spec.owned_by(&user);
        let shape = Arc::new(Shape::of(&spec));
        let mut job = Self {
            id,
            user,
            submitter: None,
            lost_permission: None,
            submitted_ms,
            spec: Arc::new(spec),
            numbering: Numbering::LastAsJob,
            cancelled: None,
            cancelled_by: None,
            next_ms: None,
            last_run: None,
            ready: OrdSet::new(),
            held_elements: OrdSet::new(),
            ready_when_released: OrdSet::new(),
            admin_holds: Default::default(),
            elements: OrdMap::new(),
            tally: ElementCounts::default(),
            requested: Requested::default(),
            begun_ms: None,
            failures: 0,
            last_failure: None,
            submission: None,
            steps: 0,
            last_end_ms: submitted_ms,
            only_waited: 0,
            chain_length: ChainLength::default(),
            chained: 0,
            secrets: None,
            shape,
            dependencies: OrdSet::new(),
            predecessor: None,
        };
        job.ready = job.indices().collect();
        job.tally.total = u32::try_from(job.ready.len()).unwrap_or(u32::MAX);
        job
    }

    /// The indices of all elements. A job without an array has the index 0.
    pub(crate) fn indices(&self) -> impl Iterator<Item = u32> {
        self.spec.array.iter().flat_map(Array::indices).chain(self.spec.array.is_none().then_some(0))
    }

    /// Whether the job has an element with this index.
    pub(crate) fn has(&self, index: u32) -> bool {
        self.spec.array.as_ref().map_or(index == 0, |array| array.has(index))
    }

    /// Whether an element has never started, and has not ended individually either.
    pub(crate) fn awaits_first_start(&self, index: u32) -> bool {
        self.elements.get(&index).is_none_or(|element| element.attempt == 0 && element.phase != Phase::Over)
    }

    /// Replaces an element, and updates the job's counts. The element leaves `ready`. If it waits, the caller makes it
    /// ready again when its time has come.
    pub(crate) fn put(&mut self, index: u32, element: Element) {
        if let Some(before) = self.elements.get(&index)
            && let Some(count) = counter_of(&mut self.tally, before)
        {
            *count -= 1;
        }
        if let Some(count) = counter_of(&mut self.tally, &element) {
            *count += 1;
        }
        if element.attempt > 0 {
            self.begun_ms = Some(self.begun_ms.map_or(element.begun_ms, |begun| begun.min(element.begun_ms)));
        }
        let failures = |element: &Element| if element.phase == Phase::Over { 0 } else { element.failures };
        let before = self.elements.get(&index).map_or(0, |before| failures(before));
        self.failures = self.failures.saturating_sub(before).saturating_add(failures(&element));
        let ended_ms = |end: &Option<End>| end.as_ref().map(|end| end.at_ms);
        if ended_ms(&element.previous_failure) > ended_ms(&self.last_failure) {
            self.last_failure.clone_from(&element.previous_failure);
        }
        self.last_end_ms = self.last_end_ms.max(element.end.as_ref().map_or(0, |end| end.at_ms));
        self.only_waited += u32::from(element.has_only_waited());
        self.only_waited -= u32::from(self.elements.get(&index).is_some_and(|before| before.has_only_waited()));
        self.steps += element.steps.len();
        self.steps -= self.elements.get(&index).map_or(0, |before| before.steps.len());
        self.count_requests(index, &element);
        self.set_ready(index, false);
        self.elements.insert(index, Arc::new(element));
    }

    /// Replaces an element's part of `requested`. A successor requests nothing until it starts.
    fn count_requests(&mut self, index: u32, element: &Element) {
        let before = self.elements.get(&index).map(|before| self.requested_by_element(before)).unwrap_or_default();
        let after = self.requested_by_element(element);
        let Requested { cpus_milli, memory_bytes } = &mut self.requested;
        *cpus_milli = cpus_milli.wrapping_sub(before.cpus_milli).wrapping_add(after.cpus_milli);
        *memory_bytes = memory_bytes.wrapping_sub(before.memory_bytes).wrapping_add(after.memory_bytes);
    }

    fn requested_by_element(&self, element: &Element) -> Requested {
        let mut sum = Requested::default();
        if !element.is_active() || element.waits_on_agent() {
            return sum;
        }
        for rank in &element.ranks {
            let requested = self.requested_by(rank);
            sum.cpus_milli = sum.cpus_milli.wrapping_add(requested.cpus_milli);
            sum.memory_bytes = sum.memory_bytes.wrapping_add(requested.memory_bytes);
        }
        sum
    }

    /// The resources that one task has requested. Both the rank and the spec are needed, because the rank only has
    /// whole numbers, and the spec lacks the amounts that depend on the agent.
    #[must_use]
    pub fn requested_by(&self, rank: &Rank) -> Requested {
        let slots = if self.spec.gpu_spread().is_some() { 0.0 } else { f64::from(rank.slots) };
        Requested {
            cpus_milli: ((self.spec.cpus * slots).max(rank.cpus.into()) * 1000.0).round() as u64,
            memory_bytes: ((self.spec.mem * slots).max(rank.mem.into()) * 1_048_576.0) as u64,
        }
    }

    /// Ends all elements that never started. The caller must end those that have an entry in `elements`.
    pub(crate) fn cancel(&mut self, cancelled: Cancelled) {
        if self.cancelled.is_some() {
            return;
        }
        let known = u32::try_from(self.elements.len()).unwrap_or(u32::MAX);
        self.tally.cancelled += self.tally.total.saturating_sub(known);
        for ready in [&mut self.ready, &mut self.ready_when_released] {
            *ready = ready.iter().copied().filter(|index| self.elements.contains_key(index)).collect();
        }
        self.last_end_ms = self.last_end_ms.max(cancelled.at_ms);
        self.cancelled = Some(cancelled);
    }

    /// Whether every element has started, or never will.
    #[must_use]
    pub fn is_begun(&self) -> bool {
        self.cancelled.is_some() || (self.elements.len() >= self.tally.total as usize && self.only_waited == 0)
    }

    #[must_use]
    pub const fn is_over(&self) -> bool {
        self.tally.over() >= self.tally.total
    }

    /// The elements by state, as users see them. Only one element of a chain of successors counts as active.
    #[must_use]
    pub const fn counts(&self) -> ElementCounts {
        ElementCounts { active: self.tally.active.saturating_sub(self.chained), ..self.tally }
    }

    /// The number of further elements that the array's limit allows to run now.
    #[must_use]
    pub fn free_array_slots(&self) -> u32 {
        let at_once = self.spec.array.as_ref().and_then(|array| array.at_once);
        at_once.map_or(u32::MAX, |at_once| at_once.get().saturating_sub(self.tally.active))
    }

    /// The worst outcome of the job's elements, once all of them have ended.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        if self.is_over() { self.tally.worst() } else { None }
    }

    /// The time from which the job's run time counts, in milliseconds since 1970. An array counts from its first
    /// launch. Another job counts from the start of its last attempt, as in the listings.
    #[must_use]
    pub fn start_ms(&self) -> Option<u64> {
        if self.spec.array.is_some() {
            return self.begun_ms;
        }
        self.elements.get(&0)?.start_ms()
    }

    /// When the job ended, in milliseconds since 1970.
    #[must_use]
    pub fn ended_ms(&self) -> Option<u64> {
        self.is_over().then_some(self.last_end_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_for_dependency(stored: &str) -> bool {
        serde_json::from_str::<Cancelled>(stored).unwrap().is_for_dependency()
    }

    #[test]
    fn the_wording_of_a_cancellation_only_counts_without_a_stored_cause() {
        assert!(is_for_dependency(r#"{"why": "any words", "at_ms": 1, "cause": "dependency"}"#));
        assert!(!is_for_dependency(r#"{"why": "it can never be met", "at_ms": 1, "cause": "of_a_later_release"}"#));
        assert!(is_for_dependency(r#"{"why": "afterok:1 can never be met, because job 1 failed", "at_ms": 1}"#));
        assert!(!is_for_dependency(r#"{"why": "cancelled on request", "at_ms": 1}"#));
    }
}
