//! The sabotage switches of named frameworks, and the worlds in which they matter.

use super::queue::WAITING_KEY;
use crate::{faults::FaultKind, sabotage::Switch, schedulers::behaviour::Behaviour, settings::Settings, world::World};
use framework_core::UserCall;
use master_core::Input;
use proto_types::{
    registry::{Fact, RegistryChange},
    scheduling::Call,
};
use std::time::Duration;

impl Switch {
    /// The world for a rule of named frameworks.
    pub(crate) fn named_world(self, seed: u64) -> Option<Settings> {
        let fault = match self {
            Self::FencedCallObeyed
            | Self::FencedSchedulerReturns
            | Self::BatchWrittenPartly
            | Self::LaunchBeforeWrite
            | Self::EndAcknowledgedBeforeWrite => FaultKind::Standby,
            Self::LastWriteForgotten => FaultKind::Master,
            _ => return None,
        };
        let cast = vec![("queue", "queue", Behaviour::Named { tasks: 6 })];
        let mut settings = Settings::small(seed, cast, Duration::from_secs(120), [fault].into());
        settings.masters = 1;
        Some(settings)
    }
}

impl World {
    /// Changes an input of a master after the checker has seen it.
    pub(crate) fn tamper_named_input(&self, input: &mut Input) {
        match input {
            Input::Call { session, .. } if self.sabotages(Switch::FencedCallObeyed) => {
                if let Some(newest) = self.checker.fencing.newest_session(session) {
                    *session = newest.clone();
                }
            }
            Input::Call { body: Call::WriteState { changes, .. }, .. }
                if self.sabotages(Switch::BatchWrittenPartly) =>
            {
                changes.0.remove(WAITING_KEY);
            }
            Input::Subscribe { request, .. } if self.sabotages(Switch::FencedSchedulerReturns) => {
                let active = request.framework.id.as_ref().and_then(|id| self.checker.registry.active_scheduler(id));
                if active != request.scheduler.as_ref() {
                    request.state_version = None;
                }
            }
            _ => {}
        }
    }

    pub(crate) fn tamper_stored_state(&self, registry: &mut Vec<RegistryChange>) {
        let is_write = |change: &RegistryChange| matches!(change.fact, Fact::StateWritten { .. });
        if self.sabotages(Switch::LastWriteForgotten)
            && let Some(last) = registry.iter().rposition(is_write)
        {
            registry.remove(last);
        }
    }

    /// Whether the session learns of a batch's write too late to hold back what depends on it.
    pub(super) fn delays_write(&self, calls: &[UserCall]) -> bool {
        if calls.iter().any(|call| matches!(call, UserCall::Accept { .. })) {
            return self.sabotages(Switch::LaunchBeforeWrite);
        }
        self.sabotages(Switch::EndAcknowledgedBeforeWrite)
    }
}
