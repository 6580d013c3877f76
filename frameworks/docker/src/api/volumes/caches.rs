//! A copy that no container has changed is a cache, because the user's machine can send it again. This removes those.

use super::remove;
use crate::{term::Term, tunnel::CopyRequest};
use docker_front_api::copies;
use docker_front_core::Volume;
use proto_types::AgentId;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
    time::Duration,
};
use tokio::{
    sync::RwLock,
    time::{Instant, sleep},
};

const INTERVAL: Duration = Duration::from_secs(10);
/// The next `docker run` or `compose up` often needs the same files, so unused caches stay within these limits.
const KEEP_TIME: Duration = Duration::from_secs(3600);
const KEEP_BYTES_PER_AGENT: u64 = 1 << 30;

/// Keeps a copy from getting a new container between its check and its removal. Creations read, and removals write.
#[derive(Debug, Default)]
pub(crate) struct CopyLocks(Mutex<BTreeMap<String, Weak<RwLock<()>>>>);

impl CopyLocks {
    pub(crate) fn of(&self, volume: &str) -> Arc<RwLock<()>> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = locks.get(volume).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(volume.to_owned(), Arc::downgrade(&lock));
        lock
    }
}

/// Whether no container has changed a copy. None: its node executor cannot tell.
pub(in crate::api) async fn is_cache(term: &Term, copy: &Volume) -> Option<bool> {
    match copy.agent.as_ref().filter(|_| copy.is_writable_copy()) {
        Some(agent) => term.engines.examine_copy(agent, &copy.name, CopyRequest::IsUnchanged).await?.as_bool(),
        None => Some(true),
    }
}

/// The bytes in a copy's files. None: it is another volume, or its node executor cannot tell.
pub(super) async fn size(term: &Term, volume: &Volume) -> Option<u64> {
    copies::kind_of(&volume.name)?;
    term.engines.examine_copy(volume.agent.as_ref()?, &volume.name, CopyRequest::Size).await?.as_u64()
}

/// Removes the copy of this name if it is an unused cache. Returns the bytes that it had.
pub(super) async fn remove_if_cache(term: &Term, name: &str) -> Option<u64> {
    let _lock = term.copy_locks.of(name).try_write_owned().ok()?;
    let view = term.view();
    let copy = view.volumes.get(name).filter(|_| view.volume_user(name).is_none())?;
    if !is_cache(term, copy).await? {
        return None;
    }
    let bytes = size(term, copy).await.unwrap_or_default();
    remove::delete(term, copy, false).await.ok()?;
    Some(bytes)
}

/// A copy without containers.
struct Unused {
    agent: Option<AgentId>,
    since: Instant,
    /// None: it is no cache.
    cache_bytes: Option<u64>,
}

/// Removes unused caches for as long as this instance leads.
pub(crate) async fn collect(term: Arc<Term>) {
    let mut unused: BTreeMap<String, Unused> = BTreeMap::new();
    loop {
        sleep(INTERVAL).await;
        let view = term.view();
        unused.retain(|name, _| view.volumes.contains_key(name) && view.volume_user(name).is_none());
        for copy in view.volumes.values().filter(|volume| copies::kind_of(&volume.name).is_some()) {
            if view.volume_user(&copy.name).is_some() || unused.contains_key(&copy.name) {
                continue;
            }
            let cache_bytes = match is_cache(&term, copy).await {
                Some(true) => Some(size(&term, copy).await.unwrap_or_default()),
                _ => None,
            };
            unused.insert(copy.name.clone(), Unused { agent: copy.agent.clone(), since: Instant::now(), cache_bytes });
        }
        // A copy that is no cache is examined again after the same time, because its agent may have been away.
        for name in beyond_limits(&unused, Instant::now()) {
            unused.remove(&name);
            remove_if_cache(&term, &name).await;
        }
    }
}

/// The copies that have been unused for too long, and the oldest caches of the agents that have too many.
fn beyond_limits(unused: &BTreeMap<String, Unused>, now: Instant) -> Vec<String> {
    let mut newest_first: Vec<_> = unused.iter().collect();
    newest_first.sort_by_key(|(_, copy)| std::cmp::Reverse(copy.since));
    let mut bytes_by_agent: BTreeMap<Option<&AgentId>, u64> = BTreeMap::new();
    let mut names = Vec::new();
    for (name, copy) in newest_first {
        let total = bytes_by_agent.entry(copy.agent.as_ref()).or_default();
        *total += copy.cache_bytes.unwrap_or_default();
        if now >= copy.since + KEEP_TIME || copy.cache_bytes.is_some() && *total > KEEP_BYTES_PER_AGENT {
            names.push(name.clone());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_agent_keeps_its_newest_caches_for_a_while() {
        let start = Instant::now();
        let mut unused = BTreeMap::new();
        let large = Some(KEEP_BYTES_PER_AGENT / 2);
        for (name, agent, second, cache_bytes) in [
            ("data", "A1", 0, None),
            ("oldest", "A1", 1, large),
            ("elsewhere", "A2", 2, large),
            ("older", "A1", 3, large),
            ("newest", "A1", 4, large),
        ] {
            let since = start + Duration::from_secs(second);
            unused.insert(name.to_owned(), Unused { agent: agent.parse().ok(), since, cache_bytes });
        }
        assert_eq!(beyond_limits(&unused, start + Duration::from_secs(5)), ["oldest"]);
        assert_eq!(beyond_limits(&unused, start + KEEP_TIME + Duration::from_secs(2)), ["elsewhere", "oldest", "data"]);
    }

    #[tokio::test]
    async fn a_copy_cannot_be_removed_while_a_container_is_created_with_it() {
        let locks = CopyLocks::default();
        let creation = locks.of("a").read_owned().await;
        locks.of("a").try_write_owned().unwrap_err();
        drop(locks.of("b").try_write_owned().unwrap());
        drop(creation);
        drop(locks.of("a").try_write_owned().unwrap());
    }
}
