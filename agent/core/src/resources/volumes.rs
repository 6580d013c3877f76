//! Wipes persistent volumes. The agent only removes a volume's data on a master's order.

use crate::{Agent, Body, timers::Timer};
use proto_types::{TaskInfo, VolumeId, link::FromAgent};
use std::time::Duration;

/// The delay before the agent tries again to wipe a volume that was in use, or could not be removed.
const RETRY: Duration = Duration::from_secs(10);

impl Agent {
    /// Starts to remove the data of these volumes.
    ///
    /// This skips a volume whose removal has already begun. Once the first removal has ended, a new volume may get the
    /// same id. A second removal could then destroy the data of that new volume.
    pub(crate) fn on_wipe(&mut self, volumes: Vec<VolumeId>) {
        for volume in volumes {
            if self.wiping.insert(volume.clone()) {
                self.wipe(volume);
            }
        }
    }

    /// Wipes a volume, or tries again later if the volume is in use. The master should only order a wipe for unused
    /// volumes, but a bug in the master must not remove the data of a running task.
    pub(crate) fn wipe(&mut self, volume: VolumeId) {
        if self.task_using(&volume).is_some() || self.in_transfer.contains(&volume) {
            self.timers.set(self.now.monotonic + RETRY, Timer::Wipe(volume));
        } else {
            self.effect_queue.push(None, Body::WipeVolume(volume));
        }
    }

    fn task_using(&self, volume: &VolumeId) -> Option<&TaskInfo> {
        self.running_tasks().find(|task| task.own_volumes().chain(task.borrowed_volumes()).any(|used| used == volume))
    }

    /// Says why a volume cannot be exported or imported now, or returns `None` if nothing prevents the transfer.
    #[must_use]
    pub fn transfer_conflict(&self, volume: &VolumeId) -> Option<String> {
        if self.wiping.contains(volume) {
            return Some("the agent is removing the volume's data".to_owned());
        }
        let task = self.task_using(volume)?;
        let remedy = task.app_id().map(|app| format!(" by scaling {app} to 0")).unwrap_or_default();
        Some(format!("task {} uses the volume; stop it first{remedy}", task.id))
    }

    fn running_tasks(&self) -> impl Iterator<Item = &TaskInfo> {
        let tasks = self.frameworks.by_id.values().flat_map(|framework| framework.tasks.values());
        tasks.filter_map(|task| task.info.as_deref())
    }

    /// Says why a new task cannot use one of its volumes now, or returns `None` if it can use them all.
    pub(crate) fn volume_conflict(&self, task: &TaskInfo) -> Option<String> {
        task.own_volumes().find_map(|volume| {
            if self.wiping.contains(volume) {
                return Some(format!("the agent is still removing the data of an earlier volume {volume}"));
            }
            if self.in_transfer.contains(volume) {
                return Some(format!("volume {volume} is being exported or imported; launch again afterwards"));
            }
            // Masters of Proffer's first release can cause this conflict. They offer a task group's volume again as
            // soon as the task that owns the volume has ended, even if another task of the group still mounts the
            // volume.
            let borrower = self.running_tasks().find(|other| other.borrowed_volumes().any(|used| used == volume))?;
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
