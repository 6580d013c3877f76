//! Compares the volumes of a restored store with the notes beside their data, and keeps their instances running.
//!
//! A stateless instance that the backup lacks is replaced without an outage. One with a volume would have to stop first,
//! so it is adopted instead.

use crate::{
    app::PathId,
    instances::{Condition, ContainerTask, Instance, app_of, container_task_id},
    json::Refusal,
    launch::NewInstance,
    reservations::{Presence, Reservation, Status, VolumeNote},
    run_spec::RunSpec,
    scheduler::{Marathon, deployments::change::Change, instances::transitions::rules},
};
use proto_types::{KillPolicy, TaskId, TaskState, TaskStatus, VolumeInfo};
use std::{collections::BTreeSet, sync::Arc};

/// What becomes of a task that the backup lacks.
enum Verdict {
    Adopt(Box<Instance>),
    /// The app has moved to the task's volume since the backup, and away from `left`.
    AdoptInstead {
        instance: Box<Instance>,
        left: Box<Reservation>,
    },
    /// The master has not reported on all of the app's instances and volumes yet.
    Wait,
    /// The task runs a later release, and the operator has already accepted that the backup's replaces it.
    Replace,
    Kill,
}

impl Marathon {
    pub(crate) fn add_volume_note(&self, new: &mut NewInstance) {
        let Some(spec) = new.instance.reservation.as_ref().and_then(|_| self.spec_of(&new.instance)) else { return };
        let note = VolumeNote::of(&new.instance, &spec, &self.image_ids(&spec)).write();
        // Hundreds of ports make a note too long.
        if note.len() > VolumeInfo::NOTE_BYTES_MAX {
            return;
        }
        for task in new.tasks.iter_mut().filter(|task| task.own_volumes().next().is_some()) {
            Arc::make_mut(task).options.volume_note = Some(note.clone());
        }
    }

    fn image_ids(&self, spec: &RunSpec) -> Vec<&str> {
        self.view.images_of(spec.id(), spec.config_version()).map(|(_, image)| image.id.as_str()).collect()
    }

    /// Whether this update of an unknown task waits for the next list of volumes.
    pub(crate) fn await_volume_note(&mut self, status: &TaskStatus) -> bool {
        let spec = app_of(&status.task).and_then(|id| RunSpec::find(&self.view.root, &id));
        let is_alive = matches!(status.state, TaskState::Staging | TaskState::Starting | TaskState::Running);
        let waits = self.volumes.began_restored && is_alive && spec.is_some_and(|spec| spec.is_resident());
        if waits {
            self.volumes.unknown_tasks.insert(status.task.clone(), status.clone());
        } else {
            self.volumes.unknown_tasks.remove(&status.task);
        }
        waits
    }

    /// Decides on the unknown tasks that are older than the latest list.
    pub(super) fn adopt_or_kill(&mut self, tasks: &BTreeSet<TaskId>) {
        for task in tasks {
            if !self.volumes.unknown_tasks.contains_key(task) {
                continue;
            }
            match self.verdict_on(task) {
                Verdict::Adopt(instance) => self.adopt(*instance),
                Verdict::AdoptInstead { instance, left } => {
                    // A found volume never expires, so the operator still decides about its data.
                    let found = Reservation { last_instance: None, ..left.with_status(Status::Found, self.wall()) };
                    self.change_reservation(found);
                    self.stop_users(&left);
                    self.adopt(*instance);
                }
                Verdict::Wait => {}
                Verdict::Replace => {
                    self.volumes.unknown_tasks.remove(task);
                    let kills = self.instances.kill_unknown(task, KillPolicy::UNDRAINED, self.wall());
                    self.kill(kills);
                }
                Verdict::Kill => self.take_held_update(task),
            }
        }
    }

