//! The one task that owns HAProxy: compares what is wanted with what HAProxy says of itself, again and again, and does what
//! leads from the one to the other.

mod commands;
mod error;
mod load;
mod old_workers;
mod pending_checks;
mod probes;
mod reload;
mod validate;

pub(crate) use error::UpdateError;
pub(crate) use validate::validate;

use old_workers::OldWorkers;
use pending_checks::PendingChecks;
use probes::Probes;
use reload::Rejected;

use crate::{
    announcer::Announcer,
    config::{Apps, Generated, Generator},
    haproxy::{control::Haproxy, files::Files, master, program::Program, socket},
    metrics::Metrics,
    saved_state::SavedState,
    source::{DrainReports, LoadReports, Snapshot},
    status::{PublishedStatus, Status},
};
use haproxy_gen_core::{
    apply::{Applied, Drains, Plan, Process, Reason, Running, StoppingTasks, busy_servers, pause_for, plan},
    availability::{Availability, Unreachable, avoiding},
    labels::BindAddress,
    load::LoadMeter,
    model::Model,
    problems::Findings,
    render::{Rendered, Topology, service_of},
    source::{Digest, TaskId},
};
use proffer_server::shutdown::CancellationToken;
use proto_types::time::Monotonic;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::watch,
    time::{Instant, sleep},
};

/// How often HAProxy is compared with what is wanted although nothing happened: so long may an operator's hand or a port
/// that was freed go unnoticed.
const POLL: Duration = Duration::from_secs(2);

/// The same if rounds take long, because there are many services.
const POLL_MAX: Duration = Duration::from_secs(5);

/// The same while servers fail, so that the problem is reported on time.
const POLL_FAILING: Duration = Duration::from_secs(1);

/// How long a round may take before that is a problem. HAProxy may hang in the middle of a reload.
const ROUND_TIMEOUT: Duration = Duration::from_secs(10);

/// The same while servers wait for their last connections to end.
const POLL_DRAINING: Duration = Duration::from_millis(500);

/// The same while tasks wait to be ended until nobody uses them any more.
const POLL_STOPPING: Duration = Duration::from_millis(100);

/// The same after a while.
const POLL_STOPPING_LONG: Duration = Duration::from_secs(1);

/// The longest rest after a round. It is as long as the round took, so that HAProxy has as much time for its own work.
const ROUND_PAUSE_MAX: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Loaded {
    topology: Topology,
    /// What the files were that it names.
    stamps: Digest,
    binds: Binds,
}

pub(crate) type Binds = BTreeSet<(u16, BindAddress)>;

impl Loaded {
    fn fingerprint(&self) -> String {
        Digest::of(&(self.topology.digest(), self.stamps)).to_string()
    }
}

pub(crate) struct Parts {
    pub(crate) files: Files,
    pub(crate) program: Program,
    pub(crate) haproxy: Haproxy,
    pub(crate) generator: Generator,
    pub(crate) saved: SavedState,
    pub(crate) snapshots: watch::Receiver<Arc<Snapshot>>,
    pub(crate) drain_reports: DrainReports,
    pub(crate) load_reports: LoadReports,
    pub(crate) drain_timeout: Duration,
    pub(crate) reload_interval: Duration,
    pub(crate) expiry_warning: Duration,
    /// Only a proxy for stable addresses has one.
    pub(crate) route: Option<crate::stable::Route>,
    pub(crate) metrics: Metrics,
    pub(crate) published: Arc<PublishedStatus>,
    pub(crate) announcer: Announcer,
}

pub(crate) struct Driver {
    parts: Parts,
    start: Instant,
    drains: Drains,
    stopping_tasks: StoppingTasks,
    /// The tasks that are on their way out and still in use, and since when it is these.
    used: (BTreeSet<TaskId>, Instant),
    /// None: that is not known.
    loaded: Option<Loaded>,
    /// Before this moment there is no reload.
    reload_at: Instant,
    /// When the sessions may be listed again.
    next_listing: Instant,
    rejected: Option<Rejected>,
    old_workers: OldWorkers,
    availability: Availability,
    probes: Probes,
    pending_checks: PendingChecks,
    load_meter: LoadMeter,
    status: Status,
    /// Whether it has had a round with the source's apps.
    pub(crate) served: watch::Sender<bool>,
}

