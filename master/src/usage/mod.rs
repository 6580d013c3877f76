//! The resources that tasks, executors and agents really use. Agents report them, and the leader keeps the latest
//! values and the last hour in memory.

mod listing;
mod metrics;
mod object_usage;
mod records;
mod reports;
mod series;
mod shares;
mod sums;
#[cfg(test)]
mod tests;

pub(crate) use listing::Selection;

use crate::{driver::handle::Handle, read_model::Snapshot};
use master_core::problems::SetupProblem;
use proffer_proto::v1;
use proffer_server::{gate::Caller, shutdown::CancellationToken};
use prometheus_client::registry::Registry;
use proto_types::{
    AgentId, Now,
    subject::Subject,
    time::{Monotonic, Wall},
};
use reports::{RECORDS_MAX, Reports};
use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use sums::{Sums, Totals};
use tokio::{
    sync::Notify,
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tonic::Status;

/// The bounds of the pause between two computations of the sums.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(20);

/// The pause is this many times as long as the computation.
const PAUSE_FACTOR: u32 = 200;

/// Without reports, the sums are computed again after this time, because tasks end and values become stale.
const REFRESH: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Usages {
    handle: Arc<Handle>,
    reports: Mutex<Reports>,
    sums: Mutex<Sums>,
    shares: Mutex<shares::Shares>,
    reported: Notify,
    started: Instant,
}

impl Usages {
    /// Keeps the sums and shares up to date until `stop`.
    pub(crate) fn start(handle: &Arc<Handle>, stop: &CancellationToken) -> Arc<Self> {
        let usages = Arc::new(Self::new(handle));
        tokio::spawn(stop.clone().run_until_cancelled_owned(Arc::clone(&usages).keep_summing()));
        tokio::spawn(stop.clone().run_until_cancelled_owned(Arc::clone(&usages).keep_sampling_shares()));
        usages
    }

    fn new(handle: &Arc<Handle>) -> Self {
        let (reports, sums, shares) = Default::default();
        Self { handle: Arc::clone(handle), reports, sums, shares, reported: Notify::new(), started: Instant::now() }
    }

    pub(crate) fn register(self: &Arc<Self>, registry: &mut Registry) {
        registry.register_collector(Box::new(metrics::Metrics(Arc::clone(self))));
    }

    /// The current usage of an object, or of the cluster. None if there are no current values.
    pub(crate) fn latest(&self, subject: Option<&Subject>) -> Option<v1::UsageRecord> {
        self.record(&self.handle.model().ok()?.snapshot(), subject, self.now().monotonic)
    }

    /// The last hour of an object, or of the cluster.
    pub(crate) fn series(&self, subject: Option<&Subject>) -> v1::UsageSeries {
        let snapshot = self.handle.model().ok().map(|model| model.snapshot());
        snapshot.and_then(|snapshot| self.series_at(&snapshot, subject, self.now().wall)).unwrap_or_default()
    }

    /// What connected agents report about their machines.
    /// `has_proxies`: the operator runs proxies for stable addresses beside the agents.
    pub(crate) fn setups(&self, snapshot: &Snapshot, has_proxies: bool) -> Vec<SetupProblem> {
        let reports = self.reports();
        let without_network = if has_proxies { Vec::new() } else { reports.without_network(snapshot) };
        [reports.setups(snapshot), without_network].concat()
    }

    /// The agents whose clocks differ by more than 2 seconds: by how many milliseconds they are ahead, and since when.
    pub(crate) fn clock_differences(&self) -> Vec<(AgentId, i64, Wall)> {
        self.reports().clock_differences(self.now().monotonic)
    }

    /// The IP address from which an agent has last reported.
    pub(crate) fn address_of(&self, agent: &AgentId) -> Option<String> {
        Some(self.reports().agents.get(agent)?.address.clone())
    }

    /// Takes in a report, and returns the least time until the agent's next one.
    ///
    /// # Errors
    /// This master does not lead, the report is too long, or the caller is not the agent that it names.
    pub(crate) fn report(&self, caller: &Caller, report: &v1::UsageReport) -> Result<Duration, Status> {
        let snapshot = self.handle.model()?.snapshot();
        if report.records.len() > RECORDS_MAX {
            return Err(Status::invalid_argument(format!("records: at most {RECORDS_MAX} are allowed")));
        }
        let Some((id, agent)) = snapshot.agents.get_key_value(report.agent_id.as_str()) else {
            return Err(Status::failed_precondition("agent_id: this agent is not registered"));
        };
        if !caller.is_unchecked() && caller.principal != agent.principal {
            return Err(Status::permission_denied(format!("{} is not the agent {id}", caller.principal)));
        }
        self.reports().note(&snapshot, (id, agent), report, self.now());
        if let Some(reported) = self.reports().agents.get_mut(id) {
            caller.address().clone_into(&mut reported.address);
        }
        self.reported.notify_one();
        Ok(reports::pause(&snapshot))
    }

    async fn keep_summing(self: Arc<Self>) {
        loop {
            let _ = timeout(REFRESH, self.reported.notified()).await;
            let usages = Arc::clone(&self);
            let began = Instant::now();
            let summing = spawn_blocking(move || match usages.handle.model() {
                Ok(model) => usages.sum(&model.snapshot(), usages.now()),
                Err(_) => usages.forget_all(),
            });
            let _ = summing.await;
            sleep((began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }

    /// Takes the lock once per task, so that reports and pages don't wait for the whole computation.
    fn sum(&self, snapshot: &Snapshot, now: Now) {
        let mut totals = Totals::default();
        for (key, task) in snapshot.tasks.iter().filter(|(_, task)| sums::is_active(task)) {
            let latest = self.reports().tasks.get(key).map(|track| track.latest);
            let used = latest.filter(|latest| latest.is_current(now.monotonic)).map(|latest| latest.used);
            totals.add_task(key, task, used.unwrap_or_default());
        }
        totals.add_executors(&self.reports(), now);
        self.sums().note(totals, snapshot, now);
        self.reports().forget_old(now.monotonic);
    }

    fn forget_all(&self) {
        *self.reports() = Reports::default();
        *self.sums() = Sums::default();
    }

    fn now(&self) -> Now {
        Now { monotonic: Monotonic(self.started.elapsed()), wall: Wall(proffer_client::datetime::now()) }
    }

    fn reports(&self) -> MutexGuard<'_, Reports> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sums(&self) -> MutexGuard<'_, Sums> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
