//! Keeps the certificates of all machines valid through a restore. A backup lacks the machines that have joined since,
//! and knows no later certificate authority.

use super::{
    access_store::{open, records_in},
    key::MasterKey,
    local_copy,
};
use access::directory::{Change, Settings};
use proto_types::{
    Principal,
    registry::{Fact, RegistryChange},
};
use std::path::Path;

/// The changes to add to the registry of a backup. They come from the present registry, or else from the copy in the
/// directory of this master's credentials. None: the backup has certificates, but the present ones are lost.
pub(crate) fn later_certificates(
    key: &[u8],
    backup: &[RegistryChange],
    present: &[RegistryChange],
    directory: &Path,
) -> Option<Vec<RegistryChange>> {
    let key = MasterKey::new(key.to_owned());
    let Some(restored) = open(&key, &records_in(backup)) else { return Some(Vec::new()) };
    let present = open(&key, &records_in(present)).or_else(|| open(&key, &local_copy::read(directory)?))?;
    let (old, new) = (restored.settings.as_ref()?, present.settings.as_ref()?);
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
