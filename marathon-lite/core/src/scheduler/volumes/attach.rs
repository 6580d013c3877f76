//! Gives a volume to an app, and detaches those that it replaces.

use super::{Replaced, commands::names_of};
use crate::{
    app::PathId,
    instances::app_of,
    reservations::{Presence, Reservation, Status},
    run_spec::RunSpec,
    scheduler::{Marathon, Refused},
};
use proto_types::{AgentId, VolumeId};
use std::time::Duration;

/// One app's volumes count as the empty ones of a rename if they were made this close to the end of the other app.
const RENAME_WITHIN: Duration = Duration::from_secs(600);

impl Marathon {
    /// Returns the names of the attached volumes, and then those of the detached ones.
    pub(super) fn attach_volume(
        &mut self,
        (before, index): (Reservation, usize),
        app: &PathId,
        replaced: &Replaced,
        agent: Option<&AgentId>,
    ) -> Result<Vec<VolumeId>, Refused> {
        let elsewhere = || Refused::NotFound(format!("that agent has no volume {}", before.name()));
        let mut one = match agent.filter(|agent| *agent != before.agent()) {
            Some(agent) => before.on_copy(agent).ok_or_else(elsewhere)?,
            None => before.clone(),
        };
        self.check_attachable(&one, index, app)?;
        let replaced = self.replaced_by(&one, app, replaced)?;
        if one.agent() != before.agent() {
            self.stop_users(&before);
        }
        // The command settles unknown paths, so a later definition cannot swap them.
        let mounts = RunSpec::find(&self.view.root, app).map(|spec| one.mounts(&spec)).unwrap_or_default();
        for (slot, path) in one.slots.iter_mut().zip(mounts).filter(|(slot, _)| slot.path.is_empty()) {
            slot.path = path;
        }
        self.cancel_new_volumes(app);
        self.change_reservation(one.with_app(app).with_status(Status::Attached, self.wall()));
        let mut changed = names_of(&one);
        changed.extend(replaced.iter().flat_map(|other| self.detach_volume(other)));
        // The operator has chosen among the found volumes.
        let all = self.reservations.clone();
        let attached = all.having(app, Status::Attached).count();
        if self.volumes_wanted(app).is_some_and(|wanted| (1..=attached).contains(&wanted)) {
            changed.extend(all.having(app, Status::Found).flat_map(|other| self.detach_volume(other)));
        }
        self.queue.reset_delay(app, self.wall());
        Ok(changed)
    }

    fn check_attachable(&self, one: &Reservation, index: usize, app: &PathId) -> Result<(), Refused> {
        let name = one.name();
        let owner = one.app();
        let is_needed = one.status == Status::Attached && self.volumes_wanted(owner).is_some_and(|wanted| wanted > 0);
        let is_unmounted = |spec: RunSpec| one.mounts(&spec).get(index).is_none_or(String::is_empty);
        let spec = RunSpec::find(&self.view.root, app);
        let why = if owner != app && is_needed {
            format!("{owner} needs the volume {name}; first remove {owner}, or scale it to 0")
        } else if one.presence >= Presence::Gone {
            format!("the volume {name} is no longer available on {}", one.placeholder.host)
        } else if self.view.root.group(app).is_some() {
            format!("{app} is a group; name an app or a pod")
        } else if spec.is_none() && one.volumes().filter(|(_, slot)| slot.path.is_empty()).count() > 1 {
            format!(
                "the paths of {name} and its instance's other volumes are unknown; first deploy {app} with 0 instances"
            )
        } else if spec.is_some_and(is_unmounted) {
            format!("{app} has no persistent volume with the path '{}'", one.slots[index].path)
        } else {
            return Ok(());
        };
        Err(Refused::Conflict(why))
    }

    fn replaced_by(&self, one: &Reservation, app: &PathId, choice: &Replaced) -> Result<Option<Reservation>, Refused> {
        if one.app() == app && one.status == Status::Attached {
            return Ok(None);
        }
        let wanted = self.volumes_wanted(app).unwrap_or(0);
        // Without instances, these are the volumes that the app would get next.
        let is_unused = |other: &Reservation| wanted == 0 && matches!(other.status, Status::Spare | Status::Kept);
        let counts = |other: &&Reservation| other.status == Status::Attached || is_unused(other);
        let current = self.reservations.of_app(app).filter(|other| other.id != one.id && other.is_made());
        let current: Vec<&Reservation> = current.filter(counts).collect();
        let is_repeated = one.app() == app && is_unused(one);
        let chosen = match choice {
            Replaced::Named(name) => {
                let named = current.iter().find(|other| other.volumes().any(|(own, _)| own.as_str() == name));
                named.ok_or_else(|| Refused::Conflict(format!("{name} is not attached to {app}")))?
            }
            _ if is_repeated || current.len() < wanted.max(1) => return Ok(None),
            Replaced::Nothing if wanted == 0 => return Ok(None),
            Replaced::Nothing => {
                return Err(Refused::Conflict(format!("every instance of {app} has a volume; first scale it to 0")));
            }
            Replaced::Obvious => return obvious(one, app, &current, wanted).map(|chosen| chosen.cloned()),
        };
        Ok(Some(Reservation::clone(chosen)))
    }
}

/// After a rename, a volume replaces one that the new app started with. Otherwise the app must have only one.
fn obvious<'a>(
    one: &Reservation,
    app: &PathId,
    current: &[&'a Reservation],
    wanted: usize,
) -> Result<Option<&'a Reservation>, Refused> {
    if one.app() != app {
        let is_new = |other: &&Reservation| {
            let made = other.placeholder.staged_at;
            other.earlier_apps.is_empty()
                && app_of(&other.placeholder.id).as_ref() == Some(app)
                && made.since(one.since).max(one.since.since(made)) <= RENAME_WITHIN
        };
        // The same agent first, because constraints may allow only one instance there.
        let new = current.iter().copied().filter(is_new).max_by_key(|other| other.agent() == one.agent());
        if new.is_some() || wanted == 0 && current.iter().all(|other| other.earlier_apps.contains(one.app())) {
            return Ok(new);
        }
    }
    match current {
        [only] => Ok(Some(*only)),
        _ => Err(Refused::Conflict(format!(
            "{app} has the volumes of {} instances; choose one with --replace NAME, from `proffer volume list`",
            current.len()
        ))),
    }
}
