//! Scales apps by their load.
//!
//! An app needs its total load divided by the target of one instance. The total does not depend on the number of
//! instances, so old measurements never add instances twice. It grows at once, and shrinks after a delay.

use crate::{
    app::{AppDefinition, Autoscale, Metric, PathId, Timestamp},
    events::Record,
    scheduler::{Body, Marathon},
    traffic::Traffic,
};
use proto_types::{
    TaskId,
    time::Monotonic,
    wording::{count, span},
};
use std::{collections::BTreeMap, time::Duration};

/// An app only grows if its load exceeds the target by this factor, so that a load near the target changes nothing.
const TOLERANCE: f64 = 1.1;

/// Agents already take up to 10 s to measure a change, so little is added to that.
const CPU_EVERY: Duration = Duration::from_secs(1);

/// Older measurements count as missing.
const VALID_FOR: Duration = Duration::from_secs(10);

/// Programs are busy when they start, and agents report averages over 10 s. So an instance's CPU use counts after this time.
const WARM_UP: Duration = Duration::from_secs(20);

/// The most load balancers whose reports are kept for one app.
const BALANCERS_MAX: usize = 10_000;

/// A silent load balancer may still serve. Its last report counts for this long, and while the master misses any.
const SILENT_FOR_MAX: Duration = Duration::from_secs(3600);

/// This long after the first report, a new leader has heard of all load balancers, from them or from the master.
const ALL_KNOWN_AFTER: Duration = Duration::from_secs(15);

/// What is known about the load of one app.
#[derive(Debug, Default)]
pub(super) struct Load {
    balancers: BTreeMap<String, (Monotonic, Traffic)>,
    first_report: Option<Monotonic>,
    /// Since when it needs fewer instances than it has, and the most that it needed in that time.
    low: Option<(Monotonic, u32)>,
    /// When it was last scaled, from and to which number.
    last_change: Option<(Timestamp, u32, u32)>,
}

impl Load {
    pub(super) fn note(&mut self, balancer: &str, traffic: Traffic, now: Monotonic) {
        self.first_report.get_or_insert(now);
        if self.balancers.len() < BALANCERS_MAX || self.balancers.contains_key(balancer) {
            self.balancers.insert(balancer.to_owned(), (now, traffic));
        }
    }
}

/// What the master says about load balancers.
#[derive(Debug, Default)]
pub(super) struct Balancers {
    /// Whether each of them can report.
    listed: BTreeMap<String, bool>,
    last_removal: Option<Monotonic>,
}

impl Balancers {
    fn is_any_missing(&self) -> bool {
        self.listed.values().any(|can_report| !can_report)
    }

    /// How long a report counts. The master knows load balancers by other names, so a removal applies to all that have
    /// not reported since.
    fn report_lifetime(&self, received: Monotonic) -> Duration {
        if self.last_removal.is_some_and(|removal| received <= removal) { VALID_FOR } else { SILENT_FOR_MAX }
    }
}

/// The latest CPU use of all tasks.
#[derive(Debug, Default)]
pub(super) struct CpuUsage {
    milli: BTreeMap<TaskId, u64>,
    received: Monotonic,
    due: Monotonic,
}

/// The total of one metric over the instances of an app.
struct Total {
    value: f64,
    /// Whether nothing is missing in it.
    is_complete: bool,
}

impl Marathon {
    pub(crate) fn on_cpu_usage(&mut self, milli: BTreeMap<TaskId, u64>) {
        self.scaling.cpu.milli = milli;
        self.scaling.cpu.received = self.now.monotonic;
        self.autoscale();
    }

    pub(crate) fn on_balancers(&mut self, listed: BTreeMap<String, bool>) {
        let balancers = &mut self.scaling.balancers;
        if balancers.listed.keys().any(|name| !listed.contains_key(name)) {
            balancers.last_removal = Some(self.now.monotonic);
        }
        balancers.listed = listed;
    }

