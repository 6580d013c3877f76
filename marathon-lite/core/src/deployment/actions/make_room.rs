//! Kills some old instances first if they hold the resources that the new ones need.

use crate::deployment::{Decision, Kill};
use proto_types::TaskId;

/// Whether old instances may end before new ones are there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Room {
    /// They stay: there is no need, or room was made before and is not used yet.
    Enough,
    /// They may, if no agent has room for a new instance beside them. So many new ones are in service.
    MayBeMade(u32),
    /// They do. So many new ones were in service then.
    Made(u32),
}

impl Decision {
    /// The same, but these old instances end first, because no agent has room for a new one beside them.
    #[must_use]
    pub fn making_room(mut self, old: Vec<TaskId>) -> Self {
        if let (Room::MayBeMade(in_service), Kill::These(kill), false) = (self.room, &mut self.kill, old.is_empty()) {
            kill.extend(old);
            self.room = Room::Made(in_service);
        }
        self
    }
}
