//! `proffer why`.

mod served;

use crate::{
    lookup::{Object, Owner, Scope, Tasks, agent_name, look_up, search_tasks},
    master_option::MasterOption,
    output,
};
use anyhow::{Result, anyhow, bail};
use clap::Args;
use proffer_framework::{
    Explanation, Refusal,
    operator::{Operator, OperatorError, v1},
};
use serde_json::Value;
use served::{Outage, Served, explain_served};
use std::process::ExitCode;

/// What `why` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// An agent, framework, task, role, app, pod or job, by id or name, or as FRAMEWORK/TASK or POD/CONTAINER.
    subject: String,
}

/// An explanation, for people and for programs.
struct Explained {
    text: String,
    json: Value,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let explained = explain(&mut operator, &options.subject).await?;
    if options.json {
        output::Output::new(true).value(&explained.json)?;
    } else {
        output::text(&explained.text)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Asks about whatever has this name.
async fn explain(operator: &mut Operator, subject: &str) -> Result<Explained> {
    let mut served = None;
    if subject.starts_with('/') {
        match explain_served(operator, subject, None).await? {
            Served::Explained(explained) => return Ok(explained),
            unexplained @ Served::Unexplained(_) => served = Some(unexplained),
        }
    }
    match Box::pin(look_up(operator, subject, Scope::All)).await? {
        Some(Object::Framework(framework)) => return Ok(operator.explain_framework(&framework.id).await?.into()),
        Some(Object::Agent(agent)) => return explain_agent(operator, &agent).await,
        Some(Object::Tasks(tasks)) if tasks.is_by_id => return explain_tasks(operator, &tasks, subject).await,
        // A waiting app or job of this name has no tasks, so its framework is asked first.
        Some(Object::Tasks(_)) | None => {}
    }
    let missing = match explain_task_or_role(operator, subject).await? {
        TaskOrRole::Explained(explained) => return Ok(explained),
        TaskOrRole::Missing(error) => error,
    };
    let served = match served {
        Some(served) => served,
        None => explain_served(operator, subject, None).await?,
    };
    match served {
        Served::Explained(explained) => Ok(explained),
        Served::Unexplained(outages) => explain_by_task_name(operator, subject, outages, missing).await,
    }
}

/// What the master says about a name as a task's id or as a role.
enum TaskOrRole {
    Explained(Explained),
    /// The error to show if no framework has the name either.
    Missing(anyhow::Error),
}

/// The master also knows tasks that are no longer listed. Without `view`, it refuses unknown names too, but the name
/// may still be the caller's job or app.
async fn explain_task_or_role(operator: &mut Operator, subject: &str) -> Result<TaskOrRole> {
    let mut refusal = None;
    match operator.explain_task(subject).await {
        Err(error @ OperatorError::Refused(Refusal::Unauthorized(_))) => refusal = Some(error),
        Err(OperatorError::Refused(Refusal::NotFound(_) | Refusal::Invalid { .. })) => {}
        answer => return Ok(TaskOrRole::Explained(answer?.into())),
    }
    match operator.explain_role(subject).await {
        Err(error @ OperatorError::Refused(Refusal::Unauthorized(_))) => refusal = refusal.or(Some(error)),
        Err(OperatorError::Refused(Refusal::NotFound(_) | Refusal::Invalid { .. })) => {}
        answer => return Ok(TaskOrRole::Explained(answer?.into())),
    }
    Ok(TaskOrRole::Missing(match refusal {
        Some(refusal) => refusal.into(),
        None => anyhow!("there is no agent, framework, task, role, app or job {subject}"),
    }))
}

/// Explains the tasks of a name that no framework has explained. Without such tasks, this fails with the first outage,
/// or else with `missing`.
async fn explain_by_task_name(
    operator: &mut Operator,
    subject: &str,
    outages: Vec<Outage>,
    missing: anyhow::Error,
) -> Result<Explained> {
    let Some(tasks) = search_tasks(operator, subject, Scope::Tasks).await? else {
        return Err(outages.into_iter().next().map_or(missing, |outage| outage.error));
    };
    let (own, others): (Vec<_>, Vec<_>) = outages.iter().partition(|outage| outage.framework == tasks.framework);
    for outage in others {
        eprintln!("proffer: warning: {}", outage.error);
    }
    let Some(outage) = own.first() else { return explain_tasks(operator, &tasks, subject).await };
    warn_of(outage);
    explain_first_task(operator, &tasks, subject).await
}

async fn explain_agent(operator: &mut Operator, agent: &v1::AgentRecord) -> Result<Explained> {
    match operator.explain_agent(&agent.id).await {
        // Masters of earlier versions do not know the question.
        Err(OperatorError::Refused(Refusal::Invalid { .. })) => {
            bail!("this master cannot explain agents; `proffer agents` shows the state of {}", agent_name(agent))
        }
        answer => Ok(answer?.into()),
    }
}

/// Explains a job, the app or pod of several tasks, or else one task.
async fn explain_tasks(operator: &mut Operator, tasks: &Tasks, name: &str) -> Result<Explained> {
    let owner = match &tasks.owner {
        Owner::Job(number) if tasks.is_open() => Some(number),
        Owner::App(path) if tasks.current().len() > 1 => Some(path),
        _ => None,
    };
    if let Some(owner) = owner {
        match explain_served(operator, owner, Some(&tasks.framework)).await? {
            Served::Explained(explained) => return Ok(explained),
            Served::Unexplained(outages) => {
                if let Some(outage) = outages.first() {
                    warn_of(outage);
                }
            }
        }
    }
    explain_first_task(operator, tasks, name).await
}

/// Says that a task's state stands in for the answer of its framework. Its job or app may be in another state.
fn warn_of(outage: &Outage) {
    eprintln!("proffer: warning: {}. The master only knows this about a task of that name:", outage.error);
}

async fn explain_first_task(operator: &mut Operator, tasks: &Tasks, name: &str) -> Result<Explained> {
    Ok(operator.explain_task(&format!("{}/{}", tasks.framework, tasks.first(name).id)).await?.into())
}

impl From<Explanation> for Explained {
    fn from(explanation: Explanation) -> Self {
        Self { text: describe(&explanation), json: json(&explanation) }
    }
}

/// The explanation for people.
pub fn describe(explanation: &Explanation) -> String {
    let mut text = explanation.summary.clone();
    // A summary often holds the weightiest reasons word by word.
    for reason in explanation.reasons.iter().filter(|reason| !explanation.summary.contains(&reason.message)) {
        text.push_str("\n  ");
        text.push_str(&reason.message);
    }
    text
}

fn json(explanation: &Explanation) -> Value {
    let reasons: Vec<_> = explanation
        .reasons
        .iter()
        .map(|reason| serde_json::json!({ "code": reason.code, "message": reason.message, "agents": reason.agents }))
        .collect();
    serde_json::json!({ "summary": explanation.summary, "reasons": reasons })
}
