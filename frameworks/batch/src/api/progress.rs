//! Tells clients early that a job cannot start, and at once when it starts or ends.

use super::{Failure, caller::Identified};
use crate::term::Term;
use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use batch_api::{JobId, Progress, Submitted};
use batch_core::{Job, View};
use serde::Deserialize;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout_at};
use utoipa::{IntoParams, ToSchema};

/// The longest wait, which is shorter than the timeouts of clients and standbys.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// A request that has waited for a while pauses for this fraction of that time, so that thousands of them cost little.
const PAUSE_DIVISOR: u32 = 50;

/// The greatest age of the list of agents for a job that fits, and for a warning.
const AGES: [Duration; 2] = [Duration::from_secs(30), Duration::from_millis(200)];

/// The longest time that a submission waits for the master.
const MASTER_TIMEOUT: Duration = Duration::from_millis(500);

/// The number of hostnames in the answer to a submission.
const HOSTS_MAX: usize = 4;

/// What a client waits for.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ProgressQuery {
    /// The answer waits until the job runs or is over, but at most 20 seconds. Default: `now`.
    #[param(inline)]
    until: Until,
}

#[derive(Debug, Clone, Copy, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Until {
    #[default]
    Now,
    Running,
    Over,
}

pub(crate) async fn wait(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    Path(id): Path<JobId>,
    Query(ProgressQuery { until }): Query<ProgressQuery>,
) -> Result<Json<Progress>, Failure> {
    let mut views = term.views();
    let start = Instant::now();
    // A client that waits for the end starts no steps.
    let derive_key = (!matches!(until, Until::Over)).then(|| Arc::clone(&term.derive_key));
    let archive = term.archive.clone();
    // The wait ends with the term, which this request must not keep alive.
    drop(term);
    loop {
        let view = Arc::clone(&views.borrow_and_update());
        let view = archive.with_jobs(view, &[id]).await?;
        let progress = view.progress(&caller, id, derive_key.as_ref())?;
        let is_reached = matches!(
            (until, &progress),
            (Until::Now, _) | (_, Progress::Over { .. }) | (Until::Running, Progress::Running { .. })
        );
        if is_reached || start.elapsed() >= WAIT_MAX {
            return Ok(Json(progress));
        }
        sleep(start.elapsed() / PAUSE_DIVISOR).await;
        if !matches!(timeout_at(start + WAIT_MAX, views.changed()).await, Ok(Ok(()))) {
            return Ok(Json(progress));
        }
    }
}

/// The reply to the submission of a waiting job, with all that its submitter should know.
pub(super) async fn submit_reply(term: &Term, job: &Job) -> Submitted {
    let view = term.view();
    let spec = &job.spec;
    let fit = check_agents(term, job).await;
    let warnings = [view.unused_options(spec), view.shortened_grace(spec), spec.home_warning(), fit.warning];
    let warning = warnings.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"));
    Submitted { warning, ..fit }
}

/// The hosts that a job may get, and a warning if they do not suit it. Both stay empty until a master has listed the
/// agents.
async fn check_agents(term: &Term, job: &Job) -> Submitted {
    let mut fit = Submitted { id: job.id, warning: None, hosts: Vec::new() };
    let view = term.view();
    for age in AGES {
        let Some(agents) = term.known_agents(age, MASTER_TIMEOUT).await else { break };
        let agents = agents.iter().map(|agent| &agent.info);
        let unsatisfiable = view.unsatisfiable(job, agents.clone());
        let can_start = unsatisfiable.is_none();
        fit.warning = unsatisfiable.or_else(|| view.unchecked_gpu_model(&job.spec, agents.clone()));
        let admitted = agents.filter(|agent| job.spec.constraints.iter().all(|constraint| constraint.admits(agent)));
        let wanted = if job.spec.slurm.is_some() { HOSTS_MAX } else { 0 };
        fit.hosts = admitted.take(wanted).map(|agent| agent.hostname.clone()).collect();
        if can_start {
            break;
        }
    }
    fit
}

/// What the agents lack for a job that can never start. None if it can, or if no master has listed the agents.
pub(super) async fn shortage(term: &Term, view: &View, job: &Job) -> Option<String> {
    let mut shortage = None;
    for age in AGES {
        let Some(agents) = term.known_agents(age, MASTER_TIMEOUT).await else { break };
        shortage = Some(view.shortage(job, agents.iter().map(|agent| &agent.info))?);
    }
    shortage
}
