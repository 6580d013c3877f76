//! Places resident instances on their reservations. If an app has too few reservations, the master is asked for more,
//! and offers them next.

use super::{Placing, Situation, ranking::Ranking};
use crate::{
    app::PathId,
    instances::Instance,
    launch::{
        LaunchQueue,
        explain::unused_offers::record,
        offers::{batch::Batch, offered_resources::Lot},
        queue::{demand::Demand, instance_counts::Tally},
        tasks::{self, Circumstances},
    },
    reservations::{Claim, Home, port_ranges},
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::{ReservationId, Role, TaskId};
use std::{collections::BTreeSet, sync::Arc};

/// An app or pod whose instances have data.
struct Resident<'a> {
    spec: &'a RunSpec,
    role: &'a Role,
    demand: &'a Demand,
}

impl LaunchQueue {
    /// Puts as many instances of an app with data on the lots as it wants and can.
    pub(crate) fn house(
        &mut self,
        id: &PathId,
        batch: &mut Batch,
        situation: &Situation<'_>,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
    ) {
        let (Some(item), Some(demand)) = (self.items.get(id), self.demands.get_mut(id)) else { return };
        let Ok(role) = Role::new(&self.settings.role) else { return };
        if item.delayed_until.is_some() || batch.lots().is_empty() {
            return;
        }
        let mut item = Arc::clone(item);
        let mut blocked = tasks::blocked(&item.spec, situation.secrets);
        let none = OrdMap::new();
        let instances = situation.instances.get(id).unwrap_or(&none);
        let mut tally = Tally::new(&item.spec);
        tally.follow(instances);
        let mut placing = Placing::new(tally);
        let circumstances = Circumstances { now: situation.now, settings: &self.settings, secrets: situation.secrets };
        let resident = Resident { spec: &item.spec, role: &role, demand };
        let (mut missing, mut others) = (item.count, Vec::new());
        for home in vacant(situation, id, instances) {
            let index = batch.lot_of(&home.id).filter(|index| resident.can_live(home, &batch.lots()[*index]));
            let Some(index) = index.filter(|_| missing > 0 && blocked.is_none()) else {
                others.push(home);
                continue;
            };
            let launch =
                |lot: &mut Lot| tasks::launch(&item.spec, &demand.needs, lot, Some(home), next_id(id), &circumstances);
            match placing.launch(batch, index, launch) {
                Ok(()) => missing -= 1,
                Err(error) => blocked = Some(error.to_string()),
            }
        }
        // Those that are not offered are waited for, and as many as are needed changed if the app needs more or less now.
        let homeless = if blocked.is_some() { 0 } else { (missing as usize).saturating_sub(others.len()) };
        resident.change(&others, missing, batch, &mut placing);
        let mut ranking = Ranking::new(batch, &demand.needs, &placing.tally);
        for _ in 0..homeless {
            let Some(rank) = ranking.best(batch, &demand.needs, &placing.tally) else { break };
            let Some(home) = batch.change(rank.lot, |lot| resident.settle(next_id(id), lot, situation)) else { break };
            placing.tally.launched(&home.place);
        }
        if !placing.used.is_empty() {
            demand.searches(situation.now);
        }
        if missing > 0 {
            record(Arc::make_mut(&mut item), missing, blocked, demand, &placing, batch, situation.now);
            self.items.insert(id.clone(), item);
        } else {
            self.remove(id);
        }
    }
}

impl Resident<'_> {
    fn claim(&self, home: &Home) -> Claim {
        home.claim(self.spec, self.role)
    }

    /// Whether an instance can live in a home as it is offered here.
    fn can_live(&self, home: &Home, lot: &Lot) -> bool {
        lot.claim.is_none()
            && lot.has_room_for(self.demand.needs.tasks)
            && lot.home(&home.id).is_some_and(|offered| *offered == self.claim(home).reservation.makes())
            && lot.home_ports(home, &self.demand.needs).is_some()
    }

    /// Changes `count` vacant homes to the app's present needs.
    fn change(&self, homes: &[&Home], count: u32, batch: &mut Batch, placing: &mut Placing) {
        let mut changing = 0;
        for home in homes {
            placing.tally.launched(&home.place);
            if changing == count {
                break;
            }
            if let Some(index) = batch.lot_of(&home.id)
                && let Some(home) = self.with_ports(home, &batch.lots()[index])
            {
                let claim = self.claim(&home);
                let is_other = batch.lots()[index].home(&home.id) != Some(&claim.reservation.makes());
                changing += u32::from(is_other && batch.change(index, |lot| lot.set_aside(claim)));
            }
        }
    }

    /// The home with the ports that it needs now. A pod frees its home container by container, so ports that are not offered
    /// yet are still its own.
    fn with_ports(&self, home: &Home, lot: &Lot) -> Option<Home> {
        let is_partial = lot.home(&home.id)?.ports().count() < port_ranges(&home.place.host_ports).count();
        if is_partial && self.spec.is_pod() { Some(home.clone()) } else { lot.with_ports(home, &self.demand.needs) }
    }

    /// Claims a new home in a lot. Returns none if there is no room for it.
    fn settle(&self, id: TaskId, lot: &mut Lot, situation: &Situation<'_>) -> Option<Home> {
        let home = Home::new(tasks::instance(self.spec, lot, id, situation.now))?;
        lot.with_ports(&home, &self.demand.needs).filter(|home| lot.set_aside(self.claim(home)))
    }
}

/// The homes of an app in which nobody lives.
fn vacant<'a>(situation: &Situation<'a>, id: &PathId, instances: &OrdMap<TaskId, Arc<Instance>>) -> Vec<&'a Home> {
    let taken: BTreeSet<&ReservationId> = instances.values().filter_map(|instance| instance.home.as_ref()).collect();
    situation.homes.of_app(id).filter(|home| !home.is_given_up() && !taken.contains(&home.id)).collect()
}