    fn verdict_on(&self, task: &TaskId) -> Verdict {
        let Some(spec) = app_of(task).and_then(|id| RunSpec::find(&self.view.root, &id)) else { return Verdict::Kill };
        let app = spec.id();
        let mut noted = self.reservations.of_app(app).filter_map(|volume| Some((volume, self.noted(volume, &spec)?)));
        let Some((volume, instance)) = noted.find(|(_, instance)| instance.tasks().any(|own| own == task)) else {
            return if self.may_lack_note(task, app) { Verdict::Wait } else { Verdict::Kill };
        };
        if self.view.restore.restored.is_none() && self.is_used_by_unknown_release(volume, &spec) {
            return Verdict::Replace;
        }
        if matches!(volume.status, Status::Detached | Status::Removing) {
            return Verdict::Kill;
        }
        if volume.status == Status::Attached && !self.instances.occupy(&volume.id) {
            return Verdict::Adopt(Box::new(instance));
        }
        if self.unconfirmed.has(app) || self.reservations.are_unchecked {
            return Verdict::Wait;
        }
        // An app that has grown since the backup may still need all its old volumes.
        let has_grown = volume.note.as_ref().is_some_and(|note| note.instances > spec.instances());
        let unused: Vec<_> = self.reservations.having(app, Status::Attached).filter(|other| !other.is_in_use).collect();
        // Among several unused volumes, only the operator knows which one the app has left.
        match unused[..] {
            [left] if volume.status != Status::Attached && !has_grown => {
                Verdict::AdoptInstead { instance: Box::new(instance), left: Box::new(left.clone()) }
            }
            _ => Verdict::Kill,
        }
    }

    /// A new master only has the notes of an agent's volumes once the agent has registered.
    fn may_lack_note(&self, task: &TaskId, app: &PathId) -> bool {
        let agent = self.volumes.unknown_tasks.get(task).and_then(|status| status.agent.as_ref());
        let mut on_agent = self.reservations.of_app(app).filter(|volume| Some(volume.agent()) == agent);
        on_agent.any(|volume| volume.presence == Presence::Unreachable)
    }

    /// The instance that has last used a volume, as if it had just been launched.
    fn noted(&self, volume: &Reservation, present: &RunSpec) -> Option<Instance> {
        let note = volume.note.as_ref()?;
        let spec = self.definition_in(note, volume, present).unwrap_or_else(|| present.clone());
        let place = &volume.placeholder;
        let mut instance = Instance {
            config_version: spec.config_version(),
            version: spec.version(),
            attributes: place.attributes.clone(),
            region: place.region.clone(),
            zone: place.zone.clone(),
            host_ports: note.host_ports.clone(),
            reservation: Some(volume.id.clone()),
            volumes: volume.mounts(&spec),
            ..Instance::new(
                note.instance.clone(),
                place.app.clone(),
                place.agent.clone(),
                place.host.clone(),
                self.wall(),
            )
        };
        for container in spec.pod().iter().flat_map(|pod| &pod.containers) {
            let task = container_task_id(&instance.id, &container.name).ok()?;
            instance.containers.push(ContainerTask::new(container.name.clone(), task));
        }
        Some(instance)
    }

    /// The stored definition that a note describes.
    fn definition_in(&self, note: &VolumeNote, volume: &Reservation, present: &RunSpec) -> Option<RunSpec> {
        let last = volume.last_release.and_then(|release| self.view.release(present.id(), release));
        [present.clone()].into_iter().chain(last).find(|spec| note.runs(spec))
    }

    /// Whether an instance that the store lacks has used the volume, with a definition that the store lacks too.
    fn is_used_by_unknown_release(&self, volume: &Reservation, present: &RunSpec) -> bool {
        volume.later_note().is_some_and(|note| self.definition_in(note, volume, present).is_none())
    }

    /// Learns from the note of a listed volume what has used it since the backup.
    pub(super) fn read_note(&mut self, volume: &mut Reservation) {
        let Some(restored) = self.view.restore.restored else { return };
        let Some(present) = RunSpec::find(&self.view.root, volume.app()) else { return };
        let Some(note) = volume.later_note().cloned() else { return };
        // An app that the backup lacks has no older release.
        let is_in_backup = present.config_version().millis() < restored.0 || volume.last_release.is_some();
        match self.definition_in(&note, volume, &present) {
            None => volume.has_later_release |= is_in_backup,
            Some(_) if volume.has_later_release && !note.runs(&present) => {}
            // The user has deployed the lost release again. If that fails, no rollback may start the backup's.
            Some(_) if volume.has_later_release => {
                volume.has_later_release = false;
                volume.last_release = Some(present.config_version());
            }
            // A restart may have followed a tag to a newer image. The next instance that reports decides again.
            Some(spec) if !note.has_images(&self.image_ids(&spec)) => self.forget_pins(&spec),
            Some(_) => {}
        }
    }