impl Driver {
    pub(crate) fn new(parts: Parts) -> Self {
        let start = Instant::now();
        Self {
            start,
            drains: Drains::default(),
            stopping_tasks: parts.saved.stopping_tasks(),
            used: (BTreeSet::new(), start),
            loaded: None,
            reload_at: start,
            next_listing: start,
            rejected: None,
            old_workers: OldWorkers::default(),
            availability: Availability::default(),
            probes: Probes::start(),
            pending_checks: PendingChecks::start(),
            load_meter: LoadMeter::default(),
            status: Status::default(),
            served: watch::Sender::new(false),
            parts,
        }
    }

    /// Controls HAProxy until it is asked to stop.
    pub(crate) async fn run(&mut self, stop: &CancellationToken) -> std::io::Result<()> {
        let mut hangup = signal(SignalKind::hangup())?;
        stop.run_until_cancelled(self.control_loop(&mut hangup)).await;
        Ok(())
    }

    /// Lets HAProxy keep serving, or stops it.
    pub(crate) async fn end(mut self, stop_haproxy: bool) {
        if stop_haproxy {
            self.parts.haproxy.stop().await;
            crate::remove_route(self.parts.files.directory());
        } else {
            self.parts.haproxy.leave();
        }
    }

    async fn control_loop(&mut self, hangup: &mut Signal) {
        loop {
            let begun = Instant::now();
            let alarm = self.parts.announcer.warn_after(ROUND_TIMEOUT);
            let pause = tokio::select! {
                pause = Box::pin(self.round()) => pause,
                () = alarm => return,
            };
            self.parts.metrics.on_round(begun.elapsed());
            sleep(begun.elapsed().min(ROUND_PAUSE_MAX)).await;
            let Parts { snapshots, haproxy, route, .. } = &mut self.parts;
            tokio::select! {
                changed = snapshots.changed() => if changed.is_err() { return },
                status = haproxy.ended() => {
                    tracing::warn!(status = status.map(tracing::field::display), "HAProxy exited; restarting it");
                }
                Ok(()) = self.probes.unreachable.changed() => {}
                () = crate::stable::networks_changed(route.as_ref()) => {}
                _ = hangup.recv() => self.forget_loaded(),
                () = sleep(pause) => {}
            }
        }
    }

    /// Looks at everything once and does what is to be done; when to look again at the latest.
    async fn round(&mut self) -> Duration {
        let snapshot = Arc::clone(&self.parts.snapshots.borrow_and_update());
        let begun = Instant::now();
        let unreachable = self.probes.unreachable.borrow_and_update().clone();
        self.parts.generator.expire_addresses(&unreachable);
        let reconciled = self.reconcile(&snapshot, &unreachable).await;
        let remembered = self.remember(&snapshot);
        let error =
            reconciled.as_ref().err().or(remembered.as_ref().err()).map(|error| proffer_client::exit::chain(error));
        let error = error.or_else(|| self.parts.generator.fault().map(|fault| proffer_client::exit::chain(fault)));
        match &error {
            Some(error) if self.status.error.as_ref() != Some(error) => {
                tracing::error!("{error}; still serving the last good configuration");
            }
            None if self.status.error.is_some() => tracing::info!("HAProxy is up to date again"),
            _ => {}
        }
        self.status.error = error;
        self.status.note_source(&snapshot);
        self.status.note_certificates(self.parts.generator.certificates());
        let findings = Findings { expiry_warning: self.parts.expiry_warning, ..self.status.findings(&snapshot) };
        self.status.problems = self.parts.announcer.update(findings);
        self.served.send_if_modified(|served| snapshot.apps.is_some() && !std::mem::replace(served, true));
        self.parts.metrics.on_status(&self.status);
        self.parts.published.show(&self.status);
        let idle = if self.availability.has_faults() { POLL_FAILING } else { POLL };
        reconciled.unwrap_or(POLL_MAX).min((begun.elapsed() * 20).clamp(idle, POLL_MAX))
    }