    pub(super) fn autoscale(&mut self) {
        let now = self.now.monotonic;
        let mut by_cpu = Vec::new();
        if now.since(self.scaling.cpu.received) >= VALID_FOR {
            self.scaling.cpu.milli.clear();
        }
        let mut all = std::mem::take(&mut self.scaling.autoscaled);
        for (id, load) in &mut all {
            let Some(app) = self.view.root.app(id).cloned() else { continue };
            let Some(autoscale) = &app.autoscale else { continue };
            by_cpu.extend(autoscale.targets.contains_key(&Metric::CpuPercent).then(|| id.clone()));
            let balancers = &self.scaling.balancers;
            if !balancers.is_any_missing() {
                load.balancers.retain(|_, (received, _)| now.since(*received) < balancers.report_lifetime(*received));
            }
            let lines = self.scale_by_load(&app, autoscale, load);
            self.view.scaling.insert(id.clone(), lines);
        }
        self.scaling.autoscaled = all;
        if let Some(framework) =
            self.view.framework.clone().filter(|_| !by_cpu.is_empty() && now >= self.scaling.cpu.due)
        {
            self.scaling.cpu.due = now + CPU_EVERY;
            self.outbox.push(Body::ListCpuUsage(framework, by_cpu));
        }
    }

    /// Scales one app if that is due. Returns the lines for `why`.
    fn scale_by_load(&mut self, app: &AppDefinition, autoscale: &Autoscale, load: &mut Load) -> Vec<String> {
        let current = app.instances;
        let now = self.now.monotonic;
        let mut needed = 0_u32;
        let mut lines = Vec::new();
        for (metric, target) in &autoscale.targets {
            let total = self.total(app, *metric, load);
            needed = needed.max(needed_for(total.as_ref(), target.as_f64(), current));
            lines.push(describe(*metric, total.as_ref(), target.as_f64()));
        }
        let wanted = autoscale.bound(needed);
        let low = load.low.take();
        self.note_shortage(&app.id, (needed > wanted && current == wanted).then_some(needed));
        let mut next = current;
        let state = if current == 0 {
            "suspended; scale the app to 1 or more to resume".to_owned()
        } else if self.is_paused(&app.id) {
            "paused until the deployment has ended".to_owned()
        } else if wanted >= current {
            next = wanted;
            let limit = if needed > wanted { format!(", but the load needs {needed}") } else { String::new() };
            format!("{}{limit}", count(wanted.into(), "instance"))
        } else {
            let (since, most) = low.map_or((now, wanted), |(since, most)| (since, most.max(wanted).min(current)));
            let left = autoscale.scale_down_delay.saturating_sub(now.since(since));
            if left.is_zero() && !self.must_delay_stops(&app.id) {
                next = autoscale.bound(most);
            } else {
                load.low = Some((since, most));
            }
            format!(
                "{}, going down to {most} in {} if the load stays low",
                count(current.into(), "instance"),
                span(left)
            )
        };
        if next != current {
            load.last_change = Some((self.wall(), current, next));
            self.record(Record::scaled(&app.id, self.wall(), current, next, &lines));
            self.set_instances(app, next);
            self.dirty.insert(app.id.clone());
        }
        let Autoscale { min_instances, max_instances, .. } = autoscale;
        lines.insert(0, format!("autoscaling between {min_instances} and {max_instances}: {state}"));
        let ago = |at| span(self.wall().since(at));
        lines.extend(load.last_change.map(|(at, from, to)| format!("scaled from {from} to {to} {} ago", ago(at))));
        lines
    }

    /// Whether a deployment is changing this app right now, or has yet to start it or to turn its autoscaling on.
    fn is_paused(&self, id: &PathId) -> bool {
        let deployment = self.view.deployment_of(id).filter(|_| self.view.given_up(id).is_none());
        let Some(deployment) = deployment else { return false };
        match self.awaits_its_step(deployment, id) {
            true => deployment.original.app(id).is_none_or(|app| app.autoscale.is_none() || app.instances == 0),
            false => deployment.progress.open(id).is_some(),
        }
    }

