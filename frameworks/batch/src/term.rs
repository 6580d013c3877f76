//! What the batch framework adds to a term of leadership.

use crate::{
    accounting::Accounting,
    agents::{Agent, Agents},
    api::Failure,
    budgets,
    driver::Message,
};
use access::Identity;
use batch_api::{JobId, policy::PolicyChange};
use batch_core::{Answer, Command, DeriveKey, EndedJobs, View};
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
    pub(crate) budgets_sent: watch::Sender<budgets::Sent>,
    pub(crate) round_times: Arc<crate::round_times::RoundTimes>,
    pub(crate) other_work: crate::other_work::OtherWorkReader,
    pub(crate) secrets: crate::secrets::SecretStore,
    /// None: it is turned off.
    pub(crate) accounting: Option<Arc<Accounting>>,
    pub(crate) archive: crate::archive::ArchiveReader,
    pub(crate) member: membership::Member,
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
        let before = self.view().policy_version;
        let answer = self.ask(command).await?;
        let version = self.view().policy_version;
        let confirmed = async {
            if version != before {
                budgets::confirmed(self.budgets_sent.subscribe(), version).await?;
            }
            Box::pin(self.periods_confirmed()).await
        };
        let confirmed = tokio::select! {
            confirmed = timeout(MASTER_TIMEOUT, confirmed) => confirmed,
            () = self.master_is_away() => return Ok(answer),
        };
        match confirmed.unwrap_or_else(|_| Err("no answer in time".to_owned())) {
            Err(why) if self.view().subscribed => Err(Failure::unavailable(format!(
                "the change is stored, but the master has not confirmed it ({why}), so it may only hold for jobs yet; \
                 see `proffer status`"
            ))),
            _ => Ok(answer),
        }
    }

    /// Waits until the master has answered the periods of reserved agents. The error says why it may lack them.
    async fn periods_confirmed(&self) -> Result<(), String> {
        // The SDK only sends a question after the master has answered the new periods.
        self.framework().explain(Subject::Framework).await.map_err(|error| error.to_string())?;
        // The view lags behind the core. After the answer to any later command, it shows a refusal.
        let nothing = PolicyChange { policy: (*self.view().policy).clone(), version: None, dry_run: true };
        drop(self.ask(Command::ApplyPolicy(Box::new(nothing))).await);
        match self.view().refused_periods {
            Some(_) => Err("the batch framework's user lacks the permission operate".to_owned()),
            None => Ok(()),
        }
    }

    /// Puts a command to the core and waits until what came of it is stored.
    ///
    /// # Errors
    /// Why it was not done; or that nobody knows yet.
    pub(crate) async fn ask(&self, command: Command) -> Result<Answer, Failure> {
        let command = Box::pin(self.with_ended_jobs(command)).await?;
        Ok(self.request(|answer| Message::Command { command, answer }).await??)
    }

    /// The view, with the jobs of these numbers also if they have moved to the archive.
    pub(crate) async fn view_with(&self, numbers: &[JobId]) -> Result<Arc<View>, Failure> {
        self.archive.with_jobs(self.view(), numbers).await
    }

    async fn with_ended_jobs(&self, command: Command) -> Result<Command, Failure> {
        let view = self.view();
        let jobs = self.archive.ended_for(Arc::clone(&view), &command).await?;
        if jobs.is_empty() {
            return Ok(command);
        }
        // The core only follows the users of the jobs that it has.
        let archived = jobs.iter().filter(|job| !view.jobs.contains_key(&job.id));
        let ids = archived.flat_map(|job| job.users()).map(str::to_owned).collect();
        let users = crate::users::states(&self.member, ids).await;
        let users =
            users.ok_or_else(|| Failure::not_ready("no master answers whether the job's owner still exists"))?;
        Ok(Command::With { ended: Box::new(EndedJobs { jobs, users }), command: Box::new(command) })
    }
}
