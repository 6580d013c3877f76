//! Finds the rows of a selection.

use super::{
    describe,
    selection::{admits_element, admits_job, times},
    state::{retry_ms, state_of, waiting_reason},
};
use crate::{
    Caller, Element, Job, View,
    scheduler::{
        eligible::{own_reservation, reservations_admit},
        placement::Shape,
    },
};
use batch_api::{
    JobId,
    listing::{Listing, Part, Reason, Row, Selection, State, ranges},
};
use proto_types::{AgentInfo, Now};
use std::collections::{BTreeMap, BTreeSet};

/// The most rows in one listing, and the most indices in one selection.
const ROWS_MAX: usize = 1_000_000;

/// The most comparisons of a job's shape with an agent in one listing. Further shapes are assumed to fit.
const COMPARISONS_MAX: usize = 50_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("more than {ROWS_MAX} jobs and array elements are selected; select fewer by id, user, state or time")]
pub struct TooManyRows;

/// The selected indices of a job. None means all.
type Indices = Option<BTreeSet<u32>>;

struct Lister<'a> {
    view: &'a View,
    selection: &'a Selection,
    agents: &'a [&'a AgentInfo],
    least_memory: describe::LeastMemory,
    /// The same of the agents that the constraints of each shape admit.
    admitted_memory: BTreeMap<&'a Shape, describe::LeastMemory>,
    now: Now,
    /// Why jobs of each shape could not start even on empty agents.
    unsatisfiable: BTreeMap<&'a Shape, Option<Reason>>,
    /// Why the current job waits. Finding that out may read all its elements, so its rows share the text.
    explanation: Option<String>,
    /// Whether the policy holds the current job, once that is known.
    held: Option<Option<Reason>>,
    /// Whether the last row was a retry that requests more than its job.
    last_differed: bool,
    listing: Listing,
}

impl View {
    /// Lists the selected jobs that the caller sees. `agents` tell which jobs can never start, and may be empty.
    pub fn list(
        &self,
        caller: &Caller,
        selection: &Selection,
        agents: &[&AgentInfo],
        now: Now,
    ) -> Result<Listing, TooManyRows> {
        let listing = Listing { now_ms: now.wall.0, ..Listing::default() };
        let mut lister = Lister {
            view: self,
            selection,
            agents,
            least_memory: describe::LeastMemory::of(agents),
            admitted_memory: BTreeMap::new(),
            now,
            unsatisfiable: BTreeMap::new(),
            explanation: None,
            held: None,
            last_differed: false,
            listing,
        };
        if selection.jobs.is_empty() {
            self.jobs.values().filter(|job| caller.sees(self, job)).try_for_each(|job| lister.add_job(job, None))?;
        }
        for (id, indices) in lister.named()?.into_iter().filter(|(id, _)| caller.sees(self, &self.jobs[id])) {
            lister.add_job(&self.jobs[&id], indices)?;
        }
        Ok(lister.listing)
    }
}

impl<'a> Lister<'a> {
    /// Looks up the jobs that the selection names, and notes the unknown numbers.
    fn named(&mut self) -> Result<BTreeMap<JobId, Indices>, TooManyRows> {
        let arrays = self.selection.jobs.iter().flat_map(|target| &target.elements);
        if arrays.map(|array| array.count() as usize).sum::<usize>() > ROWS_MAX {
            return Err(TooManyRows);
        }
        let mut named = BTreeMap::new();
        for target in &self.selection.jobs {
            let Some((job, index)) = self.view.resolve(target.number) else {
                self.listing.unknown.push(target.number);
                continue;
            };
            match (named.entry(job.id).or_insert(Some(BTreeSet::new())), index, &target.elements) {
                (indices, None, None) => *indices = None,
                (Some(indices), Some(index), None) => indices.extend([index]),
                (Some(indices), None, Some(elements)) if job.spec.array.is_some() => {
                    indices.extend(elements.indices().filter(|index| job.has(*index)));
                }
                _ => {}
            }
        }
        Ok(named)
    }

