//! `scontrol`.

use super::{
    change::{self, Change},
    nodes,
    partitions::{Request, Verb},
    show::{self, Form},
    update,
};
use crate::{
    BatchClient, Failure, SLURM_VERSION,
    failure::print,
    outage::Call,
    report::{
        arguments::{self, plain_failure},
        entry::{self, INVALID_JOB},
    },
};
use batch_api::{
    JobDetail, JobId, Progress,
    listing::{State, Target},
};
use clap::Parser;
use std::time::Duration;

/// The pause between two looks at an array that waits.
const POLL: Duration = Duration::from_millis(500);

const COMMANDS: [&str; 15] = [
    "show",
    "ping",
    "hold",
    "uhold",
    "release",
    "requeue",
    "requeuehold",
    "update",
    "write",
    "version",
    "wait_job",
    "create",
    "delete",
    "suspend",
    "resume",
];

const HELP: &str = "Commands:
  show job|step|node|partition|reservation|licenses [NAME]
  show config
  show hostnames|hostlist|hostlistsorted [HOSTS]
  ping
  wait_job JOB
  hold|uhold|release|requeue|requeuehold|suspend|resume JOBS
  update JobId=JOB SETTING=VALUE...
    Settings: JobName TimeLimit Dependency StartTime ArrayTaskThrottle Requeue Priority Nice Comment Partition Account QOS
    NumTasks NumNodes NumCPUs CPUsPerTask TasksPerNode MinMemoryNode MinMemoryCPU Gres Licenses ReservationName
  update NodeName=NODES State=DRAIN|DOWN|RESUME [Reason=TEXT]
  create|update|delete PartitionName=NAME [SETTING=VALUE...]
    Settings: Nodes Default DefaultTime MaxTime MaxNodes DefMemPerCPU PriorityTier AllowAccounts State PreemptMode
    GraceTime
  create|update|delete ReservationName=NAME [SETTING=VALUE...]
    Settings: StartTime EndTime Duration Nodes Users Accounts
  create|update|delete LicenseName=NAME [Total=NUMBER]
  write batch_script JOB [FILE|-]";

/// Show and change jobs, agents, partitions, reservations and licences
#[derive(Debug, Parser)]
#[command(after_help = HELP)]
struct Options {
    /// A command and its arguments
    #[arg(required = true)]
    command: Vec<String>,
    /// Print each record on one line
    #[arg(short, long)]
    oneliner: bool,
    /// Also print a job's derived exit code, and its resources on each agent
    #[arg(short, long)]
    details: bool,
    /// Print jobs, agents or partitions as JSON
    #[arg(long)]
    json: bool,
    #[arg(short = 'M', long = "clusters", hide = true)]
    _clusters: Option<String>,
    #[arg(short = 'a', long = "all", hide = true, short_aliases = ['Q', 'v'])]
    #[arg(aliases = ["quiet", "verbose", "hide", "local", "federation"])]
    _without_effect: bool,
}

