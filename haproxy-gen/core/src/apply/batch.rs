//! Packs commands into batches that go to HAProxy in one line.

use super::{
    Command,
    response::{MARK, marked},
};
use std::fmt;

/// The longest line that is sent. HAProxy reads a line into one buffer of 16 KiB and refuses a longer one.
pub const LONGEST: usize = 8 * 1024;

/// One line to HAProxy, and its answer: one connection, one turn. The commands are done in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    pub commands: Vec<Command>,
}

impl Batch {
    /// Puts commands together, as few lines as they fit into. What belongs together stays together.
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
