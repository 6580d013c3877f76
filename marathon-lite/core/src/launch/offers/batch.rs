//! The offers that arrived together, indexed so that an app need not look at each of them.

use super::{
    bit_index::BitIndex,
    free_ports::FreePorts,
    known_agents::KnownAgents,
    offered_resources::{Measure, OfferedResources},
};
use crate::{
    constraints::{AgentIndex, AgentView, Rules},
    launch::{
        matching::needs::{Accepted, Needs},
        queue::instance_counts::InstanceCounts,
    },
};
use fixedbitset::FixedBitSet;
use proto_types::{AgentId, ReservationId};
use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Candidates with their indexes. Sets of candidates contain positions in [`Batch::candidates`].
#[derive(Debug)]
pub(crate) struct Batch {
    candidates: Vec<OfferedResources>,
    /// How many candidates are whole agents.
    whole: usize,
    /// The candidates with conditions.
    with_conditions: Vec<usize>,
    absent: Option<Vec<AgentId>>,
    present: OnceCell<BTreeSet<AgentId>>,
    reservations: BTreeMap<ReservationId, usize>,
    roles: BTreeMap<String, FixedBitSet>,
    places: AgentIndex,
    /// Built on first use, and updated when a candidate changes.
    columns: BTreeMap<Measure, BitIndex>,
    /// The fixed ports of all apps that wait.
    fixed_ports: BTreeSet<u16>,
    /// Built and updated like the columns.
    free_ports: BTreeMap<Accepted, FreePorts>,
}

/// The candidates of an app's role, divided by the first check that they fail.
pub(crate) struct Filtered {
    /// The candidates that fail no check.
    pub(crate) passed: FixedBitSet,
    /// One set for each check that any candidate fails.
    pub(crate) failed: Vec<FixedBitSet>,
}

impl Batch {
    /// A batch for apps that need no fixed ports but these.
    pub(crate) fn new(candidates: Vec<OfferedResources>, fixed_ports: BTreeSet<u16>) -> Self {
        let mut reservations = BTreeMap::new();
        let mut roles = BTreeMap::new();
        for (index, candidate) in candidates.iter().enumerate() {
            reservations.extend(candidate.reservations().map(|reservation| (reservation.clone(), index)));
            let role = roles.entry(candidate.offer().role.as_str().to_owned());
            role.or_insert_with(|| FixedBitSet::with_capacity(candidates.len())).insert(index);
        }
        let places =
            AgentIndex::new(candidates.iter().map(|candidate| Arc::clone(&candidate.offer().agent_info)).collect());
        Self {
            whole: candidates.iter().filter(|candidate| candidate.is_whole()).count(),
            with_conditions: (0..candidates.len()).filter(|index| !candidates[*index].conditions.is_empty()).collect(),
            candidates,
            absent: None,
            present: OnceCell::new(),
            reservations,
            roles,
            places,
            columns: BTreeMap::new(),
            fixed_ports,
            free_ports: BTreeMap::new(),
        }
    }

    pub(crate) fn candidates(&self) -> &[OfferedResources] {
        &self.candidates
    }

    pub(crate) fn into_candidates(self) -> Vec<OfferedResources> {
        self.candidates
    }

    /// Whether a candidate is a whole agent, and no other is.
    pub(crate) fn is_last_whole(&self, index: usize) -> bool {
        self.whole == 1 && self.candidates[index].is_whole()
    }

    /// The known agents that are not in this batch. They are listed once, for all apps.
    pub(crate) fn absent(&mut self, known: &KnownAgents) -> &[AgentId] {
        self.absent.get_or_insert_with(|| {
            let present: BTreeSet<&AgentId> =
                self.candidates.iter().map(|candidate| &candidate.offer().agent).collect();
            known.iter().map(|(id, _)| id).filter(|id| !present.contains(id)).cloned().collect()
        })
    }

    pub(crate) fn has_agent(&self, agent: &AgentId) -> bool {
        self.present
            .get_or_init(|| self.candidates.iter().map(|one| one.offer().agent.clone()).collect())
            .contains(agent)
    }

    /// The candidate in which a reservation was offered.
    pub(crate) fn candidate_of(&self, reservation: &ReservationId) -> Option<usize> {
        self.reservations.get(reservation).copied()
    }

