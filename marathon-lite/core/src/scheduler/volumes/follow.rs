//! Changes the status of reservations when their apps are scaled, removed or created again.

use super::{reserve::UNCHANGED_FOR, warning_time};
use crate::{
    app::PathId,
    group::Root,
    reservations::{Reservation, Status},
    run_spec::RunSpec,
    scheduler::Marathon,
};
use std::{cmp::Reverse, time::Duration};

impl Marathon {
    /// Prepares the stored reservations for a new leader.
    pub(crate) fn resume_volumes(&mut self) {
        let restored = self.view.restore.restored;
        let retention = self.config.launch.volume_retention;
        self.volumes.began_restored = restored.is_some();
        self.volumes.began_empty = self.view.framework.is_none();
        self.volumes.aged_at = self.now.monotonic;
        self.reservations.are_unchecked = self.config.capabilities.persistent_volumes;
        self.reservations.awaits_agents =
            self.reservations.are_unchecked && (restored.is_some() || self.volumes.began_empty);
        self.reservations.awaits_notes = restored.is_some();
        // The store may be an old copy, or the retention time shorter than before. The warning always comes first.
        let age_max = restored.map_or(retention.saturating_sub(warning_time(retention)), |_| Duration::ZERO);
        for stored in self.reservations.clone().iter() {
            let mut one = Reservation { kept_for: stored.kept_for.min(age_max), ..stored.clone() };
            let original = || RunSpec::find(&self.view.deployment_of(stored.app())?.original, stored.app());
            // Earlier releases numbered the volumes as the definition does.
            if one.slots.is_empty()
                && let Some(spec) = RunSpec::find(&self.view.root, stored.app()).or_else(original)
            {
                one = one.fitted(&spec);
            }
            // An earlier release has led since, and it uses spare volumes without storing that.
            if one.status == Status::Spare && self.instances.occupy(&one.id) {
                one = one.with_status(Status::Attached, self.wall());
            }
            // It may have been attached after the backup.
            if one.status == Status::Detached && restored.is_some_and(|at| one.since.millis() < at.0) {
                one = one.with_status(Status::Found, self.wall());
                self.volumes.detached_in_backup.insert(one.id.clone());
            }
            self.dirty.insert(one.app().clone());
            self.put_reservation(one);
        }
    }

    /// How many reservations an app or pod needs. None: it is gone, or has no persistent volumes.
    pub(super) fn volumes_wanted(&self, id: &PathId) -> Option<usize> {
        let defined = RunSpec::find(&self.view.root, id).filter(RunSpec::is_resident).map(|spec| spec.instances());
        // During a deployment, instances of an earlier version may still be replaced.
        let queued = self.queue.items().get(id).filter(|item| item.spec.is_resident()).map(|item| {
            let staying = self.instances.of_app(id).filter(|one| one.reservation.is_some() && one.is_wanted());
            item.count as usize + staying.count()
        });
        defined.map(|count| count as usize).max(queued)
    }

    pub(crate) fn follow_volumes(&mut self, id: &PathId) {
        let is_queued = self.queue.items().get(id).is_some_and(|item| item.spec.is_resident());
        let begins_to_wait = is_queued && self.volumes.waiting.insert(id.clone());
        if self.reservations.of_app(id).next().is_none() {
            return;
        }
        let wanted = self.volumes_wanted(id);
        let now = self.wall();
        let all = self.reservations.clone();
        let (unused, other) =
            if wanted.is_some() { (Status::Spare, Status::Kept) } else { (Status::Kept, Status::Spare) };
        for one in all.having(id, other) {
            self.change_reservation(one.with_status(unused, now));
        }
        let surplus = all.having(id, Status::Attached).count().saturating_sub(wanted.unwrap_or(0));
        let mut vacant: Vec<_> =
            all.having(id, Status::Attached).filter(|one| !self.instances.occupy(&one.id)).collect();
        vacant.sort_by_key(|one| (one.is_made(), one.presence.is_reachable(), Reverse(one.made_at())));
        let used_until = RunSpec::find(&self.view.root, id).map_or(self.view.root.version(), |spec| spec.version());
        for one in vacant.into_iter().take(surplus) {
            self.change_reservation(Reservation { used_until, ..one.with_status(unused, now) });
        }
        if begins_to_wait && all.of_app(id).any(|one| one.status != Status::Attached) {
            self.volumes.request_list();
        }
    }

    /// Gives apps their unused volumes before they get empty ones. The list is new, so it tells which are reachable.
    pub(super) fn attach_unused_volumes(&mut self) {
        let all = self.reservations.clone();
        for app in all.apps().filter(|_| !all.are_unchecked) {
            let queued = self.queue.items().get(app).map(|item| item.spec.clone());
            let defined = RunSpec::find(&self.view.root, app).filter(RunSpec::is_resident);
            let Some(spec) = defined.or(queued) else { continue };
            let attached = all.next_attached(&spec, self.volumes_wanted(app).unwrap_or(0), self.wall());
            if !attached.is_empty() {
                self.cancel_new_volumes(app);
            }
            attached.into_iter().for_each(|one| self.change_reservation(one));
        }
    }

    /// An app gets existing data, so it must not start on the empty volumes that are being made for it.
    pub(super) fn cancel_new_volumes(&mut self, app: &PathId) {
        for new in self.reservations.clone().having(app, Status::Attached).filter(|one| !one.is_made()) {
            self.drop_claim(&new.id, UNCHANGED_FOR);
            if self.reservations.get(&new.id).is_some() {
                self.change_reservation(new.with_status(Status::Detached, self.wall()));
            }
        }
    }

    /// Volumes follow an app that gets one of its earlier ids again, as in the rollback of a rename.
    pub(crate) fn follow_renames<'a>(&mut self, ids: impl Iterator<Item = &'a PathId>, before: &Root, after: &Root) {
        for id in ids {
            for reservation in self.reservations.renamed_back(id, before, after) {
                self.change_reservation(reservation);
            }
        }
    }
}
