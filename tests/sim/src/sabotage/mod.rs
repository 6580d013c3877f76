//! Rules broken on purpose, to see that the checker finds it. The world tampers with what goes into the cores and comes
//! out of them; the cores themselves stay as they are.

mod sharing;
mod switches;

pub use switches::{Switch, UnknownSwitch};

use crate::{
    checker::invariants::Violation, faults::FaultKind, kernel::hosts::AgentIndex, record::Record,
    schedulers::behaviour::Behaviour, settings::Settings, world::World,
};
use agent_core::Fact;
use coordination_core::Request;
use master_core::{Body, Config, Effect, Input, OperatorCall};
use proto_types::{
    Epoch, Resource, ResourceName, Resources, Scalar,
    executor_messages::ToExecutor,
    link::{FromAgent, ToAgent},
    registry::{self, RegistryChange},
    scheduling::{Call, Event, NumberedEvent},
    status::MASTER_SEQUENCES,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

impl Switch {
    /// A small world in which the broken rule matters.
    #[must_use]
    pub fn settings(self, seed: u64) -> Settings {
        let special = self.durable_world(seed).or_else(|| self.shared_world(seed)).or_else(|| self.named_world(seed));
        let mut settings = special.unwrap_or_else(|| self.basic_world(seed));
        settings.sabotage = Some(self);
        // Load balancers keep their instances for two minutes after a restore.
        settings.rest_within = Duration::from_secs(180);
        settings
    }

    fn basic_world(self, seed: u64) -> Settings {
        let greedy = match self {
            Self::AcknowledgementSkipsOne => ("bursts", "prod", Behaviour::Batch { burst: 12 }),
            _ => ("greedy", "prod", Behaviour::Greedy { tasks: 8 }),
        };
        let careless = ("careless", "test", Behaviour::Careless { tasks: 8 });
        let second = match self {
            Self::OfferUsedTwice | Self::LaunchUnchecked => careless,
            Self::RescindLost | Self::ExpiredOfferHonoured => ("hoarding", "test", Behaviour::Hoarding),
            Self::RemovedFrameworkLivesOn => {
                ("quitting", "test", Behaviour::Quitting { after: Duration::from_secs(20) })
            }
            Self::GangLaunchedPartly => ("gang", "test", Behaviour::Gang { size: 2 }),
            Self::DeclineLeaks => ("declining", "test", Behaviour::Declining),
            Self::SuccessorStartsEarly => ("succeeding", "test", Behaviour::Succeeding { tasks: 20 }),
            Self::KillForgotten => ("killing", "test", Behaviour::Killing { tasks: 6 }),
            _ => ("batch", "test", Behaviour::Batch { burst: 6 }),
        };
        let faults: &[FaultKind] = match self {
            Self::LowerEpochAccepted => &[FaultKind::Network, FaultKind::Depose, FaultKind::Agent],
            Self::LaunchRecordLost | Self::UpdateBeforeJournal => &[FaultKind::Network, FaultKind::Agent],
            Self::EndNotSentAgain | Self::AcknowledgementSkipsOne => {
                &[FaultKind::Network, FaultKind::Cut, FaultKind::Agent]
            }
            Self::RegistryChangeForgotten => &[FaultKind::Network, FaultKind::Master],
            Self::TaskLaunchedAgain => &[FaultKind::Executor],
            Self::SupersededLetIn => &[FaultKind::Network, FaultKind::Takeover],
            Self::GoneForgotten => &[FaultKind::Cut, FaultKind::Master, FaultKind::Operator],
            Self::OfferedWhileDraining => &[FaultKind::Master, FaultKind::Operator],
            Self::WipedBeforePersist => &[FaultKind::Network, FaultKind::Operator],
            Self::CreatedUnchecked | Self::HigherEpochIgnored | Self::LogTrustedTooSoon => {
                &[FaultKind::Session, FaultKind::Disk]
            }
            Self::LeaseIgnored => &[FaultKind::Partition],
            Self::WatchNotSetAgain => &[FaultKind::Network, FaultKind::Master],
            _ => &[FaultKind::Network],
        };
        let faults: BTreeSet<FaultKind> = faults.iter().copied().collect();
        let mut settings = Settings::small(seed, vec![greedy, second], Duration::from_secs(150), faults);
        if matches!(self, Self::AcknowledgementSkipsOne | Self::EndNotSentAgain) {
            settings.quality.break_one_in = 40;
        }
        if self == Self::LowerEpochAccepted {
            // An agent has to come back to an old leader in the few seconds in which that does not know it yet.
            settings.quality.break_one_in = 20;
            settings.fault_mean = Duration::from_secs(5);
        }
        if self == Self::WipedBeforePersist {
            // Few of the operator's actions remove a volume.
            settings.fault_mean = Duration::from_secs(3);
        }
        if matches!(self, Self::LostAnswerTakenForNo | Self::WatchNotSetAgain) {
            settings.quality.break_one_in = 60;
        }
        if matches!(self, Self::CreatedUnchecked | Self::HigherEpochIgnored | Self::LogTrustedTooSoon) {
            settings.fault_mean = Duration::from_secs(10);
            settings.operator_every = Some(Duration::from_millis(100));
        }
        settings
    }
}

impl World {
    pub(crate) fn sabotages(&self, switch: Switch) -> bool {
        self.settings.sabotage == Some(switch)
    }

    pub(crate) fn tamper_registry(&self, mut registry: Vec<RegistryChange>) -> Vec<RegistryChange> {
        self.tamper_stored_state(&mut registry);
        if self.sabotages(Switch::GoneForgotten) {
            registry.retain(|change| !matches!(change.fact, registry::Fact::AgentMarkedGone { .. }));
        }
        if self.sabotages(Switch::OfferedWhileDraining) {
            let withdrawn = |fact: &registry::Fact| {
                matches!(fact, registry::Fact::AgentDrainBegun { .. } | registry::Fact::AgentDeactivated { .. })
            };
            registry.retain(|change| {
                !withdrawn(&change.fact) && !matches!(change.fact, registry::Fact::AgentDrained { .. })
            });
        }
        if self.sabotages(Switch::RegistryChangeForgotten) {
            let first =
                registry.iter().position(|change| matches!(change.fact, registry::Fact::FrameworkRegistered { .. }));
            if let Some(first) = first {
                let registry::Fact::FrameworkRegistered { info, .. } = &registry[first].fact else { return registry };
                let lost = info.id.clone();
                registry.retain(|change| match &change.fact {
                    registry::Fact::FrameworkRegistered { info, .. } => info.id != lost,
                    _ => true,
                });
            }
        }
        registry
    }

    pub(crate) fn tamper_master_config(&self, config: Config) -> Config {
        if self.sabotages(Switch::ExpiredOfferHonoured) {
            return Config { offer_timeout: Duration::from_secs(3600), ..config };
        }
        config
    }

    pub(crate) fn tamper_master_input(&self, mut input: Input) -> Input {
        let Some(switch) = self.settings.sabotage else { return input };
        self.tamper_named_input(&mut input);
        match (switch, &mut input) {
            (Switch::OfferUsedTwice, Input::Call { body: Call::Accept(accept), .. }) => {
                for offer in accept.acceptances.iter_mut().flat_map(|acceptance| &mut acceptance.offers) {
                    let owner = self.checker.offers.owner(offer);
                    let stands = |other: &&Arc<proto_types::Offer>| Some(&other.framework) == owner;
                    if !self.model.offers.contains_key(offer)
                        && let Some(other) = self.model.offers.values().find(stands)
                    {
                        *offer = other.id.clone();
                    }
                }
            }
            (Switch::DeclineLeaks, Input::Call { body: Call::Decline { offers, .. }, .. }) => offers.clear(),
            (Switch::GangLaunchedPartly, Input::Call { body: Call::Accept(accept), .. }) => {
                accept.all_or_nothing = false;
                accept
                    .acceptances
                    .iter_mut()
                    .flat_map(|part| &mut part.launches)
                    .for_each(|launch| launch.group = false);
            }
            (Switch::LimitIgnored, Input::Operate { body: OperatorCall::UpdateRole { change, .. }, .. }) => {
                change.limit = None;
            }
            (Switch::SupersededLetIn, Input::Subscribe { request, .. }) => {
                let newest = request.framework.id.as_ref().and_then(|id| self.checker.registry.incarnation_made(id));
                if let Some(newest) = newest.filter(|newest| request.incarnation < *newest) {
                    request.incarnation = newest + 1;
                }
            }
            (_, Input::Call { body, .. }) => switch.tamper_sharing(body),
            _ => {}
        }
        input
    }

    pub(crate) fn tamper_master_effect(&mut self, mut effect: Effect) -> Option<Effect> {
        let Some(switch) = self.settings.sabotage else { return Some(effect) };
        match switch {
            Switch::AcknowledgeBeforePersist => effect.after = None,
            Switch::WipedBeforePersist if matches!(effect.body, Body::ToAgent(_, ToAgent::WipeVolumes(_))) => {
                effect.after = None;
            }
            Switch::RemovedFrameworkLivesOn
                if matches!(effect.body, Body::ToAgent(_, ToAgent::ShutdownFramework(_))) =>
            {
                return None;
            }
            Switch::KillForgotten if matches!(effect.body, Body::ToAgent(_, ToAgent::Kill { .. })) => return None,
            Switch::SuccessorStartsEarly => {
                let Body::ToAgent(_, ToAgent::Launch(order)) = &mut effect.body else { return Some(effect) };
                for task in order.launch.tasks.iter_mut().filter(|task| task.successor_of().is_some()) {
                    let task = Arc::make_mut(task);
                    task.options.successor_of = None;
                    task.resources = tiny();
                }
            }
            _ => {}
        }
        Some(effect)
    }

    /// What is about to be created in ZooKeeper takes the place of what is there.
    pub(crate) fn tamper_tree(&mut self, request: &Request) {
        if !self.sabotages(Switch::CreatedUnchecked) {
            return;
        }
        let Some(ensemble) = &mut self.coordination.ensemble else { return };
        if let Request::Create { path, .. } = request
            && path.starts_with(&ensemble.paths.log())
        {
            ensemble.tree.overlook(path);
        }
    }

    pub(crate) fn tamper_journal(&self, mut facts: Vec<Fact>) -> Vec<Fact> {
        if self.sabotages(Switch::LaunchRecordLost) {
            facts.retain(|fact| {
                !matches!(fact, Fact::TaskLaunched(_) | Fact::UpdateMade(_) | Fact::UpdateAcknowledged { .. })
            });
        }
        facts
    }

    pub(crate) fn forgets_record(&self, fact: &Fact) -> bool {
        self.sabotages(Switch::LaunchRecordForgotten) && matches!(fact, Fact::TaskLaunched(_))
    }

    pub(crate) fn tamper_epoch(&self, index: AgentIndex, epoch: Epoch) -> Epoch {
        if !self.sabotages(Switch::LowerEpochAccepted) {
            return epoch;
        }
        self.agent(index).core.as_ref().map_or(epoch, |core| core.epoch().max(epoch))
    }

    pub(crate) fn tamper_agent_effect(&mut self, mut effect: agent_core::Effect) -> agent_core::Effect {
        let Some(switch) = self.settings.sabotage else { return effect };
        match (switch, &mut effect.body) {
            (Switch::UpdateBeforeJournal, _) => effect.after = None,
            (Switch::LowerEpochAccepted, agent_core::Body::ToMaster(_, FromAgent::Register(registration))) => {
                registration.epoch = Epoch(0);
            }
            (Switch::EndNotSentAgain, agent_core::Body::ToMaster(_, FromAgent::Register(registration))) => {
                for held in &mut registration.tasks {
                    let key = held.key.clone();
                    held.unacknowledged
                        .retain(|status| !status.state.is_terminal() || self.ends_sent.insert(key.clone()));
                }
            }
            (Switch::EndNotSentAgain, agent_core::Body::ToMaster(_, FromAgent::Updates(updates))) => {
                updates.retain(|(framework, status)| {
                    let key = proto_types::TaskKey { framework: framework.clone(), task: status.task.clone() };
                    !status.state.is_terminal() || self.ends_sent.insert(key)
                });
            }
            _ => {}
        }
        effect
    }

    pub(crate) fn tamper_to_executor(&self, mut message: ToExecutor) -> ToExecutor {
        if self.sabotages(Switch::TaskLaunchedAgain)
            && let ToExecutor::Launch { tasks, .. } = &mut message
        {
            tasks.iter_mut().for_each(|launch| launch.adopt = false);
        }
        message
    }

    pub(crate) fn tamper_call(&self, mut call: Call) -> Call {
        let Some(switch) = self.settings.sabotage else { return call };
        match (switch, &mut call) {
            (Switch::LaunchUnchecked, Call::Accept(accept)) => {
                let launches = accept.acceptances.iter_mut().flat_map(|part| &mut part.launches);
                for task in launches.flat_map(|launch| &mut launch.tasks) {
                    Arc::make_mut(task).resources = tiny();
                }
            }
            (Switch::AcknowledgementSkipsOne, Call::Acknowledge(acknowledged)) => {
                for (_, sequence) in acknowledged.iter_mut().filter(|(_, sequence)| *sequence < MASTER_SEQUENCES) {
                    *sequence += 1;
                }
            }
            _ => {}
        }
        call
    }

    pub(crate) fn tamper_event(&self, mut event: NumberedEvent) -> NumberedEvent {
        if self.sabotages(Switch::RescindLost)
            && let Event::Rescinded(offers) = &mut event.event
        {
            offers.clear();
        }
        event
    }
}

/// Resources that pass every check.
fn tiny() -> Resources {
    Resources::from_iter([Resource::scalar(ResourceName::Cpus, Scalar::from_milli(10))])
}

/// A broken rule that was found.
#[derive(Debug)]
pub struct Found {
    pub seed: u64,
    pub violation: Violation,
}

impl Switch {
    /// Tries one seed after the other until something does not hold.
    #[must_use]
    pub fn find(self, seeds: impl IntoIterator<Item = u64>) -> Option<Found> {
        seeds.into_iter().find_map(|seed| {
            let mut world = World::new(self.settings(seed), Record::new(None));
            world.run(None);
            let violation = world.checker.violations.first()?.clone();
            Some(Found { seed, violation })
        })
    }
}
