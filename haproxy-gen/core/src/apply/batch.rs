//! Packs commands into batches that go to HAProxy in one line.

use super::{
    Command, ServerKey,
    response::{MARK, marked},
};
use std::fmt;

/// The longest line that is sent. HAProxy reads a line into one buffer of 16 KiB and refuses a longer one.
pub const LONGEST: usize = 8 * 1024;

/// Commands that go to HAProxy in one line, over one connection. HAProxy runs them in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    pub commands: Vec<Command>,
}

impl Batch {
    /// Packs the groups of commands into few batches, in order. A group is never split.
    pub(super) fn pack(groups: Vec<Vec<Command>>) -> Vec<Self> {
        let mut batches: Vec<Self> = Vec::new();
        let mut length = LONGEST;
        for group in groups {
            let size: usize = group.iter().map(|command| command.to_string().len() + MARK.len() + 2).sum();
            match batches.last_mut() {
                Some(last) if length + size <= LONGEST => {
                    last.commands.extend(group);
                    length += size;
                }
                _ => {
                    batches.push(Self { commands: group });
                    length = size;
                }
            }
        }
        batches
    }

    /// Takes the deletions of servers out of these batches, and returns their servers.
    pub fn take_deletions(batches: &mut Vec<Self>) -> Vec<ServerKey> {
        let mut servers = Vec::new();
        for batch in batches.iter_mut() {
            for command in std::mem::take(&mut batch.commands) {
                match command {
                    Command::DeleteServer(server) => servers.push(server),
                    other => batch.commands.push(other),
                }
            }
        }
        batches.retain(|batch| !batch.commands.is_empty());
        servers
    }

    /// The batches that delete these servers.
    #[must_use]
    pub fn deletions(servers: Vec<ServerKey>) -> Vec<Self> {
        Self::pack(servers.into_iter().map(|server| vec![Command::DeleteServer(server)]).collect())
    }

    /// The line that is sent. [`super::answers`] reads the answer.
    #[must_use]
    pub fn line(&self) -> String {
        marked(self.commands.iter().map(ToString::to_string))
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, command) in self.commands.iter().enumerate() {
            if number > 0 {
                f.write_str(";")?;
            }
            command.fmt(f)?;
        }
        Ok(())
    }
}
