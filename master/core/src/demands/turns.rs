//! Gives schedulers without demands their turn.
//!
//! A fair share can cover all the room that ever becomes free, such as on the few agents that two frameworks want.
//! These schedulers only get room that is not kept, so some has to go through the ranking between earmarks.

use proto_types::FrameworkId;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct Turns {
    /// The frameworks that have used kept room for their fair share in this round.
    pub(super) taken: BTreeSet<FrameworkId>,
    /// How many launches in other room the round has had.
    ranked_launches: usize,
}

impl Turns {
    /// Each framework that had its turn can win a launch by its name, among equal shares. So a round needs one more.
    pub(super) fn note_ranked_launch(&mut self) {
        self.ranked_launches += 1;
        if self.ranked_launches > self.taken.len() {
            *self = Self::default();
        }
    }
}
