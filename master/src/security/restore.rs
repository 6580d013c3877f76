//! Carries the facts over a restore that must outlast it. A backup lacks the machines that have joined since, and knows
//! no later certificate authority. It also lacks the ids that later users and groups have on their jobs and files.

use super::{
    access_store::{open, records_in},
    key::MasterKey,
    local_copy,
};
use access::directory::{Change, Directory, Settings};
use proto_types::{
    Principal,
    registry::{Fact, RegistryChange},
};
use std::path::Path;

/// What a restore takes over from the state that it replaces.
#[derive(Default)]
pub(crate) struct LaterAccess {
    /// The changes to add to the registry of the backup.
    pub(crate) changes: Vec<RegistryChange>,
    /// Whether the present registry was lost. The changes then come from the copy beside this master's credentials, which
    /// only a leader keeps current.
    pub(crate) is_incomplete: bool,
    /// The ids of the users whom the backup lacks, as far as they are known.
    pub(crate) lost_users: Vec<String>,
}

impl LaterAccess {
    pub(crate) fn find(key: &[u8], backup: &[RegistryChange], present: &[RegistryChange], directory: &Path) -> Self {
        let key = MasterKey::new(key.to_owned());
        let Some(mut restored) = open(&key, &records_in(backup)) else { return Self::default() };
        let present = open(&key, &records_in(present));
        let is_incomplete = present.is_none();
        let present = present.or_else(|| open(&key, &local_copy::read(directory)?)).unwrap_or_default();
        let mut changes = Vec::new();
        for change in additions(&restored, &present, is_incomplete) {
            let (key, sealed) = key.seal(&change);
            let fact = Fact::AccessChanged { key, sealed };
            changes.push(RegistryChange { principal: Principal::anonymous(), fact });
            restored.apply(change);
        }
        Self { changes, is_incomplete, lost_users: restored.lost_users() }
    }
}

fn additions(restored: &Directory, present: &Directory, is_incomplete: bool) -> Vec<Change> {
    let settings = restored.settings.as_ref().map(|old| settings(old, present.settings.as_ref(), is_incomplete));
    let changed = settings.filter(|new| Some(new) != restored.settings.as_ref()).map(Change::Settings);
    let joined = present.machines.iter().filter(|(principal, _)| !restored.machines.contains_key(*principal));
    let machines = joined.map(|(principal, machine)| Change::Machine(principal.clone(), Some(machine.clone())));
    changed.into_iter().chain(machines).chain(restored.keep_ids_of(present)).collect()
}

fn settings(old: &Settings, new: Option<&Settings>, is_incomplete: bool) -> Settings {
    let mut settings = old.clone();
    settings.has_forgotten_users |= is_incomplete;
    let Some(new) = new else { return settings };
    settings.has_forgotten_users |= new.has_forgotten_users;
    // A standby's copy can be older than the backup.
    let is_known = |fingerprint: &str| old.authorities.iter().any(|known| known.fingerprint == fingerprint);
    let expires_ms = |settings: &Settings| settings.authorities.last().map(|signing| signing.expires_ms);
    if new.authorities.last().is_some_and(|last| !is_known(&last.fingerprint)) && expires_ms(new) >= expires_ms(old) {
        settings.authorities.clone_from(&new.authorities);
    }
    settings
}
