//! The two simple schedulers that compete with services and jobs for a full cluster.

use super::{Decision, tasks::Shape};
use framework_core::UserCall;
use proto_types::{Resource, ResourceName, Resources, Scalar, demand::Demand, task::Launch};
use std::time::Duration;

/// The size of the tasks of [`super::Behaviour::Filling`].
pub(crate) const FILLER_MILLI_CPUS: u64 = 1000;
const FILLER: Shape = Shape {
    milli_cpus: (FILLER_MILLI_CPUS, FILLER_MILLI_CPUS),
    mem: (64, 64),
    length: Some((Duration::from_secs(3), Duration::from_secs(8))),
    port: false,
};
const REFUSE: Duration = Duration::from_secs(5);

impl Decision<'_> {
    pub(super) fn fill_offers(&mut self) {
        for offer in self.offers() {
            let mut left = offer.resources.clone();
            let tasks: Vec<_> = std::iter::from_fn(|| self.task(FILLER, &mut left, &offer.agent)).collect();
            if tasks.is_empty() {
                self.decline(vec![offer.id], REFUSE, REFUSE);
            } else {
                self.accept(vec![(offer.id, vec![Launch { executor: None, tasks, group: false }])], false);
            }
        }
    }

    /// Sometimes replaces the demand by one with a new id, and sometimes leaves offers unanswered.
    pub(super) fn demand_everything(&mut self) {
        if self.rng.once_in(4) {
            let cpus = Resource::scalar(ResourceName::Cpus, Scalar::from_units(1 + self.rng.below(2)));
            let id = format!("all-{}", self.now);
            let resources = Resources::from_iter([cpus]);
            let demand = if self.rng.once_in(3) {
                Demand::new(id, &resources, 3).all_at_once()
            } else {
                Demand::new(id, &resources, 1000)
            };
            self.calls.push(UserCall::SetDemands(vec![demand]));
        }
        if !self.rng.once_in(4) {
            self.decline_all(REFUSE, 4 * REFUSE);
        }
    }
}
