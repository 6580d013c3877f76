//! `scancel`.

use crate::{
    BatchClient, Failure, Refusal,
    options::values::SignalNumber,
    outage::Call,
    report::{
        arguments::{self, Id, Step, plain_failure},
        entry::{self, Entry, INVALID_JOB},
        users,
    },
};
use batch_api::{
    Changed, JobId, Update,
    listing::{Part, Selection, State},
};
use batch_steps::protocol::messages::SignalScope;
use clap::Parser;
use nix::sys::signal::Signal;
use reqwest::Method;
use std::collections::BTreeSet;
use tokio::task::JoinSet;

const KILL: i32 = Signal::SIGKILL as i32;

/// Requests that are sent at a time, so that the framework stores them together.
const REQUESTS_MAX: usize = 32;

/// Cancel or signal jobs and steps. A job must match all filters
#[derive(Debug, Parser)]
struct Options {
    /// Jobs or steps: 12, 12_3, 12_[1-5] or 12.0
    ids: Vec<String>,
    /// Only jobs with this name
    #[arg(short, long, alias = "jobname", env = "SCANCEL_NAME")]
    name: Option<String>,
    /// Only jobs of this user. Default: yours, unless you are root or give job ids
    #[arg(short, long, env = "SCANCEL_USER")]
    user: Vec<String>,
    /// Only your jobs
    #[arg(long)]
    me: bool,
    /// Only jobs in this state: PENDING or RUNNING
    #[arg(short = 't', long, env = "SCANCEL_STATE")]
    state: Vec<String>,
    /// Only jobs that were submitted to this partition
    #[arg(short, long, env = "SCANCEL_PARTITION")]
    partition: Vec<String>,
    /// Only jobs of this account
    #[arg(short = 'A', long, env = "SCANCEL_ACCOUNT")]
    account: Vec<String>,
    /// Only jobs with this QOS label
    #[arg(short, long, env = "SCANCEL_QOS")]
    qos: Vec<String>,
    /// Only jobs with this wckey
    #[arg(long, env = "SCANCEL_WCKEY")]
    wckey: Vec<String>,
    /// Only jobs on these agents
    #[arg(short = 'w', long)]
    nodelist: Option<String>,
    /// Send this signal to the steps instead of cancelling the job. KILL cancels it without a grace period
    #[arg(short, long)]
    signal: Option<String>,
    /// Signal only the script
    #[arg(short, long)]
    batch: bool,
    /// Signal the script and its children
    #[arg(short, long)]
    full: bool,
    /// Do not report jobs that have ended
    #[arg(short = 'Q', long)]
    quiet: bool,
    /// Print each cancelled job
    #[arg(short, long)]
    verbose: bool,
    #[arg(short = 'M', long = "clusters", hide = true)]
    _clusters: Option<String>,
    #[arg(short = 'H', long = "hurry", alias = "ctld", hide = true)]
    _without_effect: bool,
}

impl Options {
    /// The filters, without the ids.
    fn filters(&self) -> Result<Selection, Failure> {
        let labels =
            [("partition", &self.partition), ("account", &self.account), ("qos", &self.qos), ("wckey", &self.wckey)];
        Ok(Selection {
            users: users::selected(&self.user, self.me),
            names: self.name.iter().cloned().collect(),
            labels: arguments::labels(&labels),
            hosts: arguments::hosts(self.nodelist.as_deref())?,
            states: arguments::states(&self.state)?,
            ..Selection::default()
        })
    }

    /// The jobs that match these ids and the filters, and have not ended.
    async fn select(&self, client: &BatchClient, ids: &[Id]) -> Result<Vec<Entry>, Failure> {
        let mut selection = Selection { jobs: arguments::targets(ids), ..self.filters()? };
        selection.states.get_or_insert(State::LIVE.to_vec()).retain(|state| State::LIVE.contains(state));
        // In Slurm, `scancel --name test` cannot hit the jobs of other users.
        if ids.is_empty() && selection.users.is_empty() {
            selection.users = users::usual(client).await?;
        }
        entry::fetch(client, &selection).await
    }

