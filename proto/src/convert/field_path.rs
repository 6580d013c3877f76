//! The path of a field in a message, for errors. It stays on the stack, and becomes text only if the field is invalid.

use proto_types::weight::shortened;
use std::fmt;

/// Bytes of a field's path and of a message, about. An error has to fit into gRPC's headers, and one for each task into
/// the reply to an Accept.
const TEXT_BYTES_MAX: usize = 1024;

/// A message of the wire that cannot be taken over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct Invalid {
    /// The path of the field that is wrong, such as `accepts[0].operations[1].launch.tasks[2].resources[0].name`.
    pub field: String,
    /// What is wrong and what would be right.
    pub message: String,
}

#[derive(Clone, Copy)]
pub(crate) struct FieldPath<'a> {
    parent: Option<&'a FieldPath<'a>>,
    step: Step<'a>,
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Root,
    /// The value comes from a store, so newer limits don't apply.
    Stored,
    Field(&'static str),
    Index(usize),
    Key(&'a str),
}

impl FieldPath<'static> {
    pub(crate) const fn root() -> Self {
        Self { parent: None, step: Step::Root }
    }
}

impl FieldPath<'_> {
    /// The field of this name in here.
    pub(crate) const fn field(&self, name: &'static str) -> FieldPath<'_> {
        FieldPath { parent: Some(self), step: Step::Field(name) }
    }

    /// The element with this index in this list.
    pub(crate) const fn index(&self, index: usize) -> FieldPath<'_> {
        FieldPath { parent: Some(self), step: Step::Index(index) }
    }

    /// The value under this key in this map.
    pub(crate) const fn key<'b>(&'b self, key: &'b str) -> FieldPath<'b> {
        FieldPath { parent: Some(self), step: Step::Key(key) }
    }

    /// The same place, in what was stored.
    pub(crate) const fn stored(&self) -> FieldPath<'_> {
        FieldPath { parent: Some(self), step: Step::Stored }
    }

    /// Whether this place is in what was stored.
    pub(crate) fn is_stored(&self) -> bool {
        matches!(self.step, Step::Stored) || self.parent.is_some_and(FieldPath::is_stored)
    }

    /// What is here is wrong.
    pub(crate) fn invalid(&self, message: impl fmt::Display) -> Invalid {
        Invalid {
            field: shortened(self.to_string(), TEXT_BYTES_MAX),
            message: shortened(message.to_string(), TEXT_BYTES_MAX),
        }
    }

    /// Whether nothing stands before this place.
    fn is_root(&self) -> bool {
        match self.step {
            Step::Root => true,
            Step::Stored => self.parent.is_none_or(FieldPath::is_root),
            Step::Field(_) | Step::Index(_) | Step::Key(_) => false,
        }
    }

    /// What must be here is not.
    pub(crate) fn missing(&self) -> Invalid {
        self.invalid("is required")
    }
}

impl fmt::Display for FieldPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parent = self.parent.filter(|parent| !parent.is_root());
        if let Some(parent) = parent {
            parent.fmt(f)?;
        }
        match self.step {
            Step::Root | Step::Stored => Ok(()),
            Step::Field(name) if parent.is_some() => write!(f, ".{name}"),
            Step::Field(name) => f.write_str(name),
            Step::Index(index) => write!(f, "[{index}]"),
            Step::Key(key) => write!(f, "[{key:?}]"),
        }
    }
}

/// Reads each element of a list.
pub(crate) fn list<W, D>(
    wire: Vec<W>,
    at: &FieldPath<'_>,
    mut read: impl FnMut(W, &FieldPath<'_>) -> Result<D, Invalid>,
) -> Result<Vec<D>, Invalid> {
    wire.into_iter().enumerate().map(|(index, item)| read(item, &at.index(index))).collect()
}

/// Reads what may be there.
pub(crate) fn optional<W, D>(
    wire: Option<W>,
    at: &FieldPath<'_>,
    read: impl FnOnce(W, &FieldPath<'_>) -> Result<D, Invalid>,
) -> Result<Option<D>, Invalid> {
    wire.map(|wire| read(wire, at)).transpose()
}

/// What must be there.
pub(crate) fn required<T>(value: Option<T>, at: &FieldPath<'_>) -> Result<T, Invalid> {
    value.ok_or_else(|| at.missing())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_read_like_the_message() {
        let root = FieldPath::root();
        let tasks = root.field("tasks");
        let labels = root.field("labels");
        let task = tasks.index(2);
        assert_eq!(task.field("name").to_string(), "tasks[2].name");
        assert_eq!(labels.key("a.b").to_string(), r#"labels["a.b"]"#);
        assert_eq!(root.invalid("is wrong").to_string(), ": is wrong");
        assert_eq!(root.stored().field("tasks").index(1).to_string(), "tasks[1]");
        assert!(root.stored().field("tasks").is_stored() && !tasks.is_stored());
    }
}
