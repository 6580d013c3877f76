//! The records of `scontrol show step`.

use super::{
    arguments::{self, Step, plain_failure},
    entry::{self, INVALID_JOB},
    format::notation::{Units, clock, limit, moment},
    steps::{Named, StepEntry},
};
use crate::{BatchClient, Failure};
use batch_api::listing::{Selection, State};

/// The lines of each running step that an id means, or of all.
pub(crate) async fn fetch(client: &BatchClient, id: Option<&str>) -> Result<Vec<Vec<String>>, Failure> {
    let ids = arguments::ids(&Vec::from_iter(id.map(str::to_owned)))?;
    let states = Some(vec![State::Running, State::Suspended, State::Completing]);
    let selection = Selection { jobs: arguments::targets(&ids), states, steps: true, ..Selection::default() };
    let listing = entry::listing(client, &selection).await?;
    if !listing.unknown.is_empty() {
        return Err(plain_failure(format!("slurm_get_job_steps error: {INVALID_JOB}")));
    }
    let jobs = entry::entries(listing, Units::Exact);
    let named = Named::by(&ids);
    let steps = jobs.iter().flat_map(|job| named.steps_of(job)).filter(|step| step.entry.row.end_ms.is_none());
    Ok(steps.map(|step| lines(&step)).collect())
}

fn lines(StepEntry { step, tasks, entry }: &StepEntry) -> Vec<String> {
    let start = moment(entry.row.start_ms, "Unknown");
    let time_limit = limit(entry.request.time_limit_seconds, clock);
    let cpus = if *step == Step::Batch { 0 } else { entry.amounts().cpus };
    let nodes = entry.nodes();
    let tres = if *step == Step::Batch { "(null)".to_owned() } else { format!("cpu={cpus},node={nodes}") };
    vec![
        format!("StepId={}.{step} UserId={} StartTime={start} TimeLimit={time_limit}", entry.id(), entry.owner().uid),
        format!("State={} Partition={} NodeList={}", entry.row.state.name(), entry.partition(), entry.host_list()),
        format!("Nodes={nodes} CPUs={cpus} Tasks={tasks} Name={} Network=(null)", entry.row.name),
        format!("TRES={tres}"),
        "ResvPorts=(null)".to_owned(),
        "CPUFreqReq=Default".to_owned(),
        "SrunHost:Pid=(null):0".to_owned(),
    ]
}