    /// Changes a candidate and updates the indexes.
    pub(crate) fn change<T>(&mut self, index: usize, change: impl FnOnce(&mut OfferedResources) -> T) -> T {
        let candidate = &mut self.candidates[index];
        let before: Vec<_> = self.free_ports.keys().map(|accepted| candidate.free_ports(*accepted)).collect();
        let was_whole = candidate.is_whole();
        let result = change(candidate);
        self.whole -= usize::from(was_whole && !candidate.is_whole());
        for ((accepted, ports), before) in self.free_ports.iter_mut().zip(before) {
            ports.take(index, &before.difference(&candidate.free_ports(*accepted)));
        }
        for (measure, column) in &mut self.columns {
            column.set(index, candidate.measure(measure));
        }
        result
    }

    pub(crate) fn column(&mut self, measure: Measure) -> &BitIndex {
        let build =
            |measure: &Measure| BitIndex::new(self.candidates.iter().map(|candidate| candidate.measure(measure)));
        self.columns.entry(measure).or_insert_with_key(build)
    }

    /// The candidates that always get the same penalty as this one.
    pub(crate) fn alike(&mut self, rules: &Rules, candidate: usize) -> FixedBitSet {
        self.places.alike(rules, &AgentView::from(&*self.candidates[candidate].offer().agent_info))
    }

    /// Checks all candidates for one more instance, in the order of [`crate::launch::RejectReason`].
    pub(crate) fn filter_candidates(&mut self, needs: &Needs, tally: &InstanceCounts) -> Filtered {
        let mut filtered =
            Filtered { passed: self.roles.get(&needs.role).cloned().unwrap_or_default(), failed: Vec::new() };
        if needs.one_per_agent || needs.only_on.is_some() {
            let others =
                filtered.passed.ones().filter(|index| !needs.is_for(&self.candidates[*index].offer().agent, tally));
            let others: Vec<usize> = others.collect();
            others.into_iter().for_each(|index| filtered.passed.remove(index));
        }
        filtered.keep(self.column(Measure::Offered(needs.accepted)).at_least(1));
        filtered.keep(self.places.allowed(&tally.rules, &tally.placed));
        filtered.keep(self.column(Measure::InService).at_least(1));
        if !self.with_conditions.is_empty() {
            filtered.keep(self.fit_for(needs));
        }
        for (name, needed) in &needs.amounts {
            filtered.keep(self.column(Measure::Free(name.clone(), needs.accepted)).at_least(needed.milli()));
        }
        filtered.keep(self.column(Measure::Ports(needs.accepted)).at_least(needs.port_count));
        if !needs.fixed_ports.is_empty() {
            filtered.keep(self.with_fixed_ports(needs));
        }
        if needs.avoids_gpus {
            filtered.keep(self.column(Measure::WithoutGpus).at_least(1));
        }
        filtered
    }

    /// The candidates whose conditions do not affect an app.
    fn fit_for(&self, needs: &Needs) -> FixedBitSet {
        let mut fit = FixedBitSet::with_capacity(self.candidates.len());
        fit.insert_range(..);
        let unfit =
            self.with_conditions.iter().filter(|index| self.candidates[**index].condition_against(needs).is_some());
        unfit.for_each(|index| fit.remove(*index));
        fit
    }

    /// The candidates on which all fixed ports of an app are free.
    fn with_fixed_ports(&mut self, needs: &Needs) -> FixedBitSet {
        let build = || {
            FreePorts::new(
                &self.fixed_ports,
                self.candidates.iter().map(|candidate| candidate.free_ports(needs.accepted)),
            )
        };
        let index = self.free_ports.entry(needs.accepted).or_insert_with(build);
        let mut found = FixedBitSet::with_capacity(self.candidates.len());
        found.insert_range(..);
        needs.fixed_ports.iter().filter_map(|port| index.candidates(*port)).for_each(|candidates| found &= candidates);
        found
    }
}

impl Filtered {
    fn keep(&mut self, mut passing: FixedBitSet) {
        if !self.passed.is_subset(&passing) {
            passing &= &self.passed;
            self.passed.difference_with(&passing);
            self.failed.push(std::mem::replace(&mut self.passed, passing));
        }
    }
}