    fn add_job(&mut self, job: &'a Job, indices: Indices) -> Result<(), TooManyRows> {
        let selection = self.selection;
        let now_ms = self.now.wall.0;
        if !admits_job(selection, job, now_ms) {
            return Ok(());
        }
        self.explanation = None;
        self.held = None;
        let named = indices.iter().flatten().filter_map(|index| job.elements.get_key_value(index));
        let all = indices.is_none().then_some(&job.elements).filter(|all| !all.is_empty());
        for (index, element) in named.chain(all.into_iter().flatten()) {
            if admits_element(selection, job, Some(element), now_ms) {
                self.add_row(job, &[*index], Some(element));
            }
        }
        if job.elements.len() < job.tally.total as usize && admits_element(selection, job, None, now_ms) {
            let rest = rest(job, indices);
            if selection.expand {
                rest.into_iter().for_each(|index| self.add_row(job, &[index], None));
            } else {
                let (held, others): (Vec<u32>, Vec<u32>) = rest.into_iter().partition(|index| job.is_held(*index));
                [others, held].iter().filter(|part| !part.is_empty()).for_each(|part| self.add_row(job, part, None));
            }
        }
        if self.listing.rows.len() > ROWS_MAX { Err(TooManyRows) } else { Ok(()) }
    }

    fn add_row(&mut self, job: &'a Job, indices: &[u32], element: Option<&Element>) {
        let differs = element.is_some_and(Element::differs_from_job);
        if std::mem::replace(&mut self.last_differed, differs)
            || differs
            || self.listing.rows.last().is_none_or(|row| row.job != job.id)
        {
            let least = self.least_memory_for(job);
            let request = describe::request(&job.for_element(element), least);
            if self.listing.requests.last() != Some(&request) {
                self.listing.requests.push(request);
            }
        }
        let state = state_of(job, element);
        let (start_ms, end_ms) = times(job, element);
        let index = if let [index] = indices { Some(*index) } else { None };
        let reason = self.reason(job, indices[0], element, state);
        let is_requeued = |one: &Element| state == State::Pending && !one.is_active() && one.attempt > one.unstarted;
        let explanation = self.selection.details.then(|| self.explain(job, element, state));
        let row = Row {
            job: job.id,
            part: match index {
                _ if job.spec.array.is_none() => Part::Whole,
                Some(index) => Part::Element { index, number: job.number(index) },
                None => Part::Rest(ranges(indices)),
            },
            name: job.spec.title().to_owned(),
            request: self.listing.requests.len() - 1,
            state,
            reason,
            submitted_ms: job.submitted_ms,
            start_ms: match reason {
                Reason::BeginTime => job.next_ms.max(job.spec.begin_ms).max(element.and_then(retry_ms)),
                Reason::Resources => self.view.latest_start(job.id).map(|start| start.0),
                Reason::Reservation => own_reservation(&self.view.policy, &job.spec).map(|own| own.start.0),
                _ => start_ms,
            },
            end_ms,
            restarts: element.map_or(0, |one| one.restarts() + u32::from(is_requeued(one))),
            run: start_ms
                .and(element)
                .map(|element| Box::new(describe::run(job, element, self.selection.steps, self.now.wall.0))),
            details: explanation.map(|text| Box::new(describe::details(job, index, element, text))),
        };
        self.listing.rows.push(row);
    }

    fn reason(&mut self, job: &'a Job, index: u32, element: Option<&Element>, state: State) -> Reason {
        if state != State::Pending {
            return element.and_then(|one| one.outcome().and(one.end.as_ref())).map_or(Reason::None, Reason::of_end);
        }
        let own = waiting_reason(job, index, element, self.now.wall.0);
        match own.or_else(|| self.held_by_policy(job)).or_else(|| self.unsatisfiable(job)) {
            Some(reason) => reason,
            None if self.view.restore.is_held() => Reason::JobHeldAdmin,
            None if self.view.is_behind_others(job) => Reason::Priority,
            None => Reason::Resources,
        }
    }

