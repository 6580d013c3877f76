//! Users and groups as this machine knows them. Jobs only record their owner's name.

use super::arguments::items;
use crate::{BatchClient, Refusal, submission::whoami};
use batch_api::{ANONYMOUS, CallerIdentity};
use nix::unistd::{Gid, Group, Uid, User};
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

/// The id of `nobody`, which stands for unknown users and groups.
const NOBODY: u32 = 65534;

/// A user's id and primary group.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) group: String,
}

/// Looks up a user, once per name, because the lookup may ask a directory server.
pub(super) fn identity(name: &str) -> Identity {
    thread_local!(static KNOWN: RefCell<BTreeMap<String, Identity>> = RefCell::default());
    let look_up = || {
        let user = User::from_name(name).ok().flatten();
        let (uid, gid) = user.map_or((NOBODY, NOBODY), |user| (user.uid.as_raw(), user.gid.as_raw()));
        let group = Group::from_gid(Gid::from_raw(gid)).ok().flatten().map_or_else(|| gid.to_string(), |one| one.name);
        Identity { uid, gid, group }
    };
    KNOWN.with_borrow_mut(|known| known.entry(name.to_owned()).or_insert_with(look_up).clone())
}

/// The names in lists of names and uids, or with `me` only the caller's.
pub(crate) fn selected(lists: &[String], me: bool) -> BTreeSet<String> {
    if me {
        // The framework names a user without a name by the id, if it knows that.
        return whoami()
            .map_or_else(|| [ANONYMOUS.to_owned(), Uid::current().to_string()].into(), |name| [name].into());
    }
    let by_uid = |word: &str| User::from_uid(Uid::from_raw(word.parse().ok()?)).ok().flatten();
    items(lists).into_iter().map(|word| by_uid(&word).map_or(word, |user| user.name)).collect()
}

/// The owners that a command means if it names none: the caller, or everybody for root who may change all jobs.
pub(crate) async fn usual(client: &BatchClient) -> Result<BTreeSet<String>, Refusal> {
    let is_root = Uid::current().is_root()
        && matches!(
            client.caller_identity().await?,
            CallerIdentity::Unchecked | CallerIdentity::Known { all_jobs: true, .. }
        );
    Ok(selected(&[], !is_root))
}

/// The names under which the framework lists the caller's own jobs.
pub async fn own_names(client: &BatchClient) -> Result<BTreeSet<String>, Refusal> {
    as_owners(client, selected(&[], true)).await
}

/// Replaces the caller's Unix name by the owner of the caller's jobs, which differs on a secured cluster.
pub(crate) async fn as_owners(client: &BatchClient, mut users: BTreeSet<String>) -> Result<BTreeSet<String>, Refusal> {
    if users.is_empty() {
        return Ok(users);
    }
    let owner = match client.caller_identity().await? {
        CallerIdentity::Known { owner, .. } => Some(owner),
        CallerIdentity::Task => std::env::var("PROFFER_JOB_USER").ok(),
        CallerIdentity::Unchecked | CallerIdentity::Unauthenticated => None,
    };
    let own = selected(&[], true);
    if let Some(owner) = owner.filter(|_| own.is_subset(&users)) {
        users.retain(|user| !own.contains(user));
        users.insert(owner);
    }
    Ok(users)
}
