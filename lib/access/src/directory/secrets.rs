//! The cluster's secrets and configuration files, with their versions.
//!
//! A new value for an app must be deployed, and rolled back with its deployment. So marathon-lite *takes* the names
//! that its apps use. From then on it makes their changes, and publishes the result here.

use super::{Addition, Change, Refusal, set};
use crate::{Identity, Owner, Permission};
use base64::{Engine, prelude::BASE64_STANDARD};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, sync::Arc};

/// The most versions of one name, besides those that jobs need.
const VERSIONS_KEPT: usize = 50;

/// The most bytes in all versions of one top-level group. Every master keeps them in memory.
const GROUP_BYTES_MAX: usize = 64 << 20;

/// The same for all groups, because a developer can invent groups.
const BYTES_MAX: usize = 256 << 20;

/// What a name or a version counts besides its value, so that empty ones are limited too.
const VERSION_BYTES: usize = 1024;

const PATH_BYTES_MAX: usize = 1024;

/// The versions that a framework's jobs need, such as `secret:/shop/password@3`, each with one of those jobs.
pub type Holds = BTreeMap<String, u64>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Secrets {
    /// A removed name stays without versions, so that no number is used twice.
    pub entries: OrdMap<String, Secret>,
    /// By the name of the framework.
    pub holds: OrdMap<String, Holds>,
    values: OrdMap<(String, u32), Value>,
    bytes_by_group: OrdMap<String, usize>,
    bytes: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Secret {
    pub current: u32,
    /// The highest version that ever existed.
    pub last: u32,
    pub versions: BTreeMap<u32, Version>,
    /// The id of the framework that has taken it.
    pub taken_by: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub created_ms: u64,
    /// None: the caller needed no credential.
    pub principal: Option<String>,
    /// The version that was current before. A rollback returns to it.
    pub replaced: Option<u32>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Value(pub Arc<[u8]>);

/// A name that was checked, such as `secret:/shop/password`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Name<'a> {
    text: &'a str,
    path: &'a str,
}

/// What has become of a state that a framework publishes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Publication {
    /// These changes store it.
    Complete(Vec<Change>),
    /// These changes store a part. The value of this version must follow.
    Lacks(u32, Vec<Change>),
    /// The name was changed here since the framework had it.
    Outdated,
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Value")
    }
}

impl TryFrom<String> for Value {
    type Error = base64::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Ok(Self(BASE64_STANDARD.decode(text)?.into()))
    }
}

impl From<Value> for String {
    fn from(value: Value) -> Self {
        BASE64_STANDARD.encode(value.0)
    }
}

impl<'a> Name<'a> {
    /// # Errors
    /// It is not the name of a secret or configuration file.
    pub fn parse(text: &'a str) -> Result<Self, Refusal> {
        let is_word =
            |word: &str| !word.is_empty() && word.bytes().all(|one| matches!(one, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        let is_path = |path: &&str| {
            path.len() <= PATH_BYTES_MAX
                && path.strip_prefix('/').is_some_and(|rest| rest.split(['/', '.']).all(is_word))
        };
        let path = text.strip_prefix("secret:").or_else(|| text.strip_prefix("config:")).filter(is_path);
        path.map(|path| Self { text, path }).ok_or_else(|| {
            let rule = "a path may only have small letters, digits, and dots or dashes between them";
            Refusal::Invalid(format!("{rule}, as in /shop/db-password"))
        })
    }

    #[must_use]
    pub fn is_secret(self) -> bool {
        self.text.starts_with("secret:")
    }

    /// # Errors
    /// The user may not use or change it.
    pub fn require_user(self, user: &Identity) -> Result<(), Refusal> {
        Ok(user.require(&Permission::to_deploy(self.path))?)
    }

    #[must_use]
    pub fn is_visible_to(self, caller: &Identity) -> bool {
        caller.may(&Permission::View) || self.require_user(caller).is_ok()
    }

    fn command(self) -> &'static str {
        if self.is_secret() { "proffer secret" } else { "proffer config" }
    }

    fn check_size(self, value: &Value) -> Result<(), Refusal> {
        let limit = if self.is_secret() { 64 } else { 128 };
        let refusal = || Refusal::Invalid(format!("{self} is larger than the limit of {limit} KiB"));
        if value.0.len() > limit << 10 { Err(refusal()) } else { Ok(()) }
    }

    fn store(self, secret: Secret) -> Change {
        Addition::Secret(self.text.to_owned(), secret).into()
    }

    fn store_value(self, version: u32, value: Option<Value>) -> Change {
        Addition::SecretValue(self.text.to_owned(), version, value).into()
    }
}

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} {}", if self.is_secret() { "secret" } else { "configuration file" }, self.path)
    }
}

