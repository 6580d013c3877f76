//! Shows the services for which the master is collecting room. Their schedulers then keep old instances running.

use super::{Demands, Obstacle, PendingDemand};
use crate::{Master, effect::DemandProgress};

impl Master {
    pub(super) fn show_progress(&mut self) {
        for (id, list) in &self.demands.lists {
            let services = list.waiting.values().filter(|waiting| waiting.demand.service);
            let progress: Vec<_> = services.filter_map(|waiting| self.demands.progress_of(waiting)).collect();
            if self.frameworks.get(id).is_some_and(|framework| *framework.progress != *progress)
                && let Some(framework) = self.frameworks.change(id)
            {
                framework.progress = progress.into();
            }
        }
    }
}

impl Demands {
    fn progress_of(&self, waiting: &PendingDemand) -> Option<DemandProgress> {
        let is_collecting = !waiting.earmarks.is_empty() || waiting.obstacle == Some(Obstacle::Stalled);
        // More room does not help a demand that has left its room unused.
        (is_collecting && waiting.refusals == 0).then(|| DemandProgress {
            id: waiting.demand.id.clone(),
            is_stalled: waiting.stalls > 0 && !waiting.earmarks.iter().any(|id| self.earmarks[id].has_killed),
        })
    }
}
