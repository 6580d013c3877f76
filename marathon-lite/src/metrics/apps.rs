//! Metrics per app and pod. They are read from the view when somebody asks, so removed apps leave nothing behind.

use crate::{clock, leader::term::Term};
use framework_durable::Leadership;
use marathon_lite_core::{instances::Counts, run_spec::RunSpec, scheduler::View};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, NoLabelSet},
    metrics::MetricType,
};
use proto_types::subject::SubjectKind;
use std::{collections::BTreeSet, fmt, sync::Arc};

/// The most apps and pods with metrics of their own. Those with problems come first.
const APPS_MAX: usize = 2000;

/// A gauge: the end of its name, its help, and its value.
type Gauge = (&'static str, &'static str, fn(&Measured) -> u32);

const GAUGES: [Gauge; 6] = [
    ("instances_wanted", "Requested instances.", |app| app.spec.instances()),
    ("instances_running", "Running instances.", |app| app.counts.running),
    ("instances_healthy", "Running instances that pass all their checks, if they have any.", |app| app.counts.serving),
    ("instances_unhealthy", "Running instances that fail a health check.", |app| app.counts.unhealthy),
    ("instances_waiting", "Instances that wait for resources or for a launch delay to end.", |app| app.waiting),
    ("problem", "Whether a current problem affects the app.", |app| app.has_problem.into()),
];

/// The metrics of all apps and pods. Only the leader has any.
pub(crate) struct AppMetrics(pub(crate) Arc<Leadership<Term>>);

/// The numbers of one app or pod.
struct Measured {
    spec: RunSpec,
    counts: Counts,
    waiting: u32,
    restarts: u32,
    has_problem: bool,
}

impl fmt::Debug for AppMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AppMetrics")
    }
}

impl Collector for AppMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(term) = self.0.term() else { return Ok(()) };
        let (apps, omitted) = measure(&term.view());
        for (name, help, value) in GAUGES {
            let name = format!("proffer_marathon_app_{name}");
            let mut metric = encoder.encode_descriptor(&name, help, None, MetricType::Gauge)?;
            for app in &apps {
                metric.encode_family(&[("app", app.spec.id().as_str())])?.encode_gauge(&i64::from(value(app)))?;
            }
        }
        let help = "Unexpected instance exits since the app's configuration changed.";
        let mut metric = encoder.encode_descriptor("proffer_marathon_app_restarts", help, None, MetricType::Counter)?;
        for app in &apps {
            let labels = [("app", app.spec.id().as_str())];
            let restarts = u64::from(app.restarts);
            metric.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&restarts, None)?;
        }
        let help = "Apps and pods without metrics of their own, because there are too many.";
        let mut metric = encoder.encode_descriptor("proffer_marathon_apps_omitted", help, None, MetricType::Gauge)?;
        metric.encode_gauge(&i64::try_from(omitted).unwrap_or(i64::MAX))
    }
}

/// The apps and pods that get metrics, and the number of the others.
fn measure(view: &View) -> (Vec<Measured>, usize) {
    let subjects = view.problems(clock::timestamp()).into_iter().flat_map(|problem| problem.subjects);
    let with_problems: BTreeSet<String> =
        subjects.filter(|one| one.kind == SubjectKind::App).map(|one| one.id).collect();
    let has_problem = |spec: &RunSpec| with_problems.contains(spec.id().as_str());
    let (first, others): (Vec<RunSpec>, Vec<RunSpec>) = view.specs().partition(has_problem);
    let omitted = (first.len() + others.len()).saturating_sub(APPS_MAX);
    let measured = |spec: RunSpec| Measured {
        counts: Counts::sum(view.instances_of(spec.id())),
        waiting: view.queue.get(spec.id()).map_or(0, |item| item.count),
        restarts: view.restarts_of(&spec).map_or(0, |restarts| restarts.count),
        has_problem: has_problem(&spec),
        spec,
    };
    (first.into_iter().chain(others).take(APPS_MAX).map(measured).collect(), omitted)
}
