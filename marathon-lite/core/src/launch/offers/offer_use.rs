//! The result of matching: launches and reservations on an agent's offers, or a decline.

use crate::{app::Timestamp, instances::Instance, launch::Settings, reservations::Claim};
use proto_types::{Filters, OfferId, TaskInfo, scheduling::Acceptance, task::Launch};
use std::{sync::Arc, time::Duration};

/// Shorter refusals would bring the same offers back at once.
pub(crate) const LEAST_REFUSAL: Duration = Duration::from_millis(100);

/// What is done with the offers of one agent: all of them are used here, or refused.
#[derive(Debug, Clone, PartialEq)]
pub struct OfferUse {
    pub offers: Vec<OfferId>,
    /// What is launched; none: they are refused, if no reservation is made of them.
    pub launched: Vec<NewInstance>,
    /// The reservation of an instance with data that the master is to make or change there. Nothing is launched then:
    /// the master takes all of them back.
    pub claim: Option<Claim>,
    /// For how long what is left of them is not to be offered again.
    pub refuse: Duration,
}

/// An instance that is to be stored and then launched.
#[derive(Debug, Clone, PartialEq)]
pub struct NewInstance {
    pub instance: Instance,
    /// Its task; or those of a pod's containers.
    pub tasks: Vec<Arc<TaskInfo>>,
    /// Whether the tasks live and die together.
    pub group: bool,
}

impl OfferUse {
    /// The same, as the master is told it: the tasks of apps in one launch, each pod in one of its own.
    #[must_use]
    pub fn acceptance(&self) -> Acceptance {
        let apps = self.launched.iter().filter(|instance| !instance.group);
        let tasks: Vec<Arc<TaskInfo>> = apps.flat_map(|instance| instance.tasks.iter().cloned()).collect();
        let launch = |tasks: Vec<Arc<TaskInfo>>, group| Launch { executor: None, tasks, group };
        let mut launches = Vec::new();
        if !tasks.is_empty() {
            launches.push(launch(tasks, false));
        }
        let pods = self.launched.iter().filter(|instance| instance.group);
        launches.extend(pods.map(|instance| launch(instance.tasks.clone(), true)));
        Acceptance { offers: self.offers.clone(), launches, filters: Filters { refuse: self.refuse } }
    }
}

/// For how long what is not used is refused: no longer than until somebody can use it.
pub(crate) fn refusal(
    settings: &Settings,
    now: Timestamp,
    wanted: bool,
    wakes: impl Iterator<Item = Timestamp>,
) -> Duration {
    if !wanted {
        return settings.refuse_unwanted;
    }
    let next = wakes.min().map_or(settings.refuse_unused, |wake| wake.since(now));
    next.clamp(LEAST_REFUSAL, settings.refuse_unused.max(LEAST_REFUSAL))
}
