//! What is measured: values handed in, no globals.

use crate::term::Term;
use batch_core::{Job, View};
use framework_durable::{
    Leadership,
    metrics::{TermMetrics, gauge},
};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeLabelSet},
    metrics::{MetricType, counter::Counter},
    registry::Registry,
};
use std::{collections::BTreeMap, fmt, sync::Arc};

/// The most jobs with metrics of their own.
const JOBS_MAX: usize = 500;

#[derive(Debug, Default)]
pub(crate) struct Metrics {
    /// Terms begun.
    pub(crate) terms: Counter,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct State {
    state: &'static str,
}

#[derive(Debug, EncodeLabelSet)]
struct OfJob {
    job_id: u64,
}

#[derive(Debug, EncodeLabelSet)]
struct OfJobInState {
    job_id: u64,
    state: &'static str,
}

impl Metrics {
    /// What is counted, and where it is shown.
    pub(crate) fn new(leadership: &Arc<Leadership<Term>>) -> (Arc<Self>, Arc<Registry>) {
        let metrics = Self::default();
        let mut registry = Registry::default();
        let batch = registry.sub_registry_with_prefix("batch");
        batch.register("terms", "Leadership terms started by this process", metrics.terms.clone());
        batch.register_collector(TermMetrics::new(leadership, of_term));
        registry.register_collector(Box::new(EachJob(Arc::clone(leadership))));
        (Arc::new(metrics), Arc::new(registry))
    }
}

fn of_term(encoder: &mut DescriptorEncoder<'_>, term: &Term) -> fmt::Result {
    gauge(encoder, "commands_waiting", "Commands in the driver's queue", term.waiting())?;
    let view = term.view();
    gauge(encoder, "jobs", "Stored jobs", view.jobs.len())?;
    framework_durable::metrics::store_gauges(encoder, &view.store_usage)?;
    gauge(encoder, "store_shared_parts", "Scripts and environments that jobs share in the store", view.shared_parts)?;
    gauge(encoder, "records_waiting", "Records that the accounting database lacks", view.unconfirmed_count())?;
    let mut elements: BTreeMap<&'static str, u32> = BTreeMap::new();
    for (state, count) in view.jobs.values().flat_map(|job| by_state(job)) {
        *elements.entry(state).or_default() += count;
    }
    let mut metric = encoder.encode_descriptor("elements", "Job runs by state", None, MetricType::Gauge)?;
    for (state, count) in elements {
        metric.encode_family(&State { state })?.encode_gauge(&i64::from(count))?;
    }
    Ok(())
}

/// The number of a job's elements in each state.
const fn by_state(job: &Job) -> [(&'static str, u32); 5] {
    let tally = job.counts();
    [
        ("waiting", tally.waiting()),
        ("active", tally.active),
        ("completed", tally.completed),
        ("cancelled", tally.cancelled),
        ("failed", tally.unsuccessful()),
    ]
}

/// The jobs that have not ended, one by one.
struct EachJob(Arc<Leadership<Term>>);

impl fmt::Debug for EachJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EachJob")
    }
}

impl Collector for EachJob {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        self.0.term().map_or(Ok(()), |term| encode_jobs(&mut encoder, &term.view()))
    }
}

fn encode_jobs(encoder: &mut DescriptorEncoder<'_>, view: &View) -> fmt::Result {
    let mut jobs: Vec<&Job> = view.unended().collect();
    jobs.sort_by_key(|job| job.tally.active == 0);
    let omitted = jobs.split_off(jobs.len().min(JOBS_MAX)).len();
    let help = "Unfinished jobs without metrics of their own, because there are too many";
    let mut metric = encoder.encode_descriptor("proffer_batch_jobs_omitted", help, None, MetricType::Gauge)?;
    metric.encode_gauge(&i64::try_from(omitted).unwrap_or(i64::MAX))?;
    let help = "Elements of a job by state";
    let mut metric = encoder.encode_descriptor("proffer_batch_job_elements", help, None, MetricType::Gauge)?;
    for job in &jobs {
        for (state, count) in by_state(job) {
            metric.encode_family(&OfJobInState { job_id: job.id.0, state })?.encode_gauge(&i64::from(count))?;
        }
    }
    let mut gauge = |name: &str, help: &str, value: fn(&Job) -> f64| {
        let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        jobs.iter().try_for_each(|job| metric.encode_family(&OfJob { job_id: job.id.0 })?.encode_gauge(&value(job)))
    };
    let help = "Failed attempts of a job's unfinished elements";
    gauge("proffer_batch_job_failed_attempts", help, |job| job.failures.into())?;
    let help = "Submission time of a job";
    gauge("proffer_batch_job_submit_timestamp_seconds", help, |job| job.submitted_ms as f64 / 1000.0)
}
