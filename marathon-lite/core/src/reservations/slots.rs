//! Matches the volumes of a definition with those of a reservation.

use crate::app::{AppDefinition, Volume};
use proto_types::Scalar;

/// One volume of a reservation. Its position is the number in its name, and never changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Slot {
    /// The path in an app, or the name in a pod. Empty: unknown.
    pub path: String,
    /// In MiB. Zero: there is no such volume.
    pub size: Scalar,
    /// Whether a command has removed it.
    pub is_removed: bool,
}

impl Slot {
    pub(crate) fn exists(&self) -> bool {
        !self.is_removed && self.size > Scalar::ZERO
    }
}

/// The volumes of an app, in its order: where an instance finds each, and its size.
pub fn persistent(app: &AppDefinition) -> impl Iterator<Item = (&str, Scalar)> {
    app.volumes().iter().filter_map(|volume| match volume {
        Volume::Persistent(volume) => Some((volume.container_path.as_str(), Scalar::from_units(volume.disk.size))),
        Volume::Host(_) | Volume::Secret(_) => None,
    })
}

type Rule = fn(&Slot, &str, Scalar) -> bool;

/// The path decides. Agents before 0.5 did not store it. Then the size decides, and then the order.
const RULES: [Rule; 3] = [
    |slot, path, _| slot.path == path,
    |slot, _, size| slot.path.is_empty() && slot.size == size,
    |slot, _, _| slot.path.is_empty(),
];

/// Whether [`fitted`] could give a volume of unknown path the path of another one.
pub(super) fn is_guessed(slots: &[Slot], wanted: &[(&str, Scalar)]) -> bool {
    let existing = || slots.iter().filter(|slot| slot.exists());
    let mut unknown: Vec<Scalar> = existing().filter(|slot| slot.path.is_empty()).map(|slot| slot.size).collect();
    let unmatched = wanted.iter().filter(|(path, _)| existing().all(|slot| slot.path != *path));
    let mut unmatched: Vec<Scalar> = unmatched.map(|(_, size)| *size).collect();
    unknown.sort_unstable();
    unmatched.sort_unstable();
    let has_choice = unknown.len() * unmatched.len() > 1;
    has_choice && (unknown != unmatched || unknown.windows(2).any(|pair| pair[0] == pair[1]))
}

/// The slots with one for each wanted volume. None is dropped, because the master removes what a claim leaves out.
pub(super) fn fitted(slots: &[Slot], mut wanted: Vec<(&str, Scalar)>) -> Vec<Slot> {
    let new = |path: &str, size| Slot { path: path.to_owned(), size, is_removed: false };
    let mut slots = slots.to_vec();
    let is_only_one = wanted.len() == 1 && slots.len() == 1;
    for rule in RULES {
        wanted.retain(|&(path, size)| {
            let found = slots.iter_mut().find(|slot| slot.exists() && (is_only_one || rule(slot, path, size)));
            let Some(slot) = found else { return true };
            *slot = new(path, size);
            false
        });
    }
    slots.extend(wanted.into_iter().map(|(path, size)| new(path, size)));
    slots
}
