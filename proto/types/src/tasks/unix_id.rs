//! The Unix ids that the master assigns to the owners of tasks. Such an id needs no Unix account on the agents.

use std::fmt;

/// A special user name that means "run as the task's owner". The master replaces this name by the owner's Unix id
/// before the task reaches its agent.
pub const OWNER: &str = "proffer-owner";

/// Whether this text is valid as a task's Unix user. It must be a name or a number, without a `:group` suffix.
#[must_use]
pub fn is_user_name(user: &str) -> bool {
    !user.contains(|character: char| {
        matches!(character, '/' | ':') || character.is_whitespace() || character.is_control()
    })
}

/// The Unix id that the master has assigned to an owner of tasks. In a task's `user` field, the id is written as
/// `NAME=NUMBER`, which cannot be confused with the name of a Unix account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnixId {
    name: String,
    number: u32,
}

impl UnixId {
    /// The maximum length of a name, in bytes. Many programs truncate or refuse longer user names.
    const NAME_BYTES_MAX: usize = 32;

    /// Creates an id. It shortens a long name, and replaces each character that is not safe in `/etc/passwd` by a dash.
    #[must_use]
    pub fn new(name: &str, number: u32) -> Self {
        let plain = name.chars().map(|character| if is_plain(character) { character } else { '-' });
        Self { name: plain.take(Self::NAME_BYTES_MAX).collect(), number }
    }

    /// Parses a task's user of the form `NAME=NUMBER`. Returns `None` for any other user, such as the name of a Unix
    /// account.
    #[must_use]
    pub fn parse(user: &str) -> Option<Self> {
        let (name, number) = user.split_once('=')?;
        let number = number.parse().ok().filter(|number| (1..u32::MAX).contains(number))?;
        Some(Self::new(name, number)).filter(|id| !name.is_empty() && id.name == name)
    }

    /// The name under which the task finds its own user and group in `/etc/passwd` and `/etc/group`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The numeric user id. It is also the id of the user's only group.
    #[must_use]
    pub const fn number(&self) -> u32 {
        self.number
    }
}

const fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-')
}

impl fmt::Display for UnixId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_gives_an_id_that_reads_back() {
        for name in ["user-ann", "user-a:b\nroot=0", "user-é", &"x".repeat(100)] {
            let id = UnixId::new(name, 70_000);
            assert_eq!(UnixId::parse(&id.to_string()), Some(id));
        }
    }

    #[test]
    fn accounts_and_root_are_no_ids() {
        for user in ["nobody", "1000", "1000:1000", "ann=0", "=7", "a:b=7", "ann=7=8", "ann=4294967295", OWNER] {
            assert_eq!(UnixId::parse(user), None, "{user}");
        }
    }
}