    async fn reconcile(&mut self, snapshot: &Snapshot, unreachable: &Unreachable) -> Result<Duration, UpdateError> {
        let mut failed = None;
        if self.parts.haproxy.is_missing() && self.parts.files.config().exists() {
            // What was served last is served at once; what is different by now follows.
            failed = self.parts.haproxy.load().await.err();
            if failed.is_some() && self.parts.files.renew()? {
                failed = self.parts.haproxy.load().await.err();
            }
        }
        let Some(apps) = &snapshot.apps else {
            return failed.map_or(Ok(POLL_MAX), |error| Err(error.into()));
        };
        self.parts.generator.set_stable_range(snapshot.stable_range);
        let generated = self.parts.generator.generate(apps).await?;
        self.status.note(&generated.built);
        if let Some(route) = &self.parts.route {
            let is_needed = !generated.built.model.services.is_empty();
            route.block(&self.parts.generator.shadowed_addresses())?;
            route.update(is_needed)?;
            // HAProxy starts with the first stable address.
            if !is_needed && self.parts.haproxy.is_missing() {
                self.loaded = None;
                self.parts.generator.list_ports(&Binds::new())?;
                return Ok(POLL_MAX);
            }
        }
        self.restore_loaded(&generated);
        let running = match self.parts.haproxy.running().await {
            Ok(running) => running,
            Err(error) => {
                self.write(&generated)?;
                return Err(error.into());
            }
        };
        let Some(running) = running else {
            self.loaded = None;
            // If another HAProxy than ours runs, its ports are its own.
            let held = self.parts.haproxy.is_missing().then(BTreeSet::new);
            self.load(apps, &self.of(&generated), held.as_ref(), &[Reason::Unknown]).await?;
            return Ok(Duration::ZERO);
        };
        let read_at = Monotonic(self.start.elapsed());
        self.status.shared_ports = self.parts.haproxy.shared_ports(&running).into_iter().collect();
        let stopping = self.stopping(apps, &generated.built.model);
        self.watch_servers(apps, &generated, &running, unreachable);
        let model = avoiding(&generated.built.model, unreachable);
        let Plan { batches, reload } = self.plan(&running, &model, &generated.rendered);
        let is_early = self.execute(batches).await?;
        self.redirect_old_workers(&model, &generated.rendered, &running).await?;
        let look = self.report_drained(&generated.built.model, &stopping, &running).await;
        self.report_load(apps, &generated.built.model, &running, read_at).await;
        if !reload.is_empty() {
            let wait = self.next_reload(&reload).saturating_duration_since(Instant::now());
            if !wait.is_zero() {
                self.status.note_pending(&running.backends);
                return Ok(look.map_or(wait, |look| look.min(wait)));
            }
            let loaded = self.load(apps, &self.of(&generated), Some(&self.held(&running)), &reload).await;
            loaded.inspect_err(|_| self.status.note_pending(&running.backends))?;
            return Ok(Duration::ZERO);
        }
        self.write(&generated)?;
        self.parts.generator.on_loaded(&generated.built.model);
        let is_draining = is_early || self.drains.next_deadline().is_some();
        let rest = if is_draining { POLL_DRAINING } else { POLL_MAX };
        Ok(look.map_or(rest, |look| look.min(rest)))
    }

    /// Finds the services whose servers do not work, and chooses the servers to probe.
    fn watch_servers(&mut self, apps: &Apps, generated: &Generated, running: &Running, unreachable: &Unreachable) {
        let now = Monotonic(self.start.elapsed());
        self.status.outages = self.availability.update(apps, &generated.built, running, unreachable, now);
        self.probes.targets.send_replace(self.availability.probes(&generated.built.model, unreachable));
    }

    /// # Errors
    /// If HAProxy's master is frozen. Its other errors only matter for a reload, which reports them.
    async fn redirect_old_workers(
        &mut self,
        model: &Model,
        rendered: &Rendered,
        running: &Running,
    ) -> Result<(), UpdateError> {
        let master = self.parts.haproxy.master();
        let workers = match master.processes().await {
            Ok(processes) => processes.old_workers,
            Err(error @ master::Error::Socket(socket::Error::Hung(..))) => {
                return Err(UpdateError::Haproxy(error.into()));
            }
            Err(_) => return Ok(()),
        };
        self.old_workers.redirect(master, &workers, model, rendered, running).await;
        let now = Monotonic(self.start.elapsed());
        let drains = &self.drains;
        let timeout = self.parts.drain_timeout;
        self.old_workers.end_sessions(master, &workers, |worker| worker.expired(model, drains, now, timeout)).await;
        self.status.old_workers =
            workers.into_iter().map(|worker| Process { uptime: String::new(), ..worker }).collect();
        Ok(())
    }

    /// Old workers delay a reload, except after SIGHUP or a start with other settings.
    fn next_reload(&self, reasons: &[Reason]) -> Instant {
        let old_workers = if self.loaded.is_some() { self.status.old_workers.len() } else { 0 };
        let memory_bytes = nix::sys::sysinfo::sysinfo().map_or(0, |system| system.ram_total());
        self.reload_at + pause_for(reasons, old_workers, memory_bytes).saturating_sub(self.parts.reload_interval)
    }

