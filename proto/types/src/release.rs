//! Which versions of Proffer work together: those of one release, and of two consecutive ones.

use std::fmt;

/// The version of this program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The last version that may have stored state without naming itself.
const LAST_UNNAMED: &str = "0.2";

/// All versions with the same first two numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    /// The release of a version such as `0.2.1`. None if the text is not a version.
    #[must_use]
    pub fn of(version: &str) -> Option<Self> {
        let mut numbers = version.split('.').map(str::parse);
        Some(Self { major: numbers.next()?.ok()?, minor: numbers.next()?.ok()? })
    }

    /// Whether another release lies between the two. The numbers don't show which release precedes `N.0`, so all
    /// releases of the previous major version count as its neighbours.
    fn is_far_from(self, other: Self) -> bool {
        let (older, newer) = (self.min(other), self.max(other));
        match newer.major - older.major {
            0 => newer.minor - older.minor > 1,
            1 => newer.minor > 0,
            _ => true,
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.major, self.minor)
    }
}

/// Whether two versions are more than one release apart. False if one of the texts is not a version.
#[must_use]
pub fn are_far_apart(one: &str, other: &str) -> bool {
    Release::of(one).zip(Release::of(other)).is_some_and(|(one, other)| one.is_far_from(other))
}

/// The stored state is more than one release away from the program.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "it was written by version {writer}, which is more than one release away from this version, {reader}. Its content \
     is unchanged. Start version {writer} again, and then upgrade or roll back one release at a time"
)]
pub struct Jump {
    writer: String,
    reader: String,
}

/// Checks that this program may continue with state that the version `writer` stored last. Empty: the state names none.
///
/// # Errors
/// The versions are more than one release apart.
pub fn check_writer(writer: &str) -> Result<(), Jump> {
    check(writer, VERSION)
}

fn check(writer: &str, reader: &str) -> Result<(), Jump> {
    let writer = if writer.is_empty() { LAST_UNNAMED } else { writer };
    if are_far_apart(writer, reader) {
        return Err(Jump { writer: writer.to_owned(), reader: reader.to_owned() });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbours_work_together() {
        let near = [("0.2.0", "0.2.9"), ("0.1.0", "0.2.5"), ("0.9.3", "0.10.0"), ("0.7.0", "1.0.2"), ("0.2.0", "test")];
        let far = [("0.1.9", "0.3.0"), ("0.2.0", "0.10.0"), ("0.7.0", "1.1.0"), ("0.2.0", "2.0.0-rc.1")];
        for (pairs, expected) in [(&near[..], false), (&far[..], true)] {
            for (one, other) in pairs {
                assert_eq!([are_far_apart(one, other), are_far_apart(other, one)], [expected; 2], "{one} and {other}");
            }
        }
    }

    #[test]
    fn a_jump_names_both_versions_and_the_way_out() {
        let message = check("0.2.1", "0.4.0").unwrap_err().to_string();
        assert!(message.contains("this version, 0.4.0") && message.contains("Start version 0.2.1 again"), "{message}");
    }

    #[test]
    fn state_without_a_version_opens_until_release_0_3() {
        assert_eq!(["0.2.0", "0.3.0", "0.4.0"].map(|reader| check("", reader).is_ok()), [true, true, false]);
    }
}
