//! The Unix ids and the umask that a task inherits from the login session of the user who submitted it.

/// The login session from which a task was submitted. `Login` in `proto/v1/types.proto` describes how these values
/// affect the task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Login {
    /// The submitter's Unix id.
    pub uid: u32,
    /// The group that the submitter has chosen instead of the primary group of the Unix account, if any.
    pub gid: Option<u32>,
    /// The submitter's umask.
    pub umask: u32,
}

impl Login {
    /// The highest [`Self::umask`].
    pub const UMASK_MAX: u32 = 0o777;

    /// The login with these values.
    #[must_use]
    pub const fn new(uid: u32, gid: Option<u32>, umask: u32) -> Self {
        Self { uid, gid, umask }
    }
}
