//! Wipes persistent volumes. Their data is only removed when a master orders it.

use crate::{Agent, Body, timers::Timer};
use proto_types::{TaskInfo, VolumeId, link::FromAgent};
use std::time::Duration;

/// Between tries to remove the data of a volume that is in use, or cannot be removed.
const RETRY: Duration = Duration::from_secs(10);

impl Agent {
    /// Data that is being removed already is not removed again: a new volume may have its name by then.
    pub(crate) fn on_wipe(&mut self, volumes: Vec<VolumeId>) {
        for volume in volumes {
            if self.wiping.insert(volume.clone()) {
                self.wipe(volume);
            }
        }
    }

    /// The master knows that no task uses the volume; but what a task uses stays until its end, whoever errs.
    pub(crate) fn wipe(&mut self, volume: VolumeId) {
        if self.is_used(&volume) {
            self.timers.set(self.now.monotonic + RETRY, Timer::Wipe(volume));
        } else {
            self.out.push(None, Body::WipeVolume(volume));
        }
    }

    fn is_used(&self, volume: &VolumeId) -> bool {
        self.running().flat_map(|task| task.own_volumes().chain(task.borrowed_volumes())).any(|used| used == volume)
    }

    fn running(&self) -> impl Iterator<Item = &TaskInfo> {
        let tasks = self.frameworks.all.values().flat_map(|framework| framework.tasks.values());
        tasks.filter_map(|task| task.info.as_deref())
    }

    /// Why a new task cannot have one of its volumes now. None if it can have all of them.
    pub(crate) fn volume_conflict(&self, task: &TaskInfo) -> Option<String> {
        task.own_volumes().find_map(|volume| {
            if self.wiping.contains(volume) {
                return Some(format!("the agent is still removing the data of an earlier volume {volume}"));
            }
            // Masters of the first release offer a group's volume as soon as its owner has ended.
            let borrower = self.running().find(|other| other.borrowed_volumes().any(|used| used == volume))?;
            Some(format!("task {} still mounts volume {volume}; launch again when it has ended", borrower.id))
        })
    }

    pub(crate) fn on_volume_wiped(&mut self, volume: VolumeId, gone: bool) {
        if gone {
            self.wiping.remove(&volume);
            self.send_to_master(None, FromAgent::VolumesWiped(vec![volume]));
        } else {
            self.timers.set(self.now.monotonic + RETRY, Timer::Wipe(volume));
        }
    }
}
