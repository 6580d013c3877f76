//! Fetches rows, and derives the values that several commands show.

use super::{
    format::notation::Units,
    users::{self, Identity},
};
use crate::{BatchClient, Failure, Refusal};
use batch_api::{
    JobId, Outcome, Progress, ResourceUsage,
    listing::{Amounts, Details, Listing, Part, Reason, Request, Row, Selection, State, Target, ranges},
    slurm::{PARTITION, STEP_KEY, hostlist},
    spec::Array,
};
use batch_steps::Allocation;
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use std::{rc::Rc, sync::LazyLock};

/// Slurm's error for an unknown job, which tools look for.
pub(crate) const INVALID_JOB: &str = "Invalid job id specified";

/// The signal number by which Slurm reports a lack of memory.
const OUT_OF_MEMORY: i32 = 125;

/// The most indices in one request, which keeps its address short enough.
const INDICES_MAX: usize = 2000;

/// A row with its request.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) row: Row,
    pub(crate) request: Rc<Request>,
    pub(super) units: Units,
    now_ms: u64,
}

/// Asks the framework for a listing.
pub(super) async fn listing(client: &BatchClient, selection: &Selection) -> Result<Listing, Failure> {
    let users = super::users::as_owners(client, selection.users.clone()).await?;
    let mut selection = Selection { users, ..selection.clone() };
    let ask = async |selection: &Selection| {
        client.ask(Method::POST, &["listing"], &[], serde_json::to_value(selection).ok().as_ref()).await
    };
    match ask(&selection).await {
        // Version 0.2 refuses the names of states that it lacks.
        Err(Refusal::Refused { code: RefusalCode::UnknownField, .. }) => {
            let is_known = |state: &State| !matches!(state, State::Suspended | State::Ended(Outcome::Preempted));
            selection.states.iter_mut().for_each(|states| states.retain(is_known));
            ask(&selection).await.map_err(outdated)
        }
        answer => answer.map_err(outdated),
    }
}

/// Explains a missing route.
pub(super) fn outdated(refusal: Refusal) -> Failure {
    if !refusal.lacks_route() {
        return refusal.into();
    }
    let message = "the server does not support Slurm's commands; upgrade the batch framework, or check PROFFER_BATCH";
    Failure::Other(message.to_owned())
}

/// The entries of a listing.
pub(super) fn entries(Listing { now_ms, requests, rows, .. }: Listing, units: Units) -> Vec<Entry> {
    let requests: Vec<Rc<Request>> = requests.into_iter().map(Rc::new).collect();
    let entry =
        |row: Row| Entry { request: requests.get(row.request).cloned().unwrap_or_default(), row, units, now_ms };
    rows.into_iter().map(entry).collect()
}

/// The selected entries.
pub(crate) async fn fetch(client: &BatchClient, selection: &Selection) -> Result<Vec<Entry>, Failure> {
    Ok(entries(listing(client, selection).await?, Units::Exact))
}

/// Fails if a job that has not ended has this partition, reservation, account or QOS.
pub(crate) async fn require_unused(client: &BatchClient, label: &str, name: &str) -> Result<(), Failure> {
    let labels = [(label.to_owned(), [name.to_owned()].into())].into();
    let jobs = fetch(client, &Selection { labels, states: Some(State::LIVE.to_vec()), ..Selection::default() }).await?;
    jobs.first().map_or(Ok(()), |job| {
        Err(Failure::Other(format!("{label} {name} is in use by job {}; move or cancel its jobs first", job.id())))
    })
}

/// All entries of one job id.
pub(crate) async fn find(client: &BatchClient, target: &Target) -> Result<Vec<Entry>, Failure> {
    fetch(client, &Selection { jobs: vec![target.clone()], ..Selection::default() }).await
}

