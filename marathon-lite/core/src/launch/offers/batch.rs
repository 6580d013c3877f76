//! The offers that arrived together, indexed so that an app need not look at each of them.

use super::{
    bit_index::Column,
    free_ports::FreePorts,
    known_agents::KnownAgents,
    offered_resources::{Lot, Measure},
};
use crate::{
    constraints::{Place, Places, Rules},
    launch::{
        matching::needs::{Accepted, Needs},
        queue::instance_counts::Tally,
    },
};
use fixedbitset::FixedBitSet;
use proto_types::{AgentId, ReservationId};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Lots with their indexes. Sets of lots contain positions in [`Batch::lots`].
#[derive(Debug)]
pub(crate) struct Batch {
    lots: Vec<Lot>,
    absent: Option<Vec<AgentId>>,
    homes: BTreeMap<ReservationId, usize>,
    roles: BTreeMap<String, FixedBitSet>,
    places: Places,
    /// Built on first use, and updated when a lot changes.
    columns: BTreeMap<Measure, Column>,
    /// The fixed ports of all apps that wait.
    fixed_ports: BTreeSet<u16>,
    /// Built and updated like the columns.
    free_ports: BTreeMap<Accepted, FreePorts>,
}

/// The lots of an app's role, divided by the first check that they fail.
pub(crate) struct Sifted {
    /// The lots that fail no check.
    pub(crate) passed: FixedBitSet,
    /// One set for each check that any lot fails.
    pub(crate) failed: Vec<FixedBitSet>,
}

impl Batch {
    /// A batch for apps that need no fixed ports but these.
    pub(crate) fn new(lots: Vec<Lot>, fixed_ports: BTreeSet<u16>) -> Self {
        let (mut homes, mut roles) = (BTreeMap::new(), BTreeMap::new());
        for (index, lot) in lots.iter().enumerate() {
            homes.extend(lot.homes().map(|home| (home.clone(), index)));
            let role = roles.entry(lot.offer().role.as_str().to_owned());
            role.or_insert_with(|| FixedBitSet::with_capacity(lots.len())).insert(index);
        }
        let places = Places::new(lots.iter().map(|lot| Arc::clone(&lot.offer().agent_info)).collect());
        Self {
            lots,
            absent: None,
            homes,
            roles,
            places,
            columns: BTreeMap::new(),
            fixed_ports,
            free_ports: BTreeMap::new(),
        }
    }

    pub(crate) fn lots(&self) -> &[Lot] {
        &self.lots
    }

    pub(crate) fn into_lots(self) -> Vec<Lot> {
        self.lots
    }

    /// The known agents that are not in this batch. They are listed once, for all apps.
    pub(crate) fn absent(&mut self, known: &KnownAgents) -> &[AgentId] {
        self.absent.get_or_insert_with(|| {
            let present: BTreeSet<&AgentId> = self.lots.iter().map(|lot| &lot.offer().agent).collect();
            known.iter().map(|(id, _)| id).filter(|id| !present.contains(id)).cloned().collect()
        })
    }

    /// The lot in which a home was offered.
    pub(crate) fn lot_of(&self, home: &ReservationId) -> Option<usize> {
        self.homes.get(home).copied()
    }

    /// Changes a lot and updates the indexes.
    pub(crate) fn change<T>(&mut self, index: usize, change: impl FnOnce(&mut Lot) -> T) -> T {
        let lot = &mut self.lots[index];
        let before: Vec<_> = self.free_ports.keys().map(|accepted| lot.free_ports(*accepted)).collect();
        let result = change(lot);
        for ((accepted, ports), before) in self.free_ports.iter_mut().zip(before) {
            ports.take(index, &before.difference(&lot.free_ports(*accepted)));
        }
        for (measure, column) in &mut self.columns {
            column.set(index, lot.measure(measure));
        }
        result
    }

    pub(crate) fn column(&mut self, measure: Measure) -> &Column {
        let build = |measure: &Measure| Column::new(self.lots.iter().map(|lot| lot.measure(measure)));
        self.columns.entry(measure).or_insert_with_key(build)
    }

    /// The lots that always get the same penalty as this one.
    pub(crate) fn alike(&mut self, rules: &Rules, lot: usize) -> FixedBitSet {
        self.places.alike(rules, &Place::from(&*self.lots[lot].offer().agent_info))
    }

    /// Checks all lots for one more instance, in the order of [`crate::launch::RejectReason`].
    pub(crate) fn sift(&mut self, needs: &Needs, tally: &Tally) -> Sifted {
        let mut sifted =
            Sifted { passed: self.roles.get(&needs.role).cloned().unwrap_or_default(), failed: Vec::new() };
        sifted.keep(self.column(Measure::Offered(needs.accepted)).at_least(1));
        sifted.keep(self.places.allowed(&tally.rules, &tally.placed));
        sifted.keep(self.column(Measure::InService).at_least(1));
        for (name, needed) in &needs.amounts {
            sifted.keep(self.column(Measure::Free(name.clone(), needs.accepted)).at_least(needed.milli()));
        }
        sifted.keep(self.column(Measure::Ports(needs.accepted)).at_least(needs.port_count));
        if !needs.fixed_ports.is_empty() {
            sifted.keep(self.with_fixed_ports(needs));
        }
        if needs.avoids_gpus {
            sifted.keep(self.column(Measure::WithoutGpus).at_least(1));
        }
        sifted
    }

    /// The lots on which all fixed ports of an app are free.
    fn with_fixed_ports(&mut self, needs: &Needs) -> FixedBitSet {
        let build = || FreePorts::new(&self.fixed_ports, self.lots.iter().map(|lot| lot.free_ports(needs.accepted)));
        let index = self.free_ports.entry(needs.accepted).or_insert_with(build);
        let mut found = FixedBitSet::with_capacity(self.lots.len());
        found.insert_range(..);
        needs.fixed_ports.iter().filter_map(|port| index.lots(*port)).for_each(|lots| found &= lots);
        found
    }
}

impl Sifted {
    fn keep(&mut self, mut passing: FixedBitSet) {
        if !self.passed.is_subset(&passing) {
            passing &= &self.passed;
            self.passed.difference_with(&passing);
            self.failed.push(std::mem::replace(&mut self.passed, passing));
        }
    }
}
