//! The sabotage switches for the rules of sharing.

use super::Switch;
use crate::settings::Settings;
use proto_types::{demand::Demand, scheduling::Call};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

impl Switch {
    pub(super) fn shared_world(self, seed: u64) -> Option<Settings> {
        let seconds = match self {
            Self::PlaceNotKept | Self::VictimsNotNamed | Self::PlaceNeverFreed => 60,
            Self::DemandsIgnored => 100,
            _ => return None,
        };
        Some(Settings::shared(seed, 1, Duration::from_secs(seconds), BTreeSet::new()))
    }

    /// Changes a call after the checker has seen it.
    pub(super) fn tamper_sharing(self, call: &mut Call) {
        match (self, call) {
            (Self::PlaceNotKept, Call::Accept(accept)) => {
                let launches = accept.acceptances.iter_mut().flat_map(|part| &mut part.launches);
                for task in launches.flat_map(|launch| &mut launch.tasks) {
                    Arc::make_mut(task).options.keep_place = None;
                }
            }
            (Self::VictimsNotNamed, Call::SetDemands(all)) => {
                all.demands.iter_mut().filter(|demand| !demand.service).for_each(|demand| demand.replaces.clear());
            }
            (Self::DemandsIgnored, Call::SetDemands(all)) => {
                all.demands.retain(|demand| demand.service || !demand.replaces.is_empty());
            }
            (Self::PlaceNeverFreed, Call::SetDemands(all)) => {
                // A delayed demand only keeps the places of its size, which is that of the app that scales down.
                let mut demand = Demand::new("nothing", &"cpus:2;mem:64".parse().unwrap_or_default(), 1);
                demand.delayed = true;
                all.demands.push(demand);
            }
            _ => {}
        }
    }
}
