//! Compares the stored reservations with the master's list of volumes.

use super::reserve::REFUSED_FOR;
use crate::{
    instances::{Instance, app_of},
    launch::Settings,
    reservations::{ListedVolume, Presence, Reservation, Status, VolumeList, names},
    scheduler::{Body, Marathon},
};
use proto_types::{ReservationId, TaskId};
use std::{collections::BTreeMap, time::Duration};

/// The time between two lists while instances wait.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// After a restore, running agents have registered this long after the subscription.
const AGENTS_KNOWN_WITHIN: Duration = Duration::from_secs(30);

impl Marathon {
    /// Looks at all reservations again: a leader before may not have come to it, and an agent may be gone.
    pub(crate) fn check_reservations(&mut self) {
        if self.config.capabilities.persistent_volumes {
            let vacant = self.reservations.iter().filter(|one| !self.instances.occupy(&one.id));
            self.volumes.unsettled.extend(vacant.map(|one| one.id.clone()));
            self.volumes.request_list();
        }
    }

    pub(crate) fn watch_volumes(&mut self) {
        if !self.subscribed {
            return;
        }
        self.age_volumes();
        self.detach_again();
        if self.volumes.asked.is_none() && self.now.monotonic >= self.volumes.listed_at + POLL_INTERVAL {
            self.volumes.waiting.retain(|id| self.queue.items().contains_key(id));
            let is_checking = self.reservations.are_unchecked || self.reservations.awaits_agents;
            if is_checking || !self.volumes.unknown_tasks.is_empty() || !self.volumes.waiting.is_empty() {
                self.volumes.request_list();
            }
        }
    }

    /// One question is open at a time, so that each list is newer than the work that waits for it.
    pub(crate) fn ask_for_volumes(&mut self) {
        if self.volumes.asked.is_none()
            && let Some(mut work) = self.volumes.next.take()
        {
            // Unknown tasks must not wait for the regular list, which never becomes due while other lists are frequent.
            work.unknown_tasks = self.volumes.unknown_tasks.keys().cloned().collect();
            self.volumes.asked = Some(work);
            self.outbox.push(Body::ListVolumes);
        }
    }

    /// `list` is none if the master did not answer.
    pub(crate) fn on_volumes(&mut self, list: Option<&VolumeList>) {
        self.volumes.listed_at = self.now.monotonic;
        self.end_first_check(list);
        if let Some(list) = list {
            self.compare_volumes(&list.volumes);
            self.detach_again();
            self.attach_unused_volumes();
            let unknown = self.volumes.asked.as_mut().map(|work| std::mem::take(&mut work.unknown_tasks));
            self.adopt_or_kill(&unknown.unwrap_or_default());
        } else {
            let claimed: Vec<_> = self.volumes.asked.iter().flat_map(|work| work.claims.keys().cloned()).collect();
            claimed.iter().for_each(|id| self.drop_claim(id, REFUSED_FOR));
        }
        let commands = self.volumes.asked.as_mut().map(|work| std::mem::take(&mut work.commands));
        for (caller, request, command) in commands.unwrap_or_default() {
            self.run_volume_command(caller.as_ref(), request, command);
        }
        for (id, info) in self.volumes.asked.take().unwrap_or_default().claims {
            self.volumes.unsettled.remove(&id);
            self.outbox
                .extend(self.reservations.get(&id).map(|one| Body::Reserve(one.agent().clone(), Box::new(info))));
        }
        if list.is_some() && self.subscribed {
            std::mem::take(&mut self.volumes.unsettled).iter().for_each(|id| self.settle(id));
        }
    }

    /// Lets instances start. Once a restore is released, a dead agent no longer holds up those that have their data.
    fn end_first_check(&mut self, list: Option<&VolumeList>) {
        let is_released =
            self.view.restore.restored.is_none() && self.now.monotonic >= self.reconciled_at + AGENTS_KNOWN_WITHIN;
        let all = &mut self.reservations;
        let before = (all.are_unchecked, all.awaits_agents);
        all.awaits_agents &= list.is_none_or(|list| list.awaits_agents);
        let is_enough = !all.awaits_agents || is_released && list.is_some();
        all.are_unchecked &= !(self.subscribed && is_enough);
        if before != (all.are_unchecked, all.awaits_agents) {
            self.volumes.waiting.iter().for_each(|id| self.queue.unblock(id));
        }
    }

    fn compare_volumes(&mut self, volumes: &[ListedVolume]) {
        let mut groups: BTreeMap<ReservationId, Vec<&ListedVolume>> = BTreeMap::new();
        for volume in volumes {
            if let Some((id, _)) = names::split(volume.name.as_str()) {
                groups.entry(id).or_default().push(volume);
            }
        }
        for known in self.reservations.clone().iter() {
            self.compare_reservation(known, &groups.remove(&known.id).unwrap_or_default());
        }
        for (id, listed) in &groups {
            if let Some(mut found) = self.found_reservation(id, listed) {
                self.read_note(&mut found);
                self.cancel_new_volumes(found.app());
                self.change_reservation(found);
            }
        }
    }

    fn compare_reservation(&mut self, known: &Reservation, listed: &[&ListedVolume]) {
        let mut next = known.as_listed(listed, self.wall());
        self.read_note(&mut next);
        if self.reservations.awaits_notes && next.presence.is_reachable() && !known.presence.is_reachable() {
            self.queue.unblock(known.app());
        }
        if next.presence == Presence::Missing && known.status == Status::Removing && !self.instances.occupy(&known.id) {
            self.forget_reservation(known);
        } else if next.has_later_release != known.has_later_release {
            self.change_reservation(next);
            self.store_releases(known.app());
        } else if next.agent() != known.agent() || next.volumes().count() != known.volumes().count() {
            self.change_reservation(next);
        } else {
            if next.presence == Presence::Unreserved || next.presence < known.presence {
                self.volumes.unsettled.insert(next.id.clone());
            }
            self.put_reservation(next);
        }
    }

    /// The reservation for volumes that the stored state lacks. None: they are not this framework's.
    fn found_reservation(&self, id: &ReservationId, listed: &[&ListedVolume]) -> Option<Reservation> {
        let task = TaskId::new(id.as_str()).ok()?;
        let now = self.wall();
        let first = listed.iter().min_by_key(|volume| volume.presence)?;
        let named = app_of(&task)?;
        let framework = &self.config.launch.framework_name;
        // Names of earlier releases don't tell their framework, so there must be a sign of lost state.
        let has_lost_state = self.volumes.began_restored
            || first.presence == Presence::Unreserved
            || self.volumes.began_empty && framework == Settings::FRAMEWORK_NAME;
        if !names::is_made_by(id, framework).unwrap_or(has_lost_state) {
            return None;
        }
        let app = first.app.clone().unwrap_or(named);
        let found = Reservation::new(Instance::new(task, app, first.agent.clone(), first.host.clone(), now))?;
        Some(found.with_status(Status::Found, now).as_listed(listed, now))
    }
}
