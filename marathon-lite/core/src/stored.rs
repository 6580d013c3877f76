//! Stored JSON, field by field. What is stored was written by this program, so a field that is missing or wrong is an
//! error and never a default: a leader that misreads what runs would kill it.

use crate::{
    app::{PathId, Timestamp},
    json::Refusal,
};
use serde_json::{Map, Value};

/// What is wrong with a stored object, and where.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Malformed {
    #[error(transparent)]
    Json(serde_json::Error),
    #[error("{0}")]
    Definition(Refusal),
    #[error("it has format {found}, this release reads up to {known}")]
    Format { found: u64, known: u64 },
    #[error("{0}")]
    Invalid(&'static str),
    #[error(": cannot be {0}")]
    Value(Value),
    #[error("/{0}: not defined")]
    Missing(String),
    #[error("/{0}{1}")]
    Field(String, Box<Self>),
}

pub(crate) type Read<T> = Result<T, Malformed>;

/// JSON as it is stored.
pub(crate) fn bytes(value: &Value) -> Vec<u8> {
    // Faster than `Display`. Writing a `Value` to memory cannot fail.
    serde_json::to_vec(value).unwrap_or_default()
}

/// The JSON of a stored object.
pub(crate) fn parse(bytes: &[u8]) -> Read<Value> {
    serde_json::from_slice(bytes).map_err(Malformed::Json)
}

/// The fields of a stored object.
#[derive(Clone, Copy)]
pub(crate) struct Stored<'a>(&'a Map<String, Value>);

impl<'a> Stored<'a> {
    pub(crate) fn of(value: &'a Value) -> Read<Self> {
        value.as_object().map(Self).ok_or(Malformed::Invalid("must be an object"))
    }

    /// The value, if there is one.
    pub(crate) fn get(self, key: &str) -> Option<&'a Value> {
        self.0.get(key).filter(|value| !value.is_null())
    }

    /// What `read` makes of the value, which must be there.
    pub(crate) fn need<T>(self, key: &str, read: impl FnOnce(&'a Value) -> Option<T>) -> Read<T> {
        let value = self.get(key).ok_or_else(|| Malformed::Missing(key.to_owned()))?;
        or_malformed(value, read).map_err(|wrong| wrong.under(key))
    }

    /// What `read` makes of the value, if it is there.
    pub(crate) fn may<T>(self, key: &str, read: impl FnOnce(&'a Value) -> Option<T>) -> Read<Option<T>> {
        if self.get(key).is_some() { self.need(key, read).map(Some) } else { Ok(None) }
    }

    /// What `read` makes of each element of the list.
    pub(crate) fn each<T>(self, key: &str, mut read: impl FnMut(&'a Value) -> Read<T>) -> Read<Vec<T>> {
        self.need(key, Value::as_array)?.iter().map(|value| read(value).map_err(|wrong| wrong.under(key))).collect()
    }

    /// The same of a list that is not written if it is empty.
    pub(crate) fn each_if_any<T>(self, key: &str, read: impl FnMut(&'a Value) -> Read<T>) -> Read<Vec<T>> {
        if self.get(key).is_some() { self.each(key, read) } else { Ok(Vec::new()) }
    }
}

impl Malformed {
    /// The same, seen from outside of `key`.
    fn under(self, key: &str) -> Self {
        Self::Field(key.to_owned(), Box::new(self))
    }
}

/// What `read` makes of a value, which must be right.
pub(crate) fn or_malformed<'a, T>(value: &'a Value, read: impl FnOnce(&'a Value) -> Option<T>) -> Read<T> {
    read(value).ok_or_else(|| Malformed::Value(value.clone()))
}

pub(crate) fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

pub(crate) fn number<T: TryFrom<u64>>(value: &Value) -> Option<T> {
    T::try_from(value.as_u64()?).ok()
}

pub(crate) fn path(value: &Value) -> Option<PathId> {
    PathId::parse(value.as_str()?).ok()
}

/// Moments are stored as milliseconds.
pub(crate) fn moment(value: &Value) -> Option<Timestamp> {
    value.as_u64().map(Timestamp::from_millis)
}