/// The indices of parts of one array, in lists that each fit into a request. The list with the highest ones is first.
pub(crate) fn index_lists(parts: &[Entry]) -> Vec<String> {
    let arrays: Vec<Array> = parts.iter().filter_map(|part| part.indices()?.parse().ok()).collect();
    let mut indices: Vec<u32> = arrays.iter().flat_map(Array::indices).collect();
    indices.sort_unstable();
    indices.rchunks(INDICES_MAX).map(ranges).collect()
}

impl Entry {
    /// `12`, `12_3` or `12_[4-9%2]`.
    pub(crate) fn id(&self) -> String {
        match &self.row.part {
            Part::Whole => self.row.job.to_string(),
            Part::Element { index, .. } => format!("{}_{index}", self.row.job),
            Part::Rest(_) => format!("{}_[{}]", self.row.job, self.indices().unwrap_or_default()),
        }
    }

    /// `3` or `4-9%2`. None without an array.
    pub(crate) fn indices(&self) -> Option<String> {
        match (&self.row.part, self.request.at_once) {
            (Part::Whole, _) => None,
            (Part::Element { index, .. }, _) => Some(index.to_string()),
            (Part::Rest(rest), None) => Some(rest.clone()),
            (Part::Rest(rest), Some(at_once)) => Some(format!("{rest}%{at_once}")),
        }
    }

    /// The index, if this is one element.
    pub(crate) const fn index(&self) -> Option<u32> {
        if let Part::Element { index, .. } = self.row.part { Some(index) } else { None }
    }

    /// Its `SLURM_JOB_ID`.
    pub(crate) const fn number(&self) -> u64 {
        if let Part::Element { number, .. } = self.row.part { number } else { self.row.job.0 }
    }

    /// Whether its number leads to it, and not only to the array that it is a part of.
    pub(crate) fn has_own_number(&self) -> bool {
        match self.row.part {
            Part::Whole => true,
            // Release 0.5 only shows it by the number.
            Part::Element { number, .. } => self.request.numbers_elements || number != self.row.job.0,
            Part::Rest(_) => false,
        }
    }

    /// A label, or an empty text.
    pub(crate) fn label(&self, name: &str) -> &str {
        self.request.labels.get(name).map_or("", String::as_str)
    }

    pub(crate) fn partition(&self) -> &str {
        self.request.labels.get("partition").map_or(PARTITION, String::as_str)
    }

    /// The details, which are empty unless the selection asked for them.
    pub(crate) fn details(&self) -> &Details {
        static EMPTY: LazyLock<Details> = LazyLock::new(Details::default);
        self.row.details.as_deref().unwrap_or(&EMPTY)
    }

    pub(crate) fn owner(&self) -> Identity {
        users::identity(&self.request.user)
    }

    pub(crate) fn reason(&self) -> String {
        self.row.reason.text()
    }

    /// In Slurm, priorities are positive, and 0 means held.
    pub(crate) fn priority(&self) -> i32 {
        if self.row.reason.is_hold() { 0 } else { self.request.priority.max(1) }
    }

    pub(crate) fn nice(&self) -> u32 {
        self.request.priority.min(0).unsigned_abs()
    }

    /// Its agents, with its resources on each.
    pub(crate) fn hosts(&self) -> &[(String, Amounts)] {
        self.row.run.as_ref().map_or(&[], |run| &run.hosts)
    }

    pub(crate) fn first_host(&self) -> Option<&str> {
        self.hosts().first().map(|(host, _)| host.as_str())
    }

    pub(crate) fn host_list(&self) -> String {
        hostlist::compress(&self.hosts().iter().map(|(host, _)| host).collect::<Vec<_>>())
    }

    /// The number of agents that it has or asks for.
    pub(crate) fn nodes(&self) -> u64 {
        if self.hosts().is_empty() { self.request.nodes.max(1).into() } else { self.hosts().len() as u64 }
    }

