//! Ids and roles. Each kind of id has its own type, so that one cannot be passed for another.

use crate::short_text::ShortText;
use std::{borrow::Borrow, fmt, sync::Arc};

/// The maximum length of an id, in bytes. Ids become file names, which most file systems limit to 255 bytes.
pub const ID_BYTES_MAX: usize = 255;

/// Why a text is not a valid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidId {
    /// The text is empty.
    #[error("must not be empty")]
    Empty,
    /// The text has more than [`ID_BYTES_MAX`] bytes.
    #[error("has {0} bytes, at most {ID_BYTES_MAX} are allowed")]
    TooLong(usize),
    /// The text contains a character that is not safe in a file name or in terminal output.
    #[error("contains {0:?}; '/', '\\' and control characters are not allowed")]
    Character(char),
    /// The text is `.` or `..`, which name directories.
    #[error("must not be '.' or '..'")]
    Dots,
}

/// Checks the rules for all ids. They are the same as in Mesos's `src/common/validation.cpp`.
///
/// # Errors
/// The first rule that the text breaks.
pub fn validate_id(text: &str) -> Result<(), InvalidId> {
    if text.is_empty() {
        return Err(InvalidId::Empty);
    }
    if text.len() > ID_BYTES_MAX {
        return Err(InvalidId::TooLong(text.len()));
    }
    if text == "." || text == ".." {
        return Err(InvalidId::Dots);
    }
    match text.chars().find(|c| matches!(c, '/' | '\\') || c.is_control()) {
        Some(character) => Err(InvalidId::Character(character)),
        None => Ok(()),
    }
}

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        text_id! { $(#[$doc])* $name(Arc<str>) }
    };
    ($(#[$doc:meta])* $name:ident($text:ty)) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name($text);

        impl $name {
            /// Creates an id from its text.
            ///
            /// # Errors
            /// The text breaks a rule of [`validate_id`].
            pub fn new(text: impl AsRef<str>) -> Result<Self, InvalidId> {
                validate_id(text.as_ref())?;
                Ok(Self(text.as_ref().into()))
            }

            /// The id as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl std::str::FromStr for $name {
            type Err = InvalidId;

            fn from_str(text: &str) -> Result<Self, InvalidId> {
                Self::new(text)
            }
        }
    };
}

text_id! {
    /// The id of a cluster. It is chosen at random when the cluster is created, and the masters store it with their
    /// state.
    ClusterId
}
text_id! {
    /// The id of an agent. The master chooses the id when it admits the agent, and the agent stores the id in its work
    /// directory.
    AgentId(ShortText)
}
text_id! {
    /// The id of a framework. The master chooses it at the first subscription.
    FrameworkId(ShortText)
}
text_id! {
    /// The id of one run of a scheduler. The scheduler chooses a new id each time it starts.
    SchedulerId
}
text_id! {
    /// The id of a task. The framework chooses it, and must never reuse it.
    TaskId(ShortText)
}
text_id! {
    /// The id of an executor, unique within its framework on one agent.
    ExecutorId(ShortText)
}
text_id! {
    /// The id of a directory that a framework's tasks share on one agent.
    DirectoryId
}
text_id! {
    /// The id of a reservation that was made at run time, unique on its agent.
    ReservationId
}
text_id! {
    /// The id of a persistent volume, unique on its agent.
    VolumeId
}
text_id! {
    /// The id of an offer. The id becomes invalid when the master that made the offer stops being the leader.
    OfferId(ShortText)
}
text_id! {
    /// The id of one subscription of a scheduler to a master. Each call of the scheduler carries this id.
    SessionId(ShortText)
}
text_id! {
    /// The id that a client gives a call, so that a retry gets the same answer as the first attempt.
    RequestId
}
text_id! {
    /// The identity of a caller, such as `user:alice`. It has a [kind](crate::principal::Kind) and a name. Requests and
    /// stored records carry a principal to say who has caused them.
    Principal(ShortText)
}

impl ExecutorId {
    /// The executor built into Proffer, one per framework and agent.
    #[must_use]
    pub fn built_in() -> Self {
        Self("built-in".into())
    }

    /// Whether this names the executor built into Proffer.
    #[must_use]
    pub fn is_built_in(&self) -> bool {
        *self == Self::built_in()
    }
}

/// The number of a period in which one master is the leader. Each new leader gets a higher epoch.
///
/// An agent remembers the highest epoch that it has seen, and refuses any master with a lower epoch. A former leader
/// therefore cannot give orders to that agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u64);

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A role, which is a group of frameworks with a share of the cluster's resources.
///
/// A role is written as a path, so roles form a tree. For example, `research/physics` gets a part of the share of
/// `research`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Role(ShortText);

/// The maximum length of a role's name, in bytes. The length is limited because records and messages contain the whole
/// name.
pub const ROLE_BYTES_MAX: usize = 1024;

/// Why a text is not a valid role.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRole {
    /// The text has more than [`ROLE_BYTES_MAX`] bytes.
    #[error("the role's name has {0} bytes, at most {ROLE_BYTES_MAX} are allowed")]
    TooLong(usize),
    /// A part between slashes is empty, `.`, `..` or `*`, begins with `-`, or has a space, backslash or control
    /// character.
    #[error(
        "role {role:?}: part {part:?} is not allowed; a part must not be empty, '.', '..' or '*', contain spaces, or \
         begin with '-'"
    )]
    Part {
        /// The whole text.
        role: String,
        /// The part that is wrong.
        part: String,
    },
}