    /// After a restore, only the release that has used the data may start on it. A change that asks for another one is
    /// refused even if it changes nothing, because its success would claim that this release runs.
    pub(crate) fn check_later_releases(&self, change: &Change) -> Result<(), Refusal> {
        for id in self.view.reservations.apps() {
            let Some(old) = RunSpec::find(&self.view.root, id) else { continue };
            let Some(new) = RunSpec::find(&change.target, id) else { continue };
            let is_asked_for = change.named.contains(id) || new.version() != old.version();
            if is_asked_for && new.instances() > 0 && !self.view.reservations.fits_data(&new) {
                let why = format!(
                    "a later release than the backup's has used the volumes of {id}; deploy that one, or first run \
                     `proffer backup release`, which starts the backup's release on its data"
                );
                return Err(Refusal::invalid("/", why));
            }
        }
        Ok(())
    }

    /// Whether an instance may run a later release than the definition that the store has for it.
    pub(crate) fn runs_later_release(&self, instance: &Instance) -> bool {
        let volume = instance.reservation.as_ref().and_then(|id| self.reservations.get(id));
        volume.is_some_and(|volume| volume.has_later_release)
    }

    fn adopt(&mut self, instance: Instance) {
        let volume = instance.reservation.as_ref().and_then(|id| self.reservations.get(id));
        let Some(mut volume) = volume.cloned() else { return };
        if volume.status != Status::Attached {
            volume = volume.with_status(Status::Attached, self.wall());
        }
        if !volume.has_later_release {
            volume.last_instance = Some(instance.id.clone());
        }
        self.change_reservation(volume);
        let tasks: Vec<TaskId> = instance.tasks().cloned().collect();
        let spec = self.spec_of(&instance);
        let has_own_images = !self.runs_later_release(&instance);
        let transition = self.instances.launched(instance, &rules(spec.as_ref()), self.wall());
        self.apply_transition(transition);
        for task in &tasks {
            if let Some(status) = self.volumes.unknown_tasks.get(task).filter(|_| has_own_images).cloned() {
                self.check_image(&status);
            }
            self.take_held_update(task);
        }
    }

    fn take_held_update(&mut self, task: &TaskId) {
        if let Some(status) = self.volumes.unknown_tasks.remove(task) {
            self.take_update(&status);
        }
    }

    /// Detaches the volumes that were detached in the backup again, once it is clear that no app has moved to them.
    pub(super) fn detach_again(&mut self) {
        for id in std::mem::take(&mut self.volumes.detached_in_backup) {
            let Some(found) = self.reservations.get(&id).filter(|volume| volume.status == Status::Found) else {
                continue;
            };
            let is_unused = match &found.note {
                Some(_) => found.later_note().is_none() && !found.is_in_use,
                None => !self.reservations.are_unchecked && self.runs_on_attached(found.app()),
            };
            if is_unused {
                self.change_reservation(found.with_status(Status::Detached, self.wall()));
            } else {
                self.volumes.detached_in_backup.insert(id);
            }
        }
    }

    /// Whether all instances of an app are known to run on its attached volumes.
    fn runs_on_attached(&self, app: &PathId) -> bool {
        let users = self.instances.of_app(app).filter(|instance| instance.reservation.is_some());
        let running = users.filter(|user| user.condition == Condition::Task(TaskState::Running)).count();
        let attached = self.reservations.having(app, Status::Attached).count();
        !self.unconfirmed.has(app) && running > 0 && running == attached && Some(attached) == self.volumes_wanted(app)
    }

    /// The operator has accepted that the restored definitions start on the data of later ones.
    pub(crate) fn replace_later_releases(&mut self) {
        self.reservations.awaits_notes = false;
        for volume in self.reservations.clone().iter().filter(|volume| volume.has_later_release) {
            self.change_reservation(Reservation { has_later_release: false, ..volume.clone() });
            let users =
                self.instances.of_app(volume.app()).filter(|user| user.reservation.as_ref() == Some(&volume.id));
            for user in users.map(|user| user.id.clone()).collect::<Vec<_>>() {
                self.stop(&user);
            }
        }
    }
}
