//! Keeps the certificates of all machines valid through a restore. A backup lacks the machines that have joined since,
//! and knows no later certificate authority.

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

/// The changes to add to the registry of a backup, and whether they are complete. They are if they come from the present
/// registry. Otherwise they come from the copy beside this master's credentials, which only a leader keeps current.
pub(crate) fn later_certificates(
    key: &[u8],
    backup: &[RegistryChange],
    present: &[RegistryChange],
    directory: &Path,
) -> (Vec<RegistryChange>, bool) {
    let key = MasterKey::new(key.to_owned());
    let Some(restored) = open(&key, &records_in(backup)) else { return (Vec::new(), true) };
    let present = open(&key, &records_in(present));
    let is_complete = present.is_some();
    let present = present.or_else(|| open(&key, &local_copy::read(directory)?));
    (present.and_then(|present| additions(&key, &restored, &present)).unwrap_or_default(), is_complete)
}

fn additions(key: &MasterKey, restored: &Directory, present: &Directory) -> Option<Vec<RegistryChange>> {
    let old = restored.settings.as_ref()?;
    let new = present.settings.as_ref()?;
    // A standby's copy can be older than the backup.
    let is_known = |fingerprint: &str| old.authorities.iter().any(|known| known.fingerprint == fingerprint);
    let expires_ms = |settings: &Settings| settings.authorities.last().map(|signing| signing.expires_ms);
    let is_replaced =
        new.authorities.last().is_some_and(|last| !is_known(&last.fingerprint)) && expires_ms(new) >= expires_ms(old);
    let authorities = is_replaced.then(|| Settings { authorities: new.authorities.clone(), ..Settings::clone(old) });
    let joined = present.machines.iter().filter(|(principal, _)| !restored.machines.contains_key(*principal));
    let changes = joined.map(|(principal, machine)| Change::Machine(principal.clone(), Some(machine.clone())));
    let store = |change: Change| {
        let (key, sealed) = key.seal(&change);
        RegistryChange { principal: Principal::anonymous(), fact: Fact::AccessChanged { key, sealed } }
    };
    Some(authorities.map(Change::Settings).into_iter().chain(changes).map(store).collect())
}
