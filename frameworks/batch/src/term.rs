//! What the batch framework adds to a term of leadership.

use crate::{accounting::Accounting, agents::Agents, api::Failure, driver::Message};
use access::Identity;
use batch_core::{Answer, Command, DeriveKey, View};
use framework_durable::explain::DemandExplainer;
use proffer_framework::operator::Operator;
use proto_types::Role;
use std::{ops::Deref, sync::Arc, time::Duration};
use tokio::time::timeout_at;

/// For this long after the start of a term, submissions wait for the check for a restore.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);

/// The same while no master answers.
const SUBSCRIPTION_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct Term {
    /// The view, and the ways to the driver and the master.
    pub(crate) common: framework_durable::Term<View, Message>,
    /// Asks the master about the cluster.
    pub(crate) operator: Operator,
    /// The role of all jobs.
    pub(crate) role: Role,
    pub(crate) agents: Agents,
    pub(crate) round_times: Arc<crate::round_times::RoundTimes>,
    pub(crate) other_work: crate::other_work::OtherWorkReader,
    pub(crate) secrets: crate::secrets::SecretStore,
    /// None: it is turned off.
    pub(crate) accounting: Option<Arc<Accounting>>,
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
    /// None until the framework has an id.
    pub(crate) fn explainer(&self, user: &Identity) -> Option<DemandExplainer> {
        Some(DemandExplainer::new(self.operator.clone(), self.view().framework.clone()?, user))
    }

    /// Waits at the start of a term, until it is known whether job numbers were used after a backup.
    pub(crate) async fn await_restore_check(&self) {
        let mut views = self.views();
        let checked = views.wait_for(|view| !view.restore.is_checking() || view.restore.is_held());
        drop(timeout_at((self.begun() + SUBSCRIPTION_TIMEOUT).into(), checked).await);
        // Without a master, the check cannot end, and jobs are accepted all the same.
        let checked = views.wait_for(|view| !view.restore.is_checking() || view.restore.is_held() || !view.subscribed);
        drop(timeout_at((self.begun() + CHECK_TIMEOUT).into(), checked).await);
    }

    /// Puts a command to the core and waits until what came of it is stored.
    ///
    /// # Errors
    /// Why it was not done; or that nobody knows yet.
    pub(crate) async fn ask(&self, command: Command) -> Result<Answer, Failure> {
        Ok(self.request(|answer| Message::Command { command, answer }).await??)
    }
}
