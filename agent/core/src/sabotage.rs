//! Rules that an agent breaks on purpose, to show that the tests detect the resulting bugs. In a release build without
//! the feature `sabotage`, [`Sabotage::breaks`] always returns false.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Switch {
    AcceptLowerEpoch,
    /// The agent forwards and acknowledges updates before it has journalled them.
    SendBeforeJournal,
    StartTwice,
    ForgetAcknowledgement,
    ForgetLaunch,
    SkipResourceCheck,
    DropTailOnReconnect,
    /// The agent never retries a status update.
    NeverRetry,
    /// After an executor has died, its replacement starts the tasks again instead of adopting them.
    RestartInsteadOfAdopt,
    /// The agent forgets a kill if the task's executor is not connected.
    ForgetKill,
    /// The agent treats an update that an executor has sent twice as two different updates.
    TakeUpdatesTwice,
}

impl Switch {
    pub const ALL: [Self; 11] = [
        Self::AcceptLowerEpoch,
        Self::SendBeforeJournal,
        Self::StartTwice,
        Self::ForgetAcknowledgement,
        Self::ForgetLaunch,
        Self::SkipResourceCheck,
        Self::DropTailOnReconnect,
        Self::NeverRetry,
        Self::RestartInsteadOfAdopt,
        Self::ForgetKill,
        Self::TakeUpdatesTwice,
    ];
}

impl std::str::FromStr for Switch {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = Self::ALL.into_iter().find(|switch| format!("{switch:?}") == text);
        named.ok_or_else(|| format!("there is no rule {text}; there are {:?}", Self::ALL))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sabotage {
    #[cfg(any(debug_assertions, feature = "sabotage"))]
    broken: std::collections::BTreeSet<Switch>,
}

impl Sabotage {
    #[cfg(any(debug_assertions, feature = "sabotage"))]
    #[must_use]
    pub fn new(switches: impl IntoIterator<Item = Switch>) -> Self {
        Self { broken: switches.into_iter().collect() }
    }

    #[cfg(any(debug_assertions, feature = "sabotage"))]
    #[must_use]
    pub fn breaks(&self, switch: Switch) -> bool {
        self.broken.contains(&switch)
    }

    /// Always returns false, because this build cannot break rules.
    #[cfg(not(any(debug_assertions, feature = "sabotage")))]
    #[must_use]
    #[inline]
    pub const fn breaks(&self, _: Switch) -> bool {
        false
    }
}
