//! Scales apps by their load.
//!
//! An app needs its total load divided by the target of one instance. The total does not depend on the number of
//! instances, so old measurements never add instances twice. It grows at once, and shrinks after a delay.

use crate::{
    app::{AppDefinition, Autoscale, Metric, PathId, Timestamp},
    events::Record,
    scheduler::{Answer, Body, Marathon},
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

/// What one load balancer sends to one app.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Traffic {
    pub requests_per_second: f64,
    pub connections: f64,
}

/// What is known about the load of one app.
#[derive(Debug, Default)]
pub(super) struct Load {
    balancers: BTreeMap<String, (Monotonic, Traffic)>,
    /// Since when it needs fewer instances than it has, and the most that it needed in that time.
    low: Option<(Monotonic, u32)>,
    /// When it was last scaled, from and to which number.
    last_change: Option<(Timestamp, u32, u32)>,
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
        (self.scaling.cpu.milli, self.scaling.cpu.received) = (milli, self.now.monotonic);
        self.autoscale();
    }

    pub(crate) fn on_traffic(&mut self, balancer: &str, apps: BTreeMap<PathId, Traffic>) -> Answer {
        for (id, traffic) in apps {
            if let Some(Load { balancers, .. }) = self.scaling.autoscaled.get_mut(&id)
                && (balancers.len() < BALANCERS_MAX || balancers.contains_key(balancer))
            {
                balancers.insert(balancer.to_owned(), (self.now.monotonic, traffic));
            }
        }
        Answer::Done
    }

    pub(super) fn autoscale(&mut self) {
        let (now, mut needs_cpu) = (self.now.monotonic, false);
        if now.since(self.scaling.cpu.received) >= VALID_FOR {
            self.scaling.cpu.milli.clear();
        }
        let mut all = std::mem::take(&mut self.scaling.autoscaled);
        for (id, load) in &mut all {
            let Some(app) = self.view.root.app(id).cloned() else { continue };
            let Some(autoscale) = &app.autoscale else { continue };
            needs_cpu |= autoscale.targets.contains_key(&Metric::CpuPercent);
            load.balancers.retain(|_, (received, _)| now.since(*received) < VALID_FOR);
            let lines = self.scale_by_load(&app, autoscale, load);
            self.view.scaling.insert(id.clone(), lines);
        }
        self.scaling.autoscaled = all;
        if let Some(framework) = self.view.framework.clone().filter(|_| needs_cpu && now >= self.scaling.cpu.due) {
            self.scaling.cpu.due = now + CPU_EVERY;
            self.outbox.push(Body::ListCpuUsage(framework));
        }
    }

    /// Scales one app if that is due. Returns the lines for `why`.
    fn scale_by_load(&mut self, app: &AppDefinition, autoscale: &Autoscale, load: &mut Load) -> Vec<String> {
        let (current, now) = (app.instances, self.now.monotonic);
        let (mut needed, mut lines) = (0_u32, Vec::new());
        for (metric, target) in &autoscale.targets {
            let total = self.total(app, *metric, load);
            needed = needed.max(needed_for(total.as_ref(), target.as_f64(), current));
            lines.push(describe(*metric, total.as_ref(), target.as_f64()));
        }
        let (wanted, low) = (autoscale.bound(needed), load.low.take());
        let mut next = current;
        let state = if current == 0 {
            "suspended; scale the app to 1 or more to resume".to_owned()
        } else if self.view.locks.contains_key(&app.id) {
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

    /// None: nothing is measured.
    fn total(&self, app: &AppDefinition, metric: Metric, load: &Load) -> Option<Total> {
        let of_balancers = |part: fn(&Traffic) -> f64| {
            let value = load.balancers.values().map(|(_, traffic)| part(traffic)).sum();
            (!load.balancers.is_empty()).then_some(Total { value, is_complete: true })
        };
        match metric {
            Metric::RequestsPerSecond => of_balancers(|traffic| traffic.requests_per_second),
            Metric::Connections => of_balancers(|traffic| traffic.connections),
            Metric::CpuPercent => {
                let (mut milli, mut is_complete) = (None::<f64>, true);
                for one in self.instances.of_app(&app.id).filter(|one| one.is_wanted()) {
                    let is_warm = one.serves() && one.started_at.is_some_and(|at| self.wall().since(at) >= WARM_UP);
                    match self.scaling.cpu.milli.get(&one.id).filter(|_| is_warm) {
                        Some(used) => *milli.get_or_insert(0.0) += *used as f64,
                        None => is_complete = false,
                    }
                }
                Some(Total { value: 100.0 * milli? / app.resources.cpus.milli().max(1) as f64, is_complete })
            }
        }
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
        Metric::CpuPercent => ("CPU use", "%", "no instance that has served for 20 s is measured"),
        Metric::RequestsPerSecond => ("requests per second", "", "no load balancer reports this app"),
        Metric::Connections => ("connections", "", "no load balancer reports this app"),
    };
    let Some(Total { value, is_complete }) = total else { return format!("{name}: unknown, because {missing}") };
    let (shown, needed) = ((value * 10.0).round() / 10.0, count(instances_for(*value, target).into(), "instance"));
    let rest = if *is_complete { "" } else { "; some instances are not measured yet" };
    format!("{name}: {shown}{unit} in total, which needs {needed} at {target}{unit} each{rest}")
}
