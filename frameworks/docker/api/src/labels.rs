//! The labels that the front puts on what it creates at an engine.

/// The cluster's id, a slash and random digits. Framework ids would not do, because they repeat in every cluster.
pub const POOL: &str = "proffer.pool";
/// The agent's hostname, for people.
pub const AGENT: &str = "proffer.agent";
/// The agent's id. Several agents may share an engine, so lists and events of an agent are filtered by this too.
pub const AGENT_ID: &str = "proffer.agent-id";
pub const OWNER: &str = proto_types::task::OWNER_LABEL;
/// The key by which the front knows the container.
pub const KEY: &str = "proffer.container";
/// The container's key. The ids of its claims begin with it.
pub const TASK: &str = "proffer.task";
/// What the container claims and uses, with a signature. Images can have any labels, so only this one is trusted.
pub const RECORD: &str = "proffer.record";
/// `true` on a container that only a user with `privileged` could create.
pub const PRIVILEGED: &str = "proffer.privileged";
/// Of a copy's volume: the path on the user's machine.
pub const COPY_OF: &str = "proffer.copy-of";
/// Of a copy's volume: its Compose project. With Compose's own label, `down --volumes` could remove it.
pub const COPY_FOR: &str = "proffer.copy-for";
/// Of a copy's volume: present until a container may write to it. Only such copies are pruned.
pub const COPY_READ_ONLY: &str = "proffer.copy-read-only";
/// Of a copy's volume: random digits, which tell it from an earlier volume of the same name.
pub const COPY_ID: &str = "proffer.copy-id";
