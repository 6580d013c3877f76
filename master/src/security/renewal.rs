//! The leader's background work for security: it renews its certificate, revokes those of gone agents and updates its
//! local copy of the records.

use super::{AccessStore, Error, access_store::Records, bootstrap::ADMINISTRATOR_FILE, local_copy};
use access::{
    Kind,
    directory::{Change, Directory, Settings},
    token::Token,
};
use master_core::effect::AgentState;
use proffer_client::credentials::logins::{Addresses, Login};
use proto_types::Principal;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tonic::{Code, Status};

/// Between two rounds.
const INTERVAL: Duration = Duration::from_millis(500);

/// In every so-manieth round, all agents and machines are looked at.
const FULL_SCAN_ROUNDS: u32 = 120;

impl AccessStore {
    /// Makes the cluster ready for callers: it bootstraps it, or restores its records, and renews the master's certificate.
    ///
    /// # Errors
    /// The master needs a certificate authority and cannot create it.
    pub(crate) async fn begin(self: &Arc<Self>) -> Result<(), Error> {
        match self.prepare().await {
            // The term is over, and the next leader does it.
            Err(status) if status.code() != Code::Unavailable && self.directory().settings.is_none() => {
                Err(Error::Bootstrap(status.message().to_owned()))
            }
            _ => Ok(()),
        }
    }

    async fn prepare(self: &Arc<Self>) -> Result<(), Status> {
        if self.is_restored {
            let records =
                self.state.load().records.iter().map(|(key, sealed)| (key.clone(), Some(Arc::clone(sealed)))).collect();
            self.store(self.turn().await, &self.principal(), records, Vec::new()).await?;
        }
        let is_needed = self.policy.is_strict || self.member.operator_name().is_some();
        if is_needed
            && let Some(token) = self.bootstrap(&self.principal()).await?
            && !self.policy.is_on_control_machine()
        {
            self.print_next_steps(token);
        }
        self.member.update_security(self.security_state());
        self.keep_current().await
    }

    /// Logs the user in who started the master, and says how to go on.
    fn print_next_steps(&self, token: Token) {
        let master = &self.model.leader;
        let file = self.policy.directory.join(ADMINISTRATOR_FILE);
        let login = Login { token, addresses: Addresses { master: master.clone(), ..Addresses::default() } };
        let here = match login.save() {
            Ok(_) => "You are logged in as its administrator on this machine.".to_owned(),
            Err(error) => format!("The administrator's login could not be saved ({error})."),
        };
        println!(
            "The cluster is secured with a new certificate authority. {here}\n\
             Next steps:\n  \
               proffer token create all                prints the commands for the other machines\n  \
               proffer user add NAME --may developer   prints a token for a user\n  \
               proffer login {master} < {}   logs the administrator in as another Unix user\n\
             Run `proffer backup create FILE` regularly: the registry cannot be read without the key in {}.",
            file.display(),
            self.policy.directory.display()
        );
    }