/// The first keyword that starts with this word, in any case.
pub(super) fn keyword(word: &str, keywords: &[&'static str]) -> Option<&'static str> {
    let word = word.to_ascii_lowercase();
    // Two letters would not tell `release` from `requeue`.
    keywords.iter().copied().find(|keyword| word.len() > 2 && keyword.starts_with(&word))
}

/// Runs one command, and returns the exit code.
pub(crate) async fn scontrol(arguments: &[String]) -> Result<i32, Failure> {
    let Options { command, oneliner, json, details, .. } = arguments::parse("scontrol", arguments)?;
    let client = BatchClient::from_environment()?;
    let name = &command[0];
    let words = &command[1..];
    if let Some(verb @ ("hold" | "uhold" | "release" | "requeue" | "requeuehold" | "suspend" | "resume")) =
        keyword(name, &COMMANDS)
    {
        proffer_client::purpose::state(&format!("{verb} job"));
    }
    match keyword(name, &COMMANDS) {
        Some("ping") => show::ping(&client).await,
        Some("version") => print(&format!("slurm {SLURM_VERSION}\n")).map(|()| 0),
        Some(name) if words.is_empty() => Err(plain_failure(format!("too few arguments for keyword:{name}"))),
        Some("show") => show::show(&client, &words[0], &words[1..], Form { oneliner, json, details }).await.map(|()| 0),
        Some("hold") => change::apply(&client, words, &Change::Hold).await,
        Some("uhold") => change::apply(&client, words, &Change::UserHold).await,
        Some("release") => change::apply(&client, words, &Change::Release).await,
        Some("requeue") => change::apply(&client, words, &Change::Requeue).await,
        Some("requeuehold") => change::apply(&client, words, &Change::RequeueHold).await,
        Some(verb @ ("suspend" | "resume")) => change::suspend(words, verb == "suspend").await,
        Some("update") => update(&client, words).await,
        Some("create") => change_policy(&client, words, Verb::Create).await,
        Some("delete") => change_policy(&client, words, Verb::Delete).await,
        Some("wait_job") => wait_job(&client, &words[0]).await.map(|()| 0),
        Some("write") => {
            write_script(&client, words).await.map(|()| 0).map_err(|failure| failure.during(Call::LoadScript))
        }
        _ => Err(plain_failure(format!("invalid keyword: {name}; Proffer supports {}", COMMANDS.join(", ")))),
    }
}

/// Updates the kind of thing that the words name. A job's settings may also name a partition or a reservation.
async fn update(client: &BatchClient, words: &[String]) -> Result<i32, Failure> {
    let has = |name| words.iter().any(|word| keyword(word.split('=').next().unwrap_or(word), &[name]).is_some());
    // `Nodes` is no abbreviation of it.
    if has("nodename") {
        return nodes::update(client, words).await;
    }
    if !has("jobid")
        && let Some(request) = Request::read(words)?
    {
        return request.run(client, Verb::Update).await;
    }
    proffer_client::purpose::state("update job");
    update::update(client, words).await
}

async fn change_policy(client: &BatchClient, words: &[String], verb: Verb) -> Result<i32, Failure> {
    let unknown = || Failure::Other("name a PartitionName, a ReservationName or a LicenseName".to_owned());
    Request::read(words)?.ok_or_else(unknown)?.run(client, verb).await
}

/// Waits until a job runs, or the first of the named elements of an array. Fails if it has ended.
async fn wait_job(client: &BatchClient, id: &str) -> Result<(), Failure> {
    let target: Target = id.parse().map_err(|_| plain_failure(format!("Invalid job_id {id}")))?;
    let ended = || plain_failure(format!("scontrol: Job {id} no longer running"));
    let mut parts = entry::find(client, &target).await?;
    loop {
        let first = parts.iter().find(|part| part.row.state == State::Running);
        let part = match first.or_else(|| parts.iter().find(|part| part.row.state == State::Pending)) {
            Some(part) => part,
            None if parts.is_empty() => return Err(plain_failure(format!("scontrol: Problem running job {id}"))),
            None => return Err(ended()),
        };
        if part.has_own_number() && (first.is_some() || parts.len() == 1) {
            // The number of an array's last element also stands for the array, so only the list shows that element's end.
            match client.progress(JobId(part.number()), "running").await {
                Ok(Progress::Running { .. }) => return Ok(()),
                Ok(Progress::Over { .. }) => return Err(ended()),
                Err(refusal) if !refusal.is_passing() => return Err(refusal.into()),
                Ok(Progress::Waiting) | Err(_) => {}
            }
        } else if first.is_some() {
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
        match entry::find(client, &target).await {
            Ok(listed) => parts = listed,
            Err(Failure::Outage(_)) => {}
            Err(failure) => return Err(failure),
        }
    }
}

async fn write_script(client: &BatchClient, words: &[String]) -> Result<(), Failure> {
    let Some(id) = keyword(&words[0], &["batch_script"]).and(words.get(1)) else {
        return Err(Failure::Other(format!(
            "`write {}` is not supported; use `write batch_script JOB [FILE]`",
            words[0]
        )));
    };
    let failed = |why| plain_failure(format!("job script retrieval failed: {why}"));
    let target: Target = id.parse().map_err(|_| failed(INVALID_JOB))?;
    let found = entry::find(client, &target).await?.pop().ok_or_else(|| failed(INVALID_JOB))?;
    let job = found.row.job;
    let why = if found.request.script { "Access/permission denied" } else { "the job has no script" };
    let detail: JobDetail = client.get(&[&job.to_string()], &[("brief", "true".to_owned())]).await?;
    let script = detail.spec.script.ok_or_else(|| failed(why))?;
    let file = words.get(2).cloned().unwrap_or_else(|| format!("slurm-{}.sh", target.number));
    if file == "-" {
        return print(&script);
    }
    std::fs::write(&file, script.as_bytes())
        .map_err(|error| Failure::Other(format!("cannot write {file}: {error}")))?;
    print(&format!("batch script for job {} written to {file}\n", target.number))
}
