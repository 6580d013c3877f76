//! A small, full cluster that marathon-lite, the batch framework, an old scheduler and a greedy one share.

use crate::{faults::FaultKind, schedulers::behaviour::Behaviour, settings::Settings, world::World};
use master_core::{OperatorCall, RoleChange};
use proto_types::{ResourceName, Role, Scalar};
use std::{collections::BTreeSet, time::Duration};

pub(crate) const AGENT_CPUS: u32 = 4;
/// Enough for all instances of the apps.
const GUARANTEE: Scalar = Scalar::from_units(4);
const RECLAIM_GRACE: Duration = Duration::from_secs(3);

impl Settings {
    /// The shared cluster. It has three agents, and each framework has its own role.
    #[must_use]
    pub fn shared(seed: u64, masters: u32, length: Duration, faults: BTreeSet<FaultKind>) -> Self {
        let frameworks = vec![
            ("marathon", "services", Behaviour::Marathon),
            ("jobs", "jobs", Behaviour::Jobs),
            ("old", "old", Behaviour::Filling),
            ("greedy", "greedy", Behaviour::Demanding),
        ];
        Self {
            masters,
            sharing: true,
            limits: false,
            operator_every: None,
            fault_mean: Duration::from_secs(60),
            ..Self::small(seed, frameworks, length, faults)
        }
    }

    /// The CPUs that are guaranteed to services. With an even seed, the operator sets nothing.
    pub(crate) fn guarantee_of_services(&self) -> Option<Scalar> {
        (self.sharing && self.seed % 2 == 1).then_some(GUARANTEE)
    }

    /// Whether the rules of sharing must hold. Other faults delay the use of room in ways that no bound covers.
    pub(crate) fn checks_sharing(&self) -> bool {
        use FaultKind::{Agent, Drain, Failover, Master, Reboot};
        self.sharing && self.faults.iter().all(|kind| matches!(kind, Master | Failover | Agent | Reboot | Drain))
    }
}

impl World {
    /// The operator gives services their guarantee, and lets jobs borrow it.
    pub(crate) fn set_guarantee(&mut self) {
        let Some(cpus) = self.settings.guarantee_of_services() else { return };
        let guarantee = Some([(ResourceName::Cpus, cpus)].into_iter().collect());
        for (role, change) in [
            ("services", RoleChange { guarantee, force: true, ..RoleChange::default() }),
            ("jobs", RoleChange { reclaimable: Some(Some(RECLAIM_GRACE)), ..RoleChange::default() }),
        ] {
            let Ok(role) = Role::new(role) else { continue };
            self.operate(OperatorCall::UpdateRole { role, change: Box::new(change) });
        }
    }
}
