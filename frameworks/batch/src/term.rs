//! What the batch framework adds to a term of leadership.

use crate::{agents::Agents, api::Failure, driver::Message};
use batch_core::{Answer, Command, DeriveKey, View};
use proffer_framework::operator::Operator;
use proto_types::Role;
use std::ops::Deref;

/// A term.
pub(crate) struct Term {
    /// The view, and the ways to the driver and the master.
    pub(crate) common: framework_durable::Term<View, Message>,
    /// Asks the master about the cluster.
    pub(crate) operator: Operator,
    /// The role of all jobs.
    pub(crate) role: Role,
    /// The cluster's agents.
    pub(crate) agents: Agents,
    /// Makes the keys that clients get for steps.
    pub(crate) derive_key: DeriveKey,
}

impl Deref for Term {
    type Target = framework_durable::Term<View, Message>;

    fn deref(&self) -> &Self::Target {
        &self.common
    }
}

impl Term {
    /// Puts a command to the core and waits until what came of it is stored.
    ///
    /// # Errors
    /// Why it was not done; or that nobody knows yet.
    pub(crate) async fn ask(&self, command: Command) -> Result<Answer, Failure> {
        Ok(self.request(|answer| Message { command, answer }).await??)
    }
}
