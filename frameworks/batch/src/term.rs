//! What the batch framework adds to a term of leadership.

use crate::{
    accounting::Accounting,
    agents::{Agent, Agents},
    api::Failure,
    driver::Message,
};
use access::Identity;
use batch_core::{Answer, Command, DeriveKey, View};
use framework_durable::explain::DemandExplainer;
use proffer_framework::operator::Operator;
use proto_types::{Role, scheduling::Subject};
use std::{ops::Deref, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep_until, timeout, timeout_at},
};

/// For this long after the start of a term, submissions wait for the check for a restore.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);

/// The same while no master answers.
const SUBSCRIPTION_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest wait for a master that is connected, but slow.
const MASTER_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Term {
    /// The view, and the ways to the driver and the master.
    pub(crate) common: framework_durable::Term<View, Message>,
    /// Asks the master about the cluster.
    pub(crate) operator: Operator,
    /// The role of all jobs.
    pub(crate) role: Role,
    pub(crate) agents: Agents,
    /// The latest version of the policy whose limits for users were sent to the master.
    pub(crate) budgets_sent: watch::Sender<u64>,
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

    /// Returns when no master is connected, once the term has had time to find one.
    async fn master_is_away(&self) {
        sleep_until((self.begun() + SUBSCRIPTION_TIMEOUT).into()).await;
        drop(self.views().wait_for(|view| !view.subscribed).await);
    }

    /// The agents, from a list of at most this age, or from the last list if the master does not answer within `wait`.
    /// The term's first list gets more time. None if that does not arrive.
    pub(crate) async fn known_agents(&self, age: Duration, wait: Duration) -> Option<Arc<[Agent]>> {
        if self.agents.has_list() {
            return self.agents.list_or_last(age, wait).await;
        }
        tokio::select! {
            agents = self.agents.list_or_last(age, MASTER_TIMEOUT) => agents,
            () = self.master_is_away() => None,
        }
    }

    /// Like [`Self::ask`], for a change that binds other frameworks too. It also waits until the master has the reserved
    /// agents and the users' limits. A master that is away gets them when it is back.
    pub(crate) async fn ask_and_tell_master(&self, command: Command) -> Result<Answer, Failure> {
        let mut views = self.views();
        drop(timeout_at((self.begun() + SUBSCRIPTION_TIMEOUT).into(), views.wait_for(|view| view.subscribed)).await);
        let answer = self.ask(command).await?;
        let version = self.view().policy_version;
        let confirmed = async {
            // The SDK only sends a question after the master has answered the new periods.
            drop(self.framework().explain(Subject::Framework).await);
            drop(self.budgets_sent.subscribe().wait_for(|sent| *sent >= version).await);
        };
        let late = "the change is stored, but the master has not confirmed it, so it may only hold for jobs yet; \
                    see `proffer status`";
        tokio::select! {
            confirmed = timeout(MASTER_TIMEOUT, confirmed) => confirmed.map_err(|_| Failure::unavailable(late))?,
            () = self.master_is_away() => {}
        }
        Ok(answer)
    }

    /// Puts a command to the core and waits until what came of it is stored.
    ///
    /// # Errors
    /// Why it was not done; or that nobody knows yet.
    pub(crate) async fn ask(&self, command: Command) -> Result<Answer, Failure> {
        Ok(self.request(|answer| Message::Command { command, answer }).await??)
    }
}