impl Secrets {
    pub(super) fn set_value(&mut self, name: String, version: u32, value: Option<Value>) {
        let group = Owner::top_level_group(name.split_once(':').map_or("", |(_, path)| path)).to_owned();
        let bytes = |value: Option<&Value>| value.map_or(0, |value| value.0.len() + VERSION_BYTES);
        let key = (name, version);
        for sum in [self.bytes_by_group.entry(group).or_default(), &mut self.bytes] {
            *sum = *sum + bytes(value.as_ref()) - bytes(self.values.get(&key));
        }
        set(&mut self.values, key, value);
    }

    /// # Errors
    /// It does not exist.
    pub fn get(&self, name: Name<'_>) -> Result<&Secret, Refusal> {
        let found = self.entries.get(name.text).filter(|secret| !secret.versions.is_empty());
        found
            .ok_or_else(|| Refusal::NotFound(format!("{name} does not exist; create it with `{} set`", name.command())))
    }

    /// The number and the value of a version. None: of the current one.
    ///
    /// # Errors
    /// It does not exist.
    pub fn value(&self, name: Name<'_>, version: Option<u32>) -> Result<(u32, &Value), Refusal> {
        let secret = self.get(name)?;
        let version = version.unwrap_or(secret.current);
        let value =
            self.values.get(&(name.text.to_owned(), version)).filter(|_| secret.versions.contains_key(&version));
        value.map(|value| (version, value)).ok_or_else(|| {
            let list = format!("{} versions {}", name.command(), name.path);
            Refusal::NotFound(format!("{name} has no version {version}; `{list}` lists those that are kept"))
        })
    }

    /// A framework and one of its jobs that need this version.
    fn holder(&self, name: Name<'_>, version: u32) -> Option<(&str, u64)> {
        let source = format!("{}@{version}", name.text);
        self.holds.iter().find_map(|(framework, holds)| Some((framework.as_str(), *holds.get(&source)?)))
    }

    /// The changes that store a name's new state, and drop the values that it no longer has.
    fn replace(&self, name: Name<'_>, secret: Secret) -> Vec<Change> {
        let stored = self.values.range((name.text.to_owned(), 0)..=(name.text.to_owned(), u32::MAX));
        let gone = stored.map(|((_, version), _)| *version).filter(|version| !secret.versions.contains_key(version));
        let dropped: Vec<Change> = gone.map(|version| name.store_value(version, None)).collect();
        [name.store(secret)].into_iter().chain(dropped).collect()
    }

    /// Adds a version, unless the current one has this value.
    ///
    /// # Errors
    /// The value is too large, or its group has too many.
    pub fn set(&self, name: Name<'_>, value: Value, by: Option<String>, now_ms: u64) -> Result<Vec<Change>, Refusal> {
        name.check_size(&value)?;
        let current = self.value(name, None).ok();
        if current.is_some_and(|(_, current)| *current == value) {
            return Ok(Vec::new());
        }
        let group = Owner::top_level_group(name.path);
        if self.bytes_by_group.get(group).is_some_and(|bytes| bytes + value.0.len() > GROUP_BYTES_MAX) {
            return Err(Refusal::Conflict(format!(
                "the secrets and configuration files in {group} have reached the limit of {} MiB; remove some",
                GROUP_BYTES_MAX >> 20
            )));
        }
        if self.bytes + self.entries.len() * VERSION_BYTES + value.0.len() > BYTES_MAX {
            let limit = BYTES_MAX >> 20;
            return Err(Refusal::Conflict(format!("the cluster's secrets have reached the limit of {limit} MiB")));
        }
        let old = self.entries.get(name.text).cloned().unwrap_or_default();
        let number = old.last + 1;
        let replaced = current.map(|(version, _)| version);
        let mut versions = old.versions;
        let unneeded =
            versions.keys().copied().filter(|one| Some(*one) != replaced && self.holder(name, *one).is_none());
        let gone: Vec<u32> = unneeded.take((versions.len() + 1).saturating_sub(VERSIONS_KEPT)).collect();
        versions.retain(|one, _| !gone.contains(one));
        versions.insert(number, Version { created_ms: now_ms, principal: by, replaced });
        let secret = Secret { current: number, last: number, versions, taken_by: None };
        Ok([name.store_value(number, Some(value))].into_iter().chain(self.replace(name, secret)).collect())
    }