    /// The resources that it has or asks for.
    pub(crate) fn amounts(&self) -> Amounts {
        match (self.hosts(), self.request.total) {
            ([], total) => Amounts { mem: total.mem.max(self.request.expected_mem), ..total },
            (hosts, _) => hosts.iter().map(|(_, held)| *held).sum(),
        }
    }

    /// The requested resources. Memory that depends on the agents is an estimate until it has started.
    pub(super) fn requested(&self) -> Amounts {
        let total = self.request.total;
        Amounts { mem: if total.mem == 0 { self.amounts().mem } else { total.mem }, ..total }
    }

    pub(crate) fn tres(&self) -> String {
        self.units.tres(self.amounts(), self.nodes(), true).join(",")
    }

    pub(crate) fn cpus_per_task(&self) -> u64 {
        self.request.total.cpus.div_ceil(self.request.tasks.max(1).into())
    }

    /// The cpus that each of its agents must have.
    pub(crate) fn least_cpus(&self) -> u64 {
        self.cpus_per_task() * u64::from(self.request.tasks_per_node.unwrap_or(1))
    }

    /// The most agents that it has or asks for.
    pub(crate) fn most_nodes(&self) -> u64 {
        self.request.nodes_max.filter(|_| self.hosts().is_empty()).map_or_else(|| self.nodes(), u64::from)
    }

    /// The requested or default MiB per cpu or per agent.
    pub(crate) fn least_memory(&self) -> u64 {
        let request = &self.request;
        if request.mem_per_cpu && request.total.mem == 0 {
            let held = self.hosts().iter().filter_map(|(_, held)| held.mem.checked_div(held.cpus)).min();
            return held.unwrap_or(request.expected_mem / request.total.cpus.max(1));
        }
        request.total.mem / if request.mem_per_cpu { request.total.cpus } else { request.nodes.into() }.max(1)
    }

    /// The value of an option for GPUs, such as `gres:gpu:a100:2`. This needs the details.
    pub(crate) fn gpu_option(&self, name: &str) -> Option<String> {
        self.details().labels.get(name).map(|value| format!("gres:gpu:{value}"))
    }

    /// The generic resources per agent, such as `gres:gpu:2`. This needs the details.
    pub(crate) fn gres(&self) -> Option<String> {
        let labels = &self.details().labels;
        let named = labels.get("gres").into_iter().flat_map(|list| list.split(','));
        let named = named.filter(|one| !one.eq_ignore_ascii_case("none"));
        let named = named.map(|one| format!("gres:{}", one.trim_start_matches("gres:").trim_start_matches("gres/")));
        let mut all: Vec<String> = self.gpu_option("gpus-per-node").into_iter().chain(named).collect();
        // Jobs of `proffer job submit` and of earlier releases only have the amount.
        let gpus = self.amounts().gpus.div_ceil(self.nodes());
        if gpus > 0 && all.is_empty() && !labels.contains_key("gpus") && !labels.contains_key("gpus-per-task") {
            all.push(format!("gres:gpu:{gpus}"));
        }
        (!all.is_empty()).then(|| all.join(","))
    }

    /// The host and the session from which it was submitted. This needs the details.
    pub(crate) fn submitter(&self) -> (&str, &str) {
        self.details().labels.get("alloc-node").and_then(|text| text.rsplit_once(':')).unwrap_or(("(null)", "0"))
    }

    /// Since when a script has been waiting for resources. Slurm has no such time for other jobs.
    pub(crate) fn accrued_ms(&self) -> Option<u64> {
        self.eligible_ms().filter(|_| self.request.script)
    }

    /// When the scheduler last considered it, which it does all the time while the job waits.
    pub(crate) fn evaluated_ms(&self) -> u64 {
        self.started_ms().or(self.row.end_ms).unwrap_or(self.now_ms)
    }

