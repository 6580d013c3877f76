//! Stores the records, and rebuilds a new leader's state from them.
//!
//! What engines report again after a restart is only stored at the next tick, or together with a write that cannot
//! wait. So `docker run` waits for one write.

use crate::{Config, Container, Key, Network, Pool, Volume, secret::Secret};
use durable_core::{RESTORED_KEY, Unreadable};
use proto_types::{AgentId, FrameworkId, Now, ids::InvalidId, time::Wall};
use serde::{Deserialize, Serialize};
use serde_json::from_slice;
use std::{collections::BTreeSet, str::Utf8Error, sync::Arc};

const FRAMEWORK: &str = "framework";
const POOL: &str = "pool";
const SECRET: &str = "secret";

#[derive(Debug, thiserror::Error)]
enum Malformed {
    #[error(transparent)]
    Text(#[from] Utf8Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Id(#[from] InvalidId),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Object {
    Container(Key),
    Network(String),
    Volume(String),
    Discarded((String, String)),
    Tag(String),
    Node(AgentId),
}

#[derive(Debug, Default)]
pub(crate) struct Unsaved {
    objects: BTreeSet<Object>,
    /// Whether they are stored with the current input.
    pub(crate) is_due: bool,
}

#[derive(Serialize, Deserialize)]
struct StoredNode {
    hostname: String,
    joined_ms: u64,
    /// Whether its engine has not listed its containers since a backup was restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unreported: bool,
    /// When the front began to wait for that list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restored_ms: Option<u64>,
}

/// What can only be used once all objects are read.
#[derive(Default)]
struct Deferred {
    containers: Vec<Container>,
    unreported: Vec<(AgentId, Option<Wall>)>,
}

impl Unsaved {
    pub(crate) fn later(&mut self, object: Object) {
        self.objects.insert(object);
    }

    pub(crate) fn now(&mut self, object: Object) {
        self.objects.insert(object);
        self.is_due = true;
    }
}

impl Pool {
    /// Continues from everything that is stored.
    pub fn recover<K: AsRef<str>, V: AsRef<[u8]>>(
        config: Config,
        objects: impl IntoIterator<Item = (K, V)>,
        now: Now,
    ) -> Result<Self, Unreadable> {
        let mut pool = Self::new(config, now);
        let mut deferred = Deferred::default();
        let mut is_restored = false;
        for (key, bytes) in objects {
            let key = key.as_ref();
            is_restored |= key == RESTORED_KEY;
            pool.read(key, bytes.as_ref(), &mut deferred).map_err(|why| Unreadable::new(&key, &why))?;
        }
        deferred.containers.into_iter().for_each(|container| pool.recover_container(container));
        pool.unsaved = Unsaved::default();
        if is_restored {
            pool.mark_restored();
        } else {
            pool.recover_wait(deferred.unreported);
        }
        Ok(pool)
    }

    fn read(&mut self, key: &str, bytes: &[u8], deferred: &mut Deferred) -> Result<(), Malformed> {
        match key.split_once('/').unwrap_or((key, "")) {
            (FRAMEWORK, "") => self.view.framework = Some(FrameworkId::new(std::str::from_utf8(bytes)?)?),
            (POOL, "") => self.view.pool = std::str::from_utf8(bytes)?.to_owned(),
            (SECRET, "") => self.secret = Secret(std::str::from_utf8(bytes)?.to_owned()),
            ("containers", _) => deferred.containers.push(from_slice(bytes)?),
            ("networks", _) => drop(self.put_network(from_slice::<Network>(bytes)?)),
            ("volumes", _) => drop(self.put_volume(from_slice::<Volume>(bytes)?)),
            ("discarded", _) => drop(self.discarded_volumes.insert(from_slice(bytes)?)),
            ("tags", name) => drop(self.view.tags.insert(name.to_owned(), Arc::new(from_slice(bytes)?))),
            ("nodes", agent) => {
                let StoredNode { hostname, joined_ms, is_unreported, restored_ms } = from_slice(bytes)?;
                let agent = AgentId::new(agent)?;
                let node = self.add_node(&agent);
                node.hostname = hostname;
                node.joined = Wall(joined_ms);
                if is_unreported {
                    deferred.unreported.push((agent, restored_ms.map(Wall)));
                }
            }
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn save_identity(&mut self, framework: &FrameworkId) {
        self.outbox.put(&FRAMEWORK, framework.as_str().into());
        if self.view.pool.is_empty() {
            self.view.pool = format!("{}/{}", (self.config.cluster)(), self.ids.digits(12));
        }
        self.outbox.put(&POOL, self.view.pool.as_str().into());
        self.outbox.put(&SECRET, self.secret.0.as_str().into());
    }

    pub(crate) fn save(&mut self) {
        if !std::mem::take(&mut self.unsaved.is_due) {
            return;
        }
        let view = &self.view;
        for object in std::mem::take(&mut self.unsaved.objects) {
            let (key, value) = match object {
                Object::Container(key) => (format!("containers/{key}"), view.containers.get(&key).map(to_json)),
                Object::Network(id) => (format!("networks/{id}"), view.networks.get(&id).map(to_json)),
                Object::Volume(name) => (format!("volumes/{name}"), view.volumes.get(&name).map(to_json)),
                Object::Discarded(place) => {
                    (format!("discarded/{}/{}", place.0, place.1), self.discarded_volumes.get(&place).map(to_json))
                }
                Object::Tag(name) => (format!("tags/{name}"), view.tags.get(&name).map(to_json)),
                Object::Node(agent) => {
                    let stored = view.nodes.get(&agent).map(|node| StoredNode {
                        hostname: node.hostname.clone(),
                        joined_ms: node.joined.0,
                        is_unreported: view.restore.awaits(&agent),
                        restored_ms: view.restore.awaited_since(&agent).map(|since| since.0),
                    });
                    (format!("nodes/{agent}"), stored.as_ref().map(to_json))
                }
            };
            self.outbox.write(durable_core::ObjectWrite { key, value });
        }
    }
}

fn to_json(record: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(record).expect("the keys of all maps in records are text")
}

/// Stores an id as text.
pub(crate) mod text {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};
    use std::{fmt::Display, str::FromStr};

    pub(crate) fn serialize<S: Serializer>(id: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(id)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(input: D) -> Result<T, D::Error> {
        String::deserialize(input)?.parse().map_err(Error::custom)
    }
}

/// Stores an optional id as text.
pub(crate) mod optional_text {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
    use std::{fmt::Display, str::FromStr};

    pub(crate) fn serialize<S: Serializer>(id: &Option<impl Display>, serializer: S) -> Result<S::Ok, S::Error> {
        id.as_ref().map(ToString::to_string).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(
        input: D,
    ) -> Result<Option<T>, D::Error> {
        Option::<String>::deserialize(input)?.map(|id| id.parse::<T>()).transpose().map_err(Error::custom)
    }
}
