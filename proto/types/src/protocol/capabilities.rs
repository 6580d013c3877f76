//! Capabilities are the optional parts of the protocol that a process understands. A process checks the capabilities of
//! its peer, and never compares version numbers.

/// An optional part of the protocol. Release 0.3 did not have capabilities yet, so its processes send an empty list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Capability {
    /// The process understands [`crate::control::TaskControl`] as a protocol message. Other processes only understand
    /// its older text form.
    TaskControl,
    /// A master holds back resources for the waiting tasks that schedulers describe in [`crate::demand::Demand`]s.
    Demands,
    /// An agent can export and import volumes.
    VolumeTransfers,
    /// An agent or the built-in executor understands a [`crate::unix_id::UnixId`] as a task's user.
    UnixIds,
    /// An agent runs as root, so it can run tasks as different users.
    SwitchesUsers,
    /// An agent can give each task owner a separate `/tmp`.
    PrivateTmp,
    /// An agent answers whether its machine knows a Unix user.
    UserLookups,
    /// An agent shuts a custom executor down on request.
    ///
    /// The agent also handles a launch that has a new description for an existing executor. If that executor has no
    /// tasks, the agent replaces it.
    ExecutorShutdown,
    /// The built-in executor runs a task with the group and the umask of the user who submitted it. See
    /// [`crate::Login`].
    Logins,
    /// A master supports named frameworks, including standby schedulers and stored state. It also destroys volumes on
    /// request.
    NamedFrameworks,
}

impl Capability {
    /// Every capability.
    pub const ALL: &[Self] = &[
        Self::TaskControl,
        Self::Demands,
        Self::VolumeTransfers,
        Self::UnixIds,
        Self::SwitchesUsers,
        Self::PrivateTmp,
        Self::UserLookups,
        Self::ExecutorShutdown,
        Self::Logins,
        Self::NamedFrameworks,
    ];

    const fn bit(self) -> u32 {
        1 << self as u32
    }
}

/// A set of capabilities.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Capabilities(u32);

impl Capabilities {
    /// The capabilities of this release's masters.
    pub const MASTER: Self =
        Self(0).with(Capability::TaskControl).with(Capability::Demands).with(Capability::NamedFrameworks);
    /// The capabilities that every agent of this release has. An agent adds `SwitchesUsers` and `PrivateTmp` if it has
    /// the necessary privileges on its machine.
    pub const AGENT: Self = Self(0)
        .with(Capability::TaskControl)
        .with(Capability::VolumeTransfers)
        .with(Capability::UnixIds)
        .with(Capability::UserLookups)
        .with(Capability::ExecutorShutdown);
    /// The capabilities of this release's built-in executor.
    pub const EXECUTOR: Self = Self(0).with(Capability::TaskControl).with(Capability::UnixIds).with(Capability::Logins);

    /// Returns the set with this capability added.
    #[must_use]
    pub const fn with(self, capability: Capability) -> Self {
        Self(self.0 | capability.bit())
    }

    /// Whether the set contains this capability.
    #[must_use]
    pub const fn contains(self, capability: Capability) -> bool {
        self.0 & capability.bit() != 0
    }

    /// The capabilities in the set.
    pub fn iter(self) -> impl Iterator<Item = Capability> {
        Capability::ALL.iter().copied().filter(move |capability| self.contains(*capability))
    }
}

impl FromIterator<Capability> for Capabilities {
    fn from_iter<I: IntoIterator<Item = Capability>>(capabilities: I) -> Self {
        capabilities.into_iter().fold(Self::default(), Self::with)
    }
}
