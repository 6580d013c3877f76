//! Backups and restores of all stores at once, with the registry of a single master.

use crate::{
    faults::FaultKind,
    kernel::{
        Event,
        hosts::{FrameworkIndex, MasterIndex},
    },
    world::World,
};
use master_core::RestoredRegistry;
use proto_types::{
    Epoch, Principal,
    registry::{Fact, RegistryChange},
};
use std::time::Duration;

/// As in a real restore.
const EPOCHS_SKIPPED: u64 = 1000;

impl World {
    /// A restore would bring back agents and frameworks that were removed for good, which the checker forbids.
    pub(crate) fn can_restore_registry(&self) -> bool {
        let harmless = [FaultKind::Restore, FaultKind::RegistryRestore, FaultKind::Agent, FaultKind::Standby];
        self.coordination.ensemble.is_none()
            && self.settings.is_gentle_but_for(&harmless)
            && self.frameworks.iter().all(|host| host.behaviour.is_durable() || host.behaviour.is_named())
    }

    pub(crate) fn back_up_cluster(&mut self) {
        let Some(snapshot) = self.leading().map(|term| term.core.snapshot()) else { return };
        self.coordination.backup = Some(snapshot);
        for framework in self.durable_frameworks() {
            self.back_up(framework);
        }
    }

    pub(crate) fn restore_cluster(&mut self) {
        let Some(backup) = self.coordination.backup.take().filter(|_| !self.faults_over) else { return };
        let master = MasterIndex(0);
        self.crash_master(master);
        self.kernel.note(format_args!("the registry is restored"));
        let coordination = &mut self.coordination;
        let mut changes =
            RestoredRegistry::new(backup, coordination.log.entries(), self.kernel.now.now(0).wall).changes;
        coordination.epoch = Epoch(coordination.epoch.0 + EPOCHS_SKIPPED);
        let fact = Fact::ClusterAdopted { above: coordination.epoch };
        changes.push(RegistryChange { principal: Principal::anonymous(), fact });
        self.checker.registry_restored(&changes);
        coordination.log.compact(changes);
        coordination.restores += 1;
        for framework in self.durable_frameworks() {
            self.restore(framework);
        }
        self.kernel.after(Duration::from_secs(2), Event::MasterStarts(master, self.master(master).life));
    }

    pub(crate) fn durable_frameworks(&self) -> Vec<FrameworkIndex> {
        let all = (0..).map(FrameworkIndex).zip(&self.frameworks);
        all.filter(|(_, host)| host.behaviour.is_durable()).map(|(index, _)| index).collect()
    }
}
