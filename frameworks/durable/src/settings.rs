//! Settings that must be equal on all instances of a framework. They are part of its state, and so of its backups.

use crate::Error;
use coordination::Objects;
use proto_types::Role;
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;

/// Each setting is one object, with JSON as its value. Cores and earlier releases skip these keys.
const PREFIX: &str = "settings/";

/// The values of a setting that is neither given nor stored.
#[derive(Debug, Clone, Copy)]
pub struct Fallback<T> {
    /// For a framework without any state.
    pub new: T,
    /// For the state of a release that did not store the setting.
    pub earlier: T,
}

/// Decides the settings of a term.
#[derive(Debug, Default)]
pub struct StoredSettings {
    has_state: bool,
    values: BTreeMap<String, Vec<u8>>,
}

impl StoredSettings {
    #[must_use]
    pub fn of(objects: &Objects) -> Self {
        let values = objects.list(PREFIX).map(|(key, object)| (key.to_owned(), object.value.to_vec())).collect();
        Self { has_state: objects.list("").next().is_some(), values }
    }

    /// The same for a copy of the state, or for a backup. Its reservations only work with its own role.
    #[must_use]
    pub fn among(objects: &BTreeMap<String, Vec<u8>>) -> Self {
        let settings = objects.iter().filter(|(key, _)| key.starts_with(PREFIX));
        Self {
            has_state: !objects.is_empty(),
            values: settings.map(|(key, value)| (key.clone(), value.clone())).collect(),
        }
    }

    /// A flag replaces the stored value, and a missing flag keeps it.
    pub fn resolve<T: Serialize + DeserializeOwned>(
        &mut self,
        name: &str,
        flag: Option<T>,
        fallback: Fallback<T>,
    ) -> Result<T, Error> {
        let key = format!("{PREFIX}{name}");
        let value = match (flag, self.values.get(&key)) {
            (Some(value), _) => value,
            (None, Some(stored)) => return serde_json::from_slice(stored).map_err(|error| Error::Stored(error.into())),
            (None, None) if self.has_state => fallback.earlier,
            (None, None) => fallback.new,
        };
        let bytes = serde_json::to_vec(&value).map_err(|error| Error::Stored(error.into()))?;
        if self.values.get(&key).is_some_and(|stored| *stored != bytes) {
            tracing::warn!("--{name} differs from the stored setting, and replaces it");
        }
        self.values.insert(key, bytes);
        Ok(value)
    }

    /// The stored value.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Error> {
        let stored = self.values.get(&format!("{PREFIX}{name}"));
        stored.map(|bytes| serde_json::from_slice(bytes).map_err(|error| Error::Stored(error.into()))).transpose()
    }

    pub fn set(&mut self, name: &str, value: &impl Serialize) -> Result<(), Error> {
        let bytes = serde_json::to_vec(value).map_err(|error| Error::Stored(error.into()))?;
        self.values.insert(format!("{PREFIX}{name}"), bytes);
        Ok(())
    }

    /// Resolves `--role`.
    pub fn role(&mut self, flag: Option<&str>, fallback: Fallback<&str>) -> Result<Role, Error> {
        let fallback = Fallback { new: fallback.new.to_owned(), earlier: fallback.earlier.to_owned() };
        let name = self.resolve("role", flag.map(str::to_owned), fallback)?;
        Role::new(name).map_err(|error| Error::Framework(proffer_framework::Error::Role(error)))
    }

    /// The objects to store before the core's first write. Otherwise new state could pass for that of an earlier release.
    #[must_use]
    pub fn into_objects(self) -> BTreeMap<String, Vec<u8>> {
        self.values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin_term(state: &mut BTreeMap<String, Vec<u8>>, flag: Option<&str>) -> Result<String, Error> {
        let mut settings = StoredSettings::among(state);
        let role = settings.role(flag, Fallback { new: "jobs", earlier: "*" })?;
        state.extend(settings.into_objects());
        Ok(role.to_string())
    }

    #[test]
    fn only_a_valid_flag_changes_a_stored_role() {
        let mut state = BTreeMap::new();
        for (flag, role) in [(None, "jobs"), (None, "jobs"), (Some("hpc"), "hpc"), (None, "hpc")] {
            assert_eq!(begin_term(&mut state, flag).unwrap(), role);
            assert!(begin_term(&mut state, Some("a b")).unwrap_err().is_usage());
        }
    }

    #[test]
    fn the_state_of_an_earlier_release_keeps_its_default() {
        let mut state = BTreeMap::from([("framework".to_owned(), b"F1".to_vec())]);
        assert_eq!(begin_term(&mut state, None).unwrap(), "*");
    }
}