    async fn cancel(&self, client: &BatchClient, ids: &[Id]) -> Result<(), Failure> {
        let entries = self.select(client, ids).await?;
        let named: BTreeSet<JobId> =
            ids.iter().filter(|id| id.target.elements.is_none()).map(|id| id.target.number).collect();
        let splits_arrays = !self.state.is_empty() || self.nodelist.is_some();
        let mut pending = Vec::new();
        let mut running = Vec::new();
        // Later and pending jobs go first, or the end of the others would start them.
        for parts in entries.chunk_by(|one, next| one.row.job == next.row.job).rev() {
            let job = parts[0].row.job;
            let requests =
                if parts.iter().any(|part| part.row.state == State::Pending) { &mut pending } else { &mut running };
            if parts[0].row.part == Part::Whole || (!splits_arrays && (ids.is_empty() || named.contains(&job))) {
                requests.push((job, None));
            } else {
                requests.extend(entry::index_lists(parts).into_iter().map(|some| (job, Some(some))));
            }
        }
        if self.verbose {
            entries.iter().for_each(|job| eprintln!("scancel: Terminating job {}", job.id()));
        }
        for requests in pending.chunks(REQUESTS_MAX).chain(running.chunks(REQUESTS_MAX)) {
            let at_once = self.signal.is_some();
            let sent: JoinSet<_> =
                requests.iter().map(|(job, some)| delete(client.clone(), *job, some.clone(), at_once)).collect();
            sent.join_all().await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    /// Signals the jobs of one id, or all that match the filters. Reports failures, and returns the exit code.
    async fn send(&self, client: &BatchClient, id: Option<&Id>, signal: i32) -> Result<i32, Failure> {
        let jobs = self.select(client, id.map(std::slice::from_ref).unwrap_or_default()).await?;
        let mut code = 0;
        let mut is_found = false;
        for job in &jobs {
            match self.send_to(client, job, id.and_then(|id| id.step), signal).await {
                Ok(was_sent) => is_found |= was_sent,
                Err(failure) => {
                    code = failure.report("scancel");
                    is_found = true;
                }
            }
        }
        let is_pending = jobs.iter().any(|job| job.row.state == State::Pending);
        let Some(id) = id.filter(|_| !is_found && (is_pending || !self.quiet)) else { return Ok(code) };
        let why = if is_pending { "Job is pending execution" } else { INVALID_JOB };
        Ok(Failure::Other(format!("Kill job error on job id {}: {why}", id.text)).report("scancel"))
    }

    /// Returns false if the job or step does not run.
    async fn send_to(
        &self,
        client: &BatchClient,
        job: &Entry,
        step: Option<Step>,
        signal: i32,
    ) -> Result<bool, Failure> {
        let Some(allocation) = job.allocation(client).await? else { return Ok(false) };
        if step.is_some() && !allocation.usage().await?.iter().any(|(_, task)| Some(Step::of(task)) == step) {
            return Ok(false);
        }
        let scope = match step {
            Some(Step::Numbered(number)) => SignalScope::Step(number),
            None if self.full && job.request.script => SignalScope::All,
            None if !self.batch => SignalScope::Steps,
            _ => SignalScope::Script,
        };
        allocation.signal(signal, scope).await?;
        Ok(true)
    }
}

async fn delete(client: BatchClient, job: JobId, elements: Option<String>, at_once: bool) -> Result<(), Refusal> {
    if at_once && let Ok(elements) = elements.as_deref().map(str::parse).transpose() {
        // A framework of an earlier release can only cancel with the job's grace period.
        if client.try_update(job, &Update { kill: true, elements, ..Update::default() }).await? {
            return Ok(());
        }
        eprintln!("scancel: warning: job {job} keeps its grace period; upgrade the batch framework");
    }
    let query = elements.map(|elements| ("elements", elements));
    client.ask::<Changed>(Method::DELETE, &[&job.to_string()], query.as_slice(), None).await.map(drop)
}

/// Cancels or signals jobs, and returns the exit code.
pub(crate) async fn scancel(arguments: &[String]) -> Result<i32, Failure> {
    proffer_client::purpose::state("cancel job");
    let options: Options = arguments::parse("scancel", arguments)?;
    let read = |name: &str| name.parse().map_err(|_| plain_failure(format!("Unknown job signal: {name}")));
    let SignalNumber(signal) = options.signal.as_deref().map_or(Ok(SignalNumber(KILL)), read)?;
    let client = BatchClient::from_environment()?;
    let ids = arguments::ids(&options.ids)?;
    if ids.is_empty() {
        // An empty id comes from an unset variable, and must not widen the selection.
        if !options.ids.is_empty() || options.filters()? == Selection::default() {
            return Err(Failure::Other("No job identification provided".to_owned()));
        }
        return if signal == KILL {
            options.cancel(&client, &[]).await.map(|()| 0)
        } else {
            options.send(&client, None, signal).await
        };
    }
    let (cancelled, signalled): (Vec<Id>, Vec<Id>) =
        ids.into_iter().partition(|id| signal == KILL && id.step.is_none());
    if let Some(first) = cancelled.first() {
        let call = Call::Cancel(first.text.clone());
        options.cancel(&client, &cancelled).await.map_err(|failure| failure.during(call))?;
    }
    let mut code = 0;
    for id in &signalled {
        code = code.max(options.send(&client, Some(id), signal).await?);
    }
    Ok(code)
}