    pub(crate) fn over_subscribe(&self) -> &'static str {
        if self.request.exclusive { "NO" } else { "OK" }
    }

    /// The real start, as opposed to an expected one.
    pub(super) fn started_ms(&self) -> Option<u64> {
        self.row.start_ms.filter(|_| self.row.state != State::Pending)
    }

    /// The real end, or else the end by the time limit.
    pub(crate) fn expected_end_ms(&self) -> Option<u64> {
        let limit_ms = self.request.time_limit_seconds.and_then(|seconds| seconds.checked_mul(1000));
        self.row.end_ms.or_else(|| self.row.start_ms?.checked_add(limit_ms?)?.checked_add(self.suspended_ms()))
    }

    pub(super) fn suspended_ms(&self) -> u64 {
        self.row.run.as_ref().map_or(0, |run| run.suspended_ms)
    }

    /// Since when it may start. The end of a hold or dependency is not recorded, so this is the submission afterwards.
    pub(crate) const fn eligible_ms(&self) -> Option<u64> {
        match self.row.reason {
            reason if reason.is_hold() => None,
            Reason::Dependency | Reason::DependencyNeverSatisfied | Reason::JobArrayTaskLimit => None,
            Reason::BeginTime => self.row.start_ms,
            _ => Some(self.row.submitted_ms),
        }
    }

    /// The seconds that it has run: the difference of the start and end as they are printed, without suspensions.
    pub(crate) fn elapsed(&self) -> u64 {
        self.started_ms()
            .map_or(0, |start| (self.row.end_ms.unwrap_or(self.now_ms) / 1000).saturating_sub(start / 1000))
            .saturating_sub(self.suspended_ms() / 1000)
    }

    /// The seconds that it has waited.
    pub(super) fn waited(&self) -> u64 {
        self.evaluated_ms().saturating_sub(self.row.submitted_ms) / 1000
    }

    /// The seconds until its time limit.
    pub(super) fn time_left(&self) -> Option<u64> {
        self.request.time_limit_seconds.map(|limit| limit.saturating_sub(self.elapsed()))
    }

    /// The exit code and the signal.
    pub(crate) fn exit(&self) -> (i32, i32) {
        match self.row.state {
            State::Ended(Outcome::OutOfMemory) => (0, OUT_OF_MEMORY),
            _ => self.row.run.as_ref().map_or((0, 0), |run| (run.exit_code, run.signal)),
        }
    }

    /// The exit code and the signal as `wait` combines them.
    pub(super) fn wait_status(&self) -> i32 {
        let (code, signal) = self.exit();
        (code << 8) | signal
    }

    /// The highest status of its steps, likewise.
    pub(super) fn derived_status(&self) -> i32 {
        self.row.run.as_ref().map_or(0, |run| run.step_status)
    }

    /// The same as `CODE:SIGNAL`.
    pub(crate) fn derived_exit(&self) -> String {
        format!("{}:{}", self.derived_status() >> 8, self.derived_status() & 0xff)
    }

    pub(super) fn consumed(&self) -> Option<ResourceUsage> {
        self.row.run.as_ref()?.consumed
    }

    /// The way to its processes. None unless it runs.
    pub(crate) async fn allocation(&self, client: &BatchClient) -> Result<Option<Allocation>, Failure> {
        if !matches!(self.row.state, State::Running | State::Completing) {
            return Ok(None);
        }
        let unsupervised = || {
            Failure::Other(format!(
                "job {} has no steps to signal or measure; submit it with sbatch, srun or salloc",
                self.id()
            ))
        };
        if !self.has_own_number() {
            return Err(unsupervised());
        }
        // A job counts as running while its tasks are still being launched.
        match client.progress(JobId(self.number()), "running").await? {
            Progress::Running { variables } if variables.is_empty() => Err(unsupervised()),
            Progress::Running { variables } if !variables.contains_key(STEP_KEY) => Err(Failure::denied(self.id())),
            Progress::Running { variables } => Ok(Some(Allocation::of(&variables)?)),
            Progress::Waiting | Progress::Over { .. } => Ok(None),
        }
    }
}
