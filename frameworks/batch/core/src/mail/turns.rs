//! A queue of mail in which owners take turns, so that one array does not delay the mail of others.

use std::collections::BTreeSet;

/// Names a mail. The mail of one owner sorts together, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MailKey {
    pub(super) owner: String,
    pub(super) number: u64,
}

impl MailKey {
    /// The key that sorts right after all mail of this owner.
    pub(super) fn end_of(owner: &str) -> Self {
        Self { owner: owner.to_owned(), number: u64::MAX }
    }
}

#[derive(Debug, Default)]
pub(super) struct Turns {
    keys: BTreeSet<MailKey>,
    /// The next turn goes to the first mail from this key on.
    position: MailKey,
}

impl Turns {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub(super) fn insert(&mut self, key: MailKey) {
        self.keys.insert(key);
    }

    pub(super) fn remove(&mut self, key: &MailKey) {
        self.keys.remove(key);
    }

    /// Takes the oldest mail of the owner whose turn it is.
    pub(super) fn pop(&mut self) -> Option<MailKey> {
        let key = self.keys.range(&self.position..).next().or(self.keys.first())?.clone();
        self.keys.remove(&key);
        self.position = MailKey::end_of(&key.owner);
        Some(key)
    }
}
