//! Keeps each mail in the store until it is delivered or given up, and decides which one is sent next.
//!
//! One mail is sent at a time, and only after the removal of the one before is stored. So the end of a leader repeats
//! at most one mail.

use super::{
    MailMessage,
    turns::{MailKey, Turns},
};
use crate::{
    Batch, Body,
    store::{self, Key},
};
use proto_types::{retry::Backoff, time::Monotonic};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Mail may take this fraction of the store's budget. That room comes on top of the budget, so no job lacks it.
const BUDGET_DIVISOR: u64 = 8;

/// The limit with a large budget. A usual mail takes less than 1 KiB.
const BYTES_MAX: u64 = 32 << 20;

/// One owner may take this fraction of the room for mail.
const OWNER_DIVISOR: u64 = 3;

/// The pauses between the rounds in which deferred mail is sent again.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_mins(5));

/// Older mail is given up. This also keeps the mail in an old backup from being sent after a restore.
const AGE_MAX_MS: u64 = 24 * 3_600_000;

/// What came of an attempt to send a mail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MailResult {
    Delivered,
    /// Another attempt may succeed.
    Deferred,
    /// Another attempt would fail too.
    Failed,
}

/// Why the core gives up a mail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MailLoss {
    #[error("neither --mail-server nor --mail-program is set")]
    NotConfigured,
    #[error("too much mail waits")]
    NoRoom,
    #[error("it is more than a day old")]
    TooOld,
}

#[derive(Debug)]
struct StoredMail {
    message: Arc<MailMessage>,
    bytes: u64,
    is_retry: bool,
}

/// The stored mail. Each is either being sent, or in one of the three queues.
#[derive(Debug, Default)]
pub(crate) struct Spool {
    stored: BTreeMap<MailKey, StoredMail>,
    bytes: u64,
    bytes_by_owner: BTreeMap<String, u64>,
    sending: Option<MailKey>,
    /// The mail that this leader has not tried yet. It goes first, so that one recipient does not delay the others.
    untried: Turns,
    /// The deferred mail of the current round, and that of the next.
    this_round: Turns,
    next_round: Turns,
    next_round_at: Option<Monotonic>,
    /// The rounds since no mail was left.
    rounds: u32,
}

impl Spool {
    /// Adds a mail whose stored object has this size.
    pub(crate) fn insert(&mut self, message: MailMessage, bytes: usize) {
        let key = message.key();
        let bytes = bytes as u64;
        self.bytes += bytes;
        *self.bytes_by_owner.entry(key.owner.clone()).or_default() += bytes;
        self.untried.insert(key.clone());
        self.stored.insert(key, StoredMail { message: Arc::new(message), bytes, is_retry: false });
    }

    fn remove(&mut self, key: &MailKey) -> Option<Arc<MailMessage>> {
        let mail = self.stored.remove(key)?;
        self.bytes -= mail.bytes;
        match self.bytes_of(&key.owner) - mail.bytes {
            0 => self.bytes_by_owner.remove(&key.owner),
            left => self.bytes_by_owner.insert(key.owner.clone(), left),
        };
        for queue in [&mut self.untried, &mut self.this_round, &mut self.next_round] {
            queue.remove(key);
        }
        if self.stored.is_empty() {
            self.next_round_at = None;
            self.rounds = 0;
        }
        Some(mail.message)
    }

    fn bytes_of(&self, owner: &str) -> u64 {
        self.bytes_by_owner.get(owner).copied().unwrap_or(0)
    }

    /// Decides whether a new mail of this owner fits into the store.
    fn room_for(&self, owner: &str, bytes: u64, store_bytes: u64) -> Room {
        let limit = BYTES_MAX.min(store_bytes / BUDGET_DIVISOR);
        let own = self.bytes_of(owner) + bytes;
        if own > limit / OWNER_DIVISOR {
            return Room::Lacking;
        }
        if self.bytes + bytes <= limit {
            return Room::Free;
        }
        // The owner with the most mail loses the newest.
        let largest = self.bytes_by_owner.iter().filter(|(_, used)| **used > own).max_by_key(|(_, used)| **used);
        let newest = largest.and_then(|(largest, _)| self.stored.range(..MailKey::end_of(largest)).next_back());
        newest.map_or(Room::Lacking, |(key, _)| Room::TakenBy(key.clone()))
    }