    fn stopping(&mut self, apps: &Apps, model: &Model) -> BTreeSet<TaskId> {
        // One of many proxies cannot tell that an instance is idle.
        if self.parts.route.is_some() {
            return BTreeSet::new();
        }
        while let Some(task) = self.parts.drain_reports.next_unknown() {
            self.stopping_tasks.forget(&task);
        }
        self.stopping_tasks.note(apps, model);
        let stopping = self.stopping_tasks.stopping(apps);
        self.drains.spare(self.stopping_tasks.servers_of(&stopping));
        stopping
    }

    /// Lets go of those that nobody uses any more; when to look at the others, if there are any.
    async fn report_drained(
        &mut self,
        model: &Model,
        stopping: &BTreeSet<TaskId>,
        running: &Running,
    ) -> Option<Duration> {
        let mut unused = BTreeSet::new();
        if !stopping.is_empty() {
            match self.parts.haproxy.finishing().await {
                Ok(finishing) => {
                    let busy = busy_servers(running, &finishing);
                    self.stopping_tasks.note_earlier_servers(model, running.servers.keys().chain(finishing.keys()));
                    unused =
                        stopping.iter().filter(|task| !self.stopping_tasks.is_used(task, &busy)).cloned().collect();
                }
                Err(error) => {
                    tracing::debug!(
                        why = proffer_client::exit::chain(&error),
                        "cannot find out which servers are in use"
                    )
                }
            }
        }
        let used: BTreeSet<TaskId> = stopping - &unused;
        self.parts.drain_reports.send(unused);
        if self.used.0 != used {
            self.used = (used, Instant::now());
        }
        // Whoever stays in use for long, such as a stream, is looked at more rarely.
        let look = (self.used.1.elapsed() / 20).clamp(POLL_STOPPING, POLL_STOPPING_LONG);
        (!self.used.0.is_empty()).then_some(look)
    }

    /// Writes servers and maps down, so that a restart agrees.
    fn write(&self, generated: &Generated) -> Result<(), UpdateError> {
        if self.loaded.as_ref() == Some(&self.of(generated)) {
            self.parts.files.update(&generated.rendered)?;
            self.parts.generator.prune(&generated.rendered);
        }
        Ok(())
    }

    fn plan(&mut self, running: &Running, model: &Model, rendered: &Rendered) -> Plan {
        let directory = self.parts.files.directory().display().to_string();
        let applied = Applied { topology: self.loaded.as_ref().map(|loaded| &loaded.topology), directory: &directory };
        let now = Monotonic(self.start.elapsed());
        let mut plan = plan(running, model, rendered, applied, &mut self.drains, now, self.parts.drain_timeout);
        if self.loaded.as_ref().is_some_and(|loaded| loaded.stamps != self.parts.generator.stamps()) {
            plan.reload.push(Reason::Files);
        }
        plan
    }

    /// A haproxy-gen before this one may have left HAProxy as it is wanted.
    fn restore_loaded(&mut self, generated: &Generated) {
        if self.loaded.is_none() {
            let wanted = self.of(generated);
            self.loaded = (self.parts.saved.loaded.as_ref() == Some(&wanted.fingerprint())).then_some(wanted);
        }
    }

    /// HAProxy has to read its file anew, whatever it says.
    fn forget_loaded(&mut self) {
        self.loaded = None;
        self.parts.saved.loaded = None;
    }

    fn remember(&mut self, snapshot: &Snapshot) -> Result<(), UpdateError> {
        let Parts { saved, generator, files, .. } = &mut self.parts;
        if let Some(apps) = &snapshot.apps {
            saved.note(apps, &self.stopping_tasks);
            generator.remember(saved);
        }
        saved.write(files)?;
        Ok(self.loaded.as_ref().map_or(Ok(()), |loaded| generator.list_ports(&loaded.binds))?)
    }

    /// Where HAProxy itself listens for services.
    fn held(&self, running: &Running) -> Binds {
        if let Some(loaded) = &self.loaded {
            return loaded.binds.clone();
        }
        // Ports end the names of services.
        let services = running.frontends.iter().map(|frontend| service_of(frontend));
        let ports = services.filter_map(|name| name.rsplit_once('_')?.1.parse().ok());
        ports.map(|port| (port, BindAddress::Any)).collect()
    }
}