impl Role {
    /// The default role, `*`.
    #[must_use]
    pub fn any() -> Self {
        Self("*".into())
    }

    /// Creates a role from its text. The rules are the same as in Mesos's `src/common/roles.cpp`.
    ///
    /// # Errors
    /// The text is too long, or a part of the path is not allowed.
    pub fn new(text: impl AsRef<str>) -> Result<Self, InvalidRole> {
        let text = text.as_ref();
        if text.len() > ROLE_BYTES_MAX {
            return Err(InvalidRole::TooLong(text.len()));
        }
        Self::stored(text)
    }

    /// Creates a role from text that was read from storage. Unlike [`Self::new`], this accepts a text of any length,
    /// because earlier releases allowed longer roles.
    ///
    /// # Errors
    /// A part of the path is not allowed. The error names that part.
    pub fn stored(text: &str) -> Result<Self, InvalidRole> {
        if text == "*" {
            return Ok(Self::any());
        }
        for part in text.split('/') {
            let wrong = matches!(part, "" | "." | ".." | "*")
                || part.starts_with('-')
                || part.chars().any(|c| c.is_whitespace() || c.is_control() || c == '\\');
            if wrong {
                return Err(InvalidRole::Part { role: text.to_owned(), part: part.to_owned() });
            }
        }
        Ok(Self(text.into()))
    }

    /// The role as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this is `*`.
    #[must_use]
    pub fn is_any(&self) -> bool {
        &*self.0 == "*"
    }

    /// The role one level up, or `None` for a top-level role.
    #[must_use]
    pub fn parent(&self) -> Option<Self> {
        self.0.rsplit_once('/').map(|(parent, _)| Self(parent.into()))
    }

    /// Whether this role is `other`, or a subrole of `other` at any depth.
    #[must_use]
    pub fn is_within(&self, other: &Self) -> bool {
        self == other || self.0.strip_prefix(&*other.0).is_some_and(|rest| rest.starts_with('/'))
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Borrow<str> for Role {
    fn borrow(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_become_file_names() {
        assert_eq!(TaskId::new(""), Err(InvalidId::Empty));
        assert_eq!(TaskId::new(".."), Err(InvalidId::Dots));
        assert_eq!(TaskId::new("a/b"), Err(InvalidId::Character('/')));
        assert_eq!(TaskId::new("x".repeat(256)), Err(InvalidId::TooLong(256)));
        assert_eq!(TaskId::new("web.1").unwrap().as_str(), "web.1");
    }

    #[test]
    fn roles_are_paths() {
        let long = "r".repeat(ROLE_BYTES_MAX + 1);
        assert_eq!(Role::new(&long), Err(InvalidRole::TooLong(ROLE_BYTES_MAX + 1)));
        assert_eq!(Role::stored(&long).unwrap().as_str(), long, "an earlier version stored it");
        assert!(Role::new(&long[1..]).is_ok());
        let role = Role::new("a/b/c").unwrap();
        assert!(role.is_within(&Role::new("a/b").unwrap()));
        assert!(!Role::new("ab").unwrap().is_within(&Role::new("a").unwrap()));
        assert_eq!(role.parent().unwrap().as_str(), "a/b");
        for wrong in ["", "a//b", "-a", "a b", "a/*", "a/.."] {
            assert!(Role::new(wrong).is_err(), "{wrong:?}");
        }
    }
}
