//! Decides which versions of Proffer work together.
//!
//! The servers of a running cluster may be one release apart, such as 0.3 and 0.4. There is no such limit for stored
//! state, so a server reads what any earlier release has written.

use std::fmt;

/// The version of this program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A release, such as 0.2. It covers all versions that have the same first two numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    /// The release of a version such as `0.2.1`, or `None` if the text is not a version.
    #[must_use]
    pub fn of(version: &str) -> Option<Self> {
        let mut numbers = version.split('.').map(str::parse);
        Some(Self { major: numbers.next()?.ok()?, minor: numbers.next()?.ok()? })
    }

    /// Whether another release lies between `self` and `other`, as 0.3 lies between 0.2 and 0.4.
    ///
    /// The numbers do not show which release was the last one before 1.0. So 1.0 is treated as the direct successor of
    /// every 0.x. The same rule applies to later major versions.
    fn is_far_from(self, other: Self) -> bool {
        let older = self.min(other);
        let newer = self.max(other);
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
pub fn are_far_apart(version: &str, other: &str) -> bool {
    Release::of(version).zip(Release::of(other)).is_some_and(|(version, other)| version.is_far_from(other))
}

/// The error for stored state that this program cannot read because a newer release wrote it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "it was written by the newer version {writer}, and this version, {VERSION}, cannot read it. Its content is \
     unchanged. Start version {writer} again, or restore a backup from before the upgrade"
)]
pub struct Newer {
    writer: String,
}

impl Newer {
    /// Returns the error if `writer` belongs to a newer release than this program. `writer` is the version that has
    /// written some stored state.
    ///
    /// Call this only to explain a read that has already failed. Do not use it to decide whether to read, because state
    /// from a newer release is often readable. The format number in the state's header decides that.
    #[must_use]
    pub fn of(writer: &str) -> Option<Self> {
        (Release::of(writer)? > Release::of(VERSION)?).then(|| Self { writer: writer.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbours_work_together() {
        let near = [("0.2.0", "0.2.9"), ("0.1.0", "0.2.5"), ("0.9.3", "0.10.0"), ("0.7.0", "1.0.2"), ("0.2.0", "test")];
        let far = [("0.1.9", "0.3.0"), ("0.2.0", "0.10.0"), ("0.7.0", "1.1.0"), ("0.2.0", "2.0.0-rc.1")];
        for (pairs, expected) in [(&near[..], false), (&far[..], true)] {
            for (version, other) in pairs {
                assert_eq!(
                    [are_far_apart(version, other), are_far_apart(other, version)],
                    [expected; 2],
                    "{version} and {other}"
                );
            }
        }
    }

    #[test]
    fn only_a_later_release_is_newer() {
        for writer in ["", "test", "0.1.0", "0.2.0", VERSION] {
            assert_eq!(Newer::of(writer), None, "{writer}");
        }
        let message = Newer::of("99.7.0").unwrap().to_string();
        assert!(message.contains(VERSION) && message.contains("Start version 99.7.0 again"), "{message}");
    }
}
