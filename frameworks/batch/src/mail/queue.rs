//! The mail that waits for the program. Owners take turns, so that one array does not delay the mail of others.

use batch_core::MailMessage;
use std::collections::{BTreeMap, VecDeque};
use tokio::time::Instant;

/// The most mail of one owner. More is dropped, because jobs must not wait for it.
const PER_OWNER_MAX: usize = 10_000;

/// The most mail of all owners.
const TOTAL_MAX: usize = 30_000;

pub(super) struct Mail {
    pub(super) message: MailMessage,
    /// All attempts have the same Message-ID, so that recipients can drop a duplicate.
    pub(super) id: u128,
    pub(super) first_failure: Option<Instant>,
}

impl From<MailMessage> for Mail {
    fn from(message: MailMessage) -> Self {
        Self { message, id: rand::random(), first_failure: None }
    }
}

#[derive(Default)]
pub(super) struct Queue {
    by_owner: BTreeMap<String, VecDeque<Mail>>,
    /// Each owner who has mail, the next first.
    turns: VecDeque<String>,
    total: usize,
}

impl Queue {
    /// Adds a mail. Returns false if this or another one was dropped.
    pub(super) fn push(&mut self, new: Mail) -> bool {
        let message = &new.message;
        let own = self.by_owner.get(&message.owner).map_or(0, VecDeque::len);
        if own >= PER_OWNER_MAX {
            return false;
        }
        let is_full = self.total >= TOTAL_MAX;
        if is_full {
            // The owner with the most mail loses the newest.
            let longest = self.by_owner.values_mut().max_by_key(|mail| mail.len());
            let Some(longest) = longest.filter(|mail| mail.len() > own + 1) else { return false };
            longest.pop_back();
        } else {
            self.total += 1;
        }
        if own == 0 {
            self.turns.push_back(message.owner.clone());
        }
        self.by_owner.entry(message.owner.clone()).or_default().push_back(new);
        !is_full
    }

    /// The oldest mail of the owner whose turn it is.
    pub(super) fn pop(&mut self) -> Option<Mail> {
        let owner = self.turns.pop_front()?;
        let mail = self.by_owner.get_mut(&owner)?;
        let message = mail.pop_front()?;
        self.total -= 1;
        if mail.is_empty() {
            self.by_owner.remove(&owner);
        } else {
            self.turns.push_back(owner);
        }
        Some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds so many mails, and returns for how many there was room.
    fn add(queue: &mut Queue, owner: &str, count: usize) -> usize {
        let mail = |number| MailMessage {
            owner: owner.to_owned(),
            recipients: Vec::new(),
            subject: format!("{owner}{number}"),
            body: String::new(),
            variables: Vec::new(),
        };
        (0..count).filter(|number| queue.push(mail(*number).into())).count()
    }

    fn subjects(queue: &mut Queue) -> Vec<String> {
        std::iter::from_fn(|| queue.pop()).map(|mail| mail.message.subject).collect()
    }

    #[test]
    fn owners_take_turns() {
        let mut queue = Queue::default();
        add(&mut queue, "ann", 4);
        add(&mut queue, "ben", 2);
        assert_eq!(subjects(&mut queue), ["ann0", "ben0", "ann1", "ben1", "ann2", "ann3"]);
    }

    #[test]
    fn only_owners_with_much_mail_lose_some() {
        let mut queue = Queue::default();
        for owner in ["ann", "ben", "cat"] {
            assert_eq!(add(&mut queue, owner, PER_OWNER_MAX + 1), PER_OWNER_MAX);
        }
        add(&mut queue, "dan", 1);
        let sent = subjects(&mut queue);
        assert_eq!((sent.len(), sent[3].as_str()), (TOTAL_MAX, "dan0"));
    }
}
