//! The election loop: the master stands by, leads for a term and steps down.

use crate::{
    driver::{Driver, handle::Handle, metrics::Metrics},
    error::Error,
    events,
    options::Options,
    read_model::ReadModel,
    security::{AccessStore, Error as SecurityError, Security},
};
use coordination::{Candidate, IdFile, Store, Term, TermError};
use proffer_server::{shutdown::CancellationToken, web::Health};
use proto_types::{ClusterId, wording::shell_word};
use std::{sync::Arc, time::Duration};

/// Before the registry is tried again, if it could not be opened after a term: so that a disk that stays full does not
/// keep the machine busy.
const PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Leadership {
    pub(crate) options: Options,
    pub(crate) address: String,
    pub(crate) handle: Arc<Handle>,
    pub(crate) security: Arc<Security>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) health: Health,
    pub(crate) stop: CancellationToken,
}

impl Leadership {
    /// Leads whenever it is this master's turn, until it is asked to stop. `ready` is called once it leads, or at once
    /// where others may.
    pub(crate) async fn run(&self, store: &dyn Store, ready: impl FnOnce()) -> Result<(), Error> {
        let mut ready = Some(ready);
        let elected = store.leader().is_some();
        let mut notify_ready = || ready.take().into_iter().for_each(|ready| ready());
        if elected {
            tracing::info!(address = %self.address, "standing by");
            notify_ready();
        }
        let mut candidate = Candidate { address: self.address.clone(), ..Candidate::default() };
        loop {
            let begun = tokio::select! {
                biased;
                () = self.stop.cancelled() => return Ok(()),
                begun = store.begin(candidate.clone()) => begun,
                error = Box::pin(self.stand_by(store)) => return Err(error.into()),
            };
            let term = match begun {
                Err(error) if candidate.cluster.is_some() && error.is_passing() => {
                    let why = proffer_client::exit::chain(&error);
                    tracing::error!(
                        %why,
                        "the registry cannot be opened; no master leads until this is fixed, but tasks keep running"
                    );
                    self.stop.run_until_cancelled(tokio::time::sleep(PAUSE)).await;
                    continue;
                }
                begun => begun.map_err(|source| cannot_begin(&candidate, &self.options, source))?,
            };
            // From now on another cluster's log, or an empty one, is somebody's mistake.
            candidate.cluster = Some(term.cluster.clone());
            let Some(error) = Box::pin(self.lead(term, &mut notify_ready)).await? else { return Ok(()) };
            if let TermError::StaleEpoch(seen) = error {
                candidate.above = candidate.above.max(Some(seen));
                let summary = format!("The registry was restored from a copy: it lacks changes of epoch {seen}");
                self.security.member.record_event(events::restored(summary));
            }
            tracing::warn!(why = %proffer_client::exit::chain(&error), "this master is no longer the leader; standing by");
        }
    }

    /// Stays a member of the cluster while another master leads. It only returns if this one could never lead.
    async fn stand_by(&self, store: &dyn Store) -> SecurityError {
        let member = &self.security.member;
        let is_stranger = self.security.policy.is_strict && !member.has_joined() && member.operator_name().is_none();
        if let Some(mut views) = store.leader().filter(|_| is_stranger) {
            while self.handle.leader().is_none() && views.changed().await.is_ok() {}
            if let Some(leader) = self.handle.leader() {
                return SecurityError::NotJoined(format!(" at {leader}"));
            }
        }
        member.clone().run().await;
        std::future::pending().await
    }

    /// Leads for one term, and says why it ended. None: the master was asked to stop.
    async fn lead(&self, term: Term, ready: &mut impl FnMut()) -> Result<Option<TermError>, SecurityError> {
        let model = ReadModel::new(term.cluster.clone(), term.epoch, self.address.clone());
        let access = match AccessStore::recover(&self.security, &term.changes, Arc::clone(&model)) {
            Ok(access) => Arc::new(access),
            Err(error) => {
                term.log.close().await;
                return Err(error);
            }
        };
        tracing::info!(cluster = %term.cluster, epoch = %term.epoch, address = %self.address, "leading");
        self.metrics.terms.inc();
        let metrics = Arc::clone(&self.metrics);
        let budgets = access.directory().budgets.clone().into_iter().collect();
        let (driver, inputs) = Driver::new(&self.options, term, Arc::clone(&model), metrics, budgets);
        self.security.lead(Some(Arc::clone(&access)));
        self.handle.lead(inputs, model);
        // The driver is a task of its own, beside the streams it serves: a message between the two wakes no thread.
        let stop = self.stop.child_token();
        let mut driving = tokio::spawn({
            let stop = stop.clone();
            async move { driver.run(&stop).await }
        });
        let keeping = async {
            access.begin().await?;
            self.health.set(true).await;
            proffer_server::readiness::set_joined(true);
            ready();
            access.keep_renewing().await;
            Ok(())
        };
        let (kept, driven) = tokio::select! {
            driven = &mut driving => (Ok(()), driven),
            kept = keeping => {
                stop.cancel();
                (kept, driving.await)
            }
        };
        self.handle.step_down();
        access.ended.cancel();
        self.security.lead(None);
        self.health.set(false).await;
        if let Err(status) = access.write_copy().await {
            tracing::warn!("{}", status.message());
        }
        kept.map(|()| driven.unwrap_or_else(|failed| std::panic::resume_unwind(failed.into_panic())).err())
    }
}

fn cannot_begin(candidate: &Candidate, options: &Options, source: coordination::Error) -> Error {
    match source {
        coordination::Error::Emptied { wanted, .. } => registry_missing(options, &wanted, "is empty"),
        coordination::Error::WrongCluster { wanted, found, .. } => {
            registry_missing(options, &wanted, &format!("belongs to cluster {found}"))
        }
        source if candidate.cluster.is_some() => Error::Lost(source),
        source => Error::Registry { option: if options.zk.is_some() { "--zk" } else { "--dir" }, source },
    }
}

fn registry_missing(options: &Options, cluster: &ClusterId, state: &str) -> Error {
    let directory = options.dir.to_string_lossy();
    let (flag, place) = match &options.zk {
        Some(address) => ("--zk", address.to_string()),
        None => ("--dir", shell_word(&directory).into_owned()),
    };
    Error::RegistryMissing(format!(
        "this master belongs to cluster {cluster}, but the registry in {place} {state}. It was wiped, or {flag} is \
         wrong. Tasks keep running. Correct {flag}, or restore a backup with `proffer backup restore FILE`, or recover \
         without one with `proffer master adopt {cluster} {flag} {place}`. To leave the cluster for good, remove {}",
        IdFile::of_master(&options.dir).path().display()
    ))
}