    /// Makes a version the current one. None: the one that the current version has replaced.
    ///
    /// # Errors
    /// There is no such version.
    pub fn roll_back(&self, name: Name<'_>, to: Option<u32>) -> Result<Vec<Change>, Refusal> {
        let secret = self.get(name)?;
        let to = to.or_else(|| secret.versions.get(&secret.current)?.replaced);
        let to = to.ok_or_else(|| Refusal::Conflict(format!("{name} has no earlier version")))?;
        self.value(name, Some(to))?;
        Ok(vec![name.store(Secret { current: to, taken_by: None, ..secret.clone() })])
    }

    /// # Errors
    /// It does not exist, or a job needs it and `force` is not set.
    pub fn remove(&self, name: Name<'_>, force: bool) -> Result<Vec<Change>, Refusal> {
        let secret = self.get(name)?;
        let mut holds = secret.versions.keys().filter_map(|version| Some((version, self.holder(name, *version)?)));
        if let Some((version, (framework, job))) = holds.next().filter(|_| !force) {
            return Err(Refusal::Conflict(format!(
                "job {job} of the framework {framework} needs version {version} of {name}; wait until the job has ended, \
                 cancel it, or add --force"
            )));
        }
        Ok(self.replace(name, Secret { last: secret.last, ..Secret::default() }))
    }

    /// # Errors
    /// It does not exist.
    pub fn take(&self, name: Name<'_>, framework: &str) -> Result<Vec<Change>, Refusal> {
        Ok(vec![name.store(Secret { taken_by: Some(framework.to_owned()), ..self.get(name)?.clone() })])
    }

    /// Stores a name as the framework that has taken it sees it, once all its values have arrived.
    ///
    /// # Errors
    /// The value is too large.
    pub fn publish(&self, name: Name<'_>, secret: Secret, sent: Option<(u32, Value)>) -> Result<Publication, Refusal> {
        let mut known = self.entries.get(name.text).cloned().unwrap_or_default();
        if known.taken_by.is_none() && known.last > secret.last {
            return Ok(Publication::Outdated);
        }
        // The name was set here before the framework had told of its removal. With a higher number, it can take the name.
        if known.taken_by.is_none() && !known.versions.is_empty() && secret.versions.is_empty() {
            return Ok(Publication::Complete(vec![name.store(Secret { last: secret.last + 1, ..known })]));
        }
        let mut changes = Vec::new();
        if let Some((number, value)) = sent
            && let Some(version) = secret.versions.get(&number)
        {
            name.check_size(&value)?;
            changes.push(name.store_value(number, Some(value)));
            known.versions.insert(number, version.clone());
        }
        // A restore may have left another value under the same number.
        let lacking = secret.versions.iter().find(|(number, version)| known.versions.get(number) != Some(version));
        if let Some((&number, _)) = lacking {
            let partial = Secret { taken_by: secret.taken_by, ..known };
            changes.extend((!changes.is_empty()).then(|| name.store(partial)));
            return Ok(Publication::Lacks(number, changes));
        }
        let secret = Secret { taken_by: secret.taken_by.filter(|_| !secret.versions.is_empty()), ..secret };
        if self.entries.get(name.text) != Some(&secret) {
            changes.extend(self.replace(name, secret));
        }
        Ok(Publication::Complete(changes))
    }
}