    fn held_by_policy(&mut self, job: &Job) -> Option<Reason> {
        *self.held.get_or_insert_with(|| self.view.held_by_policy(job, self.now.wall.0).map(|(reason, _)| reason))
    }

    fn least_memory_for(&mut self, job: &'a Job) -> describe::LeastMemory {
        let agents = self.agents;
        let constraints = &job.spec.constraints;
        if constraints.is_empty() || self.admitted_memory.len() * agents.len() >= COMPARISONS_MAX {
            return self.least_memory;
        }
        *self.admitted_memory.entry(&*job.shape).or_insert_with(|| {
            let admitted = agents.iter().copied().filter(|agent| constraints.iter().all(|one| one.admits(agent)));
            describe::LeastMemory::of(&admitted.collect::<Vec<_>>())
        })
    }

    fn unsatisfiable(&mut self, job: &'a Job) -> Option<Reason> {
        let may_compare = self.unsatisfiable.len() * self.agents.len() < COMPARISONS_MAX;
        *self.unsatisfiable.entry(&*job.shape).or_insert_with(|| {
            may_compare.then(|| lacks_agents(self.view, job, self.agents, self.now.wall.0)).flatten()
        })
    }

    fn explain(&mut self, job: &'a Job, element: Option<&Element>, state: State) -> String {
        if state == State::Pending && self.explanation.is_none() {
            let unsatisfiable = match self.held_by_policy(job).or_else(|| self.unsatisfiable(job)) {
                Some(Reason::PartitionConfig) => self.view.unsatisfiable(job, self.agents.iter().copied()),
                Some(Reason::UnavailableNodes) => {
                    let partitions = self.view.partitions_for(&job.spec);
                    let mut own = self.agents.to_vec();
                    own.retain(|agent| partitions.iter().any(|name| self.view.is_among(&job.spec, *name, agent)));
                    self.view.why_out_of_service(job, &own)
                }
                _ => None,
            };
            self.explanation = unsatisfiable.or_else(|| self.view.why(job.id, self.now));
        }
        let text = match (state, element) {
            (State::Pending, _) => self.explanation.as_ref(),
            (State::Running | State::Suspended | State::Completing, _) => None,
            (State::Ended(_), Some(element)) => element.end.as_ref().map(|end| &end.message),
            (State::Ended(_), None) => job.cancelled.as_ref().map(|cancelled| &cancelled.why),
        };
        text.cloned().unwrap_or_default()
    }
}

/// Why the agents could not take a job now even if they were empty.
fn lacks_agents(view: &View, job: &Job, agents: &[&AgentInfo], now_ms: u64) -> Option<Reason> {
    if view.unsatisfiable(job, agents.iter().copied()).is_some() {
        return Some(Reason::PartitionConfig);
    }
    let in_partition = |partition: Option<&str>| {
        let mut own = agents.to_vec();
        own.retain(|agent| view.is_among(&job.spec, partition, agent));
        if view.why_out_of_service(job, &own).is_some() {
            return Some(Reason::UnavailableNodes);
        }
        if view.maintenance.blocks(job, &own, now_ms) {
            return Some(Reason::ReqNodeNotAvail);
        }
        let all = own.len();
        own.retain(|agent| reservations_admit(&view.policy, &job.spec, agent, now_ms));
        let is_blocked = own.len() < all && !job.fits_on(own.iter().copied());
        is_blocked.then_some(Reason::ReqNodeReserved)
    };
    view.partitions_for(&job.spec).into_iter().map(in_partition).reduce(|one, other| other.and(one))?
}

/// The selected indices that never started, in ascending order.
fn rest(job: &Job, indices: Indices) -> Vec<u32> {
    if let Some(indices) = indices {
        return indices.into_iter().filter(|index| !job.elements.contains_key(index)).collect();
    }
    let mut started = job.elements.keys().copied().peekable();
    job.indices().filter(|index| started.next_if_eq(index).is_none()).collect()
}