    /// Remembers since when the maximum has been too low, and the most that the load has needed since.
    fn note_shortage(&mut self, id: &PathId, needed: Option<u32>) {
        let (since, most) = self.view.at_maximum.remove(id).unwrap_or((self.wall(), 0));
        if let Some(needed) = needed {
            self.view.at_maximum.insert(id.clone(), (since, most.max(needed)));
        }
    }

    /// None: nothing is measured.
    fn total(&self, app: &AppDefinition, metric: Metric, load: &Load) -> Option<Total> {
        match metric {
            Metric::RequestsPerSecond => self.traffic_total(load, |traffic| traffic.requests_per_second),
            Metric::Connections => self.traffic_total(load, |traffic| traffic.connections),
            Metric::CpuPercent => self.cpu_total(app),
        }
    }

    fn traffic_total(&self, load: &Load, part: fn(&Traffic) -> f64) -> Option<Total> {
        let now = self.now.monotonic;
        let current = load.balancers.values().filter(|(received, _)| now.since(*received) < VALID_FOR).count();
        let is_complete = current == load.balancers.len()
            && !self.scaling.balancers.is_any_missing()
            && now.since(load.first_report?) >= ALL_KNOWN_AFTER;
        let value = load.balancers.values().map(|(_, traffic)| part(traffic)).sum();
        (current > 0).then_some(Total { value, is_complete })
    }

    /// An instance that fails its health check counts, because overload may be the reason. One whose agent does not
    /// report counts with the average of the others.
    fn cpu_total(&self, app: &AppDefinition) -> Option<Total> {
        let mut milli = 0.0;
        let mut warm = 0_u32;
        let mut measured = 0_u32;
        let mut is_complete = true;
        for one in self.instances.of_app(&app.id).filter(|one| one.is_wanted()) {
            let is_failing = one.runs() && one.health.iter().any(|check| check.consecutive_failures > 0);
            let is_warm =
                (one.serves() || is_failing) && one.started_at.is_some_and(|at| self.wall().since(at) >= WARM_UP);
            let used = self.scaling.cpu.milli.get(&one.id).filter(|_| is_warm);
            milli += used.map_or(0.0, |used| *used as f64);
            warm += u32::from(is_warm);
            measured += u32::from(used.is_some());
            is_complete &= used.is_some() && one.serves();
        }
        let percent = 100.0 * milli / app.resources.cpus.milli().max(1) as f64;
        (measured > 0).then(|| Total { value: percent * (f64::from(warm) / f64::from(measured)), is_complete })
    }
}

fn instances_for(total: f64, target: f64) -> u32 {
    (total / target).ceil() as u32
}

/// How many instances one metric asks for. Without all measurements, it never asks for fewer than there are.
fn needed_for(total: Option<&Total>, target: f64, current: u32) -> u32 {
    let Some(Total { value, is_complete }) = total else { return current };
    let needed = instances_for(*value, target);
    let is_clear = if needed > current { *value > f64::from(current) * target * TOLERANCE } else { *is_complete };
    if is_clear { needed } else { current }
}

fn describe(metric: Metric, total: Option<&Total>, target: f64) -> String {
    let (name, unit, missing) = match metric {
        Metric::CpuPercent => ("CPU use", "%", "no instance that has run for 20 s is measured"),
        Metric::RequestsPerSecond => ("requests per second", "", "no load balancer reports this app"),
        Metric::Connections => ("connections", "", "no load balancer reports this app"),
    };
    let Some(Total { value, is_complete }) = total else { return format!("{name}: unknown, because {missing}") };
    let shown = (value * 10.0).round() / 10.0;
    let needed = count(instances_for(*value, target).into(), "instance");
    let rest = match metric {
        _ if *is_complete => "",
        Metric::CpuPercent => "; some instances are unhealthy or not measured yet",
        Metric::RequestsPerSecond | Metric::Connections => "; reports of some load balancers may be missing",
    };
    format!("{name}: {shown}{unit} in total, which needs {needed} at {target}{unit} each{rest}")
}