    fn defer(&mut self, key: MailKey, now: Monotonic) {
        // The mail may have lost its room while it was being sent.
        let Some(mail) = self.stored.get_mut(&key) else { return };
        mail.is_retry = true;
        self.next_round.insert(key);
        self.next_round_at.get_or_insert(now + PAUSES.pause_after(self.rounds));
    }

    /// Takes the mail whose turn it is out of its queue.
    fn pop(&mut self, now: Monotonic) -> Option<MailKey> {
        if self.this_round.is_empty() && self.next_round_at.take_if(|at| *at <= now).is_some() {
            self.this_round = std::mem::take(&mut self.next_round);
            self.rounds = self.rounds.saturating_add(1);
        }
        self.untried.pop().or_else(|| self.this_round.pop())
    }
}

enum Room {
    Free,
    /// This mail of another owner has to go first.
    TakenBy(MailKey),
    Lacking,
}

impl MailMessage {
    fn key(&self) -> MailKey {
        MailKey { owner: self.owner.clone(), number: self.number }
    }
}

impl Batch {
    /// Stores a new mail in the commit of the change that causes it.
    pub(super) fn store_mail(&mut self, message: MailMessage) {
        if let Some(why) = self.reason_to_give_up(&message) {
            return self.outbox.push(Body::MailLost { subject: message.subject, why });
        }
        let object = store::json(&message);
        loop {
            match self.spool.room_for(&message.owner, object.len() as u64, self.config.store_bytes) {
                Room::Free => break,
                Room::TakenBy(key) => self.give_up_mail(&key, MailLoss::NoRoom),
                Room::Lacking => {
                    return self.outbox.push(Body::MailLost { subject: message.subject, why: MailLoss::NoRoom });
                }
            }
        }
        let number = message.number;
        self.spool.insert(message, object.len());
        self.last_mail_number = number;
        self.outbox.put(&Key::Mail(number), object);
        self.outbox.put(&Key::LastMail, number.to_string().into_bytes());
    }

    /// Sends the next mail that is due, unless one is on its way.
    pub(crate) fn send_next_mail(&mut self) {
        while self.spool.sending.is_none()
            && let Some(key) = self.spool.pop(self.now.monotonic)
            && let Some(mail) = self.spool.stored.get(&key)
        {
            if let Some(why) = self.reason_to_give_up(&mail.message) {
                self.give_up_mail(&key, why);
            } else {
                self.outbox.push(Body::Mail { message: Arc::clone(&mail.message), is_retry: mail.is_retry });
                self.spool.sending = Some(key);
            }
        }
    }

    pub(crate) fn on_mailed(&mut self, result: MailResult) {
        let Some(key) = self.spool.sending.take() else { return };
        match result {
            MailResult::Deferred => self.spool.defer(key, self.now.monotonic),
            MailResult::Delivered | MailResult::Failed => drop(self.remove_mail(&key)),
        }
    }

    fn reason_to_give_up(&self, message: &MailMessage) -> Option<MailLoss> {
        if !self.config.sends_mail {
            return Some(MailLoss::NotConfigured);
        }
        let age_ms = self.now.wall.0.saturating_sub(message.written_ms);
        (age_ms > AGE_MAX_MS).then_some(MailLoss::TooOld)
    }

    fn give_up_mail(&mut self, key: &MailKey, why: MailLoss) {
        if let Some(message) = self.remove_mail(key) {
            self.outbox.push(Body::MailLost { subject: message.subject.clone(), why });
        }
    }

    fn remove_mail(&mut self, key: &MailKey) -> Option<Arc<MailMessage>> {
        let message = self.spool.remove(key)?;
        self.outbox.remove(&Key::Mail(key.number));
        Some(message)
    }
}