    /// Keeps certificates, revocations and the copy up to date, for ever.
    pub(crate) async fn keep_renewing(self: &Arc<Self>) {
        let mut copied = Records::new();
        let mut gone = 0;
        let mut said = String::new();
        for round in (0..FULL_SCAN_ROUNDS).cycle() {
            let now_gone = self.model.snapshot().counts.agents.get(&AgentState::Gone).copied().unwrap_or(0);
            let is_thorough = std::mem::replace(&mut gone, now_gone) != now_gone || round == 0;
            let error = self.round(is_thorough, &mut copied).await.err().map(|status| status.message().to_owned());
            let error = error.unwrap_or_default();
            if error != std::mem::replace(&mut said, error.clone()) && !error.is_empty() {
                tracing::warn!("cannot keep certificates up to date: {error}");
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    async fn round(self: &Arc<Self>, is_thorough: bool, copied: &mut Records) -> Result<(), Status> {
        if self.directory().settings.is_none() {
            return Ok(());
        }
        if is_thorough && !self.obsolete(&self.directory()).is_empty() {
            self.change(&self.principal(), |directory| Ok(self.obsolete(directory))).await?;
        }
        self.keep_current().await?;
        self.store_uses().await?;
        let records = self.state.load().records.clone();
        if !records.ptr_eq(copied) {
            self.write_copy().await?;
            *copied = records;
        }
        Ok(())
    }

    /// Writes the present records into this master's directory, if it can read them.
    pub(crate) async fn write_copy(&self) -> Result<(), Status> {
        let directory = self.policy.directory.clone();
        let state = self.state.load_full();
        if state.directory.settings.is_none() {
            return Ok(());
        }
        let written = tokio::task::spawn_blocking(move || local_copy::write(&directory, &state.records)).await;
        let written = written.unwrap_or_else(|error| Err(error.into()));
        written.map_err(|error| {
            Status::internal(format!("cannot write this master's copy of the users and certificates: {error}"))
        })
    }

    /// Brings the settings in line with this master's flags, and renews its certificate if that is due.
    async fn keep_current(self: &Arc<Self>) -> Result<(), Status> {
        if self.new_settings(&self.directory()).is_some() {
            self.change(&self.principal(), |directory| Ok(self.new_settings(directory).into_iter().collect())).await?;
        }
        let is_due = || {
            let directory = self.directory();
            let is_known = directory.machines.contains_key(&self.member.principal());
            directory.settings.is_some() && (!is_known || self.member.is_certificate_due())
        };
        if is_due() {
            let turn = self.turn().await;
            // Whoever had the turn before may have done it.
            if is_due() {
                self.certify_itself(turn).await?;
            }
        }
        Ok(())
    }

    fn new_settings(&self, directory: &Directory) -> Option<Change> {
        let old = directory.settings.as_ref()?;
        let own = self.member.operator_fingerprints();
        let is_open = old.is_open && !self.policy.is_strict;
        let operator_fingerprints = if own.is_empty() { old.operator_fingerprints.clone() } else { own };
        let is_same = is_open == old.is_open && operator_fingerprints == old.operator_fingerprints;
        (!is_same).then(|| Change::Settings(Settings { is_open, operator_fingerprints, ..old.clone() }))
    }

    /// Revokes the certificates of agents that are gone, and forgets machines that are of no interest any more.
    fn obsolete(&self, directory: &Directory) -> Vec<Change> {
        let snapshot = self.model.snapshot();
        let (left, present): (Vec<_>, Vec<_>) =
            snapshot.agents.values().partition(|agent| agent.state == AgentState::Gone);
        let mut gone: BTreeSet<&Principal> = left.iter().map(|agent| &agent.principal).collect();
        // Another agent may have the same certificate.
        for agent in present {
            gone.remove(&agent.principal);
        }
        let revoked = gone.into_iter().filter_map(|principal| directory.revoke_gone(principal.as_str()));
        revoked.chain(directory.forget_machines(proffer_client::datetime::now())).collect()
    }

    /// Whether this is an agent's certificate whose agents are all gone. The next round revokes it, but an agent with
    /// `--join-anew` asks for a new id before that.
    pub(crate) fn has_only_gone_agents(&self, principal: &Principal) -> bool {
        let snapshot = self.model.snapshot();
        let is_agents = self.directory().machines.get(principal.as_str()).is_some_and(|one| one.kind == Kind::Agent);
        if !is_agents || snapshot.counts.agents.get(&AgentState::Gone).is_none_or(|gone| *gone == 0) {
            return false;
        }
        let mut own = snapshot.agents.values().filter(|agent| agent.principal == *principal).peekable();
        own.peek().is_some() && own.all(|agent| agent.state == AgentState::Gone)
    }

    pub(super) fn principal(&self) -> Principal {
        Principal::new(self.member.principal()).unwrap_or_else(|_| Principal::anonymous())
    }
}
