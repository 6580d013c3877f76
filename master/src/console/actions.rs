//! The buttons that a viewer may use, and what pressing them does.

use super::context::PageContext;
use access::Permission;
use axum::{http::StatusCode, response::Response};
use master_core::effect::{AgentState, AgentView, FrameworkView, TaskView};
use proffer_proto::v1::{self, operator_service_server::OperatorService};
use proto_types::{
    AgentId, FrameworkId, TaskKey,
    agent::AdminState,
    subject::SubjectKind,
    wording::{count, shell_word},
};
use web_console::{Action, Failure, Fields, go_to, places};

pub(super) const DRAIN: &str = "/ui/actions/drain";
pub(super) const DEACTIVATE: &str = "/ui/actions/deactivate";
pub(super) const REACTIVATE: &str = "/ui/actions/reactivate";
pub(super) const GONE: &str = "/ui/actions/gone";
pub(super) const KILL: &str = "/ui/actions/kill";
pub(super) const TEARDOWN: &str = "/ui/actions/teardown";

type ActionResult = Result<Response, Failure>;

pub(super) fn of_agent(context: &PageContext, id: &AgentId, agent: &AgentView) -> Vec<Action> {
    if !context.request.caller.may(&Permission::Operate) || agent.state == AgentState::Gone {
        return Vec::new();
    }
    let name = &agent.info.hostname;
    let mut actions = Vec::new();
    let button = |label, path, verb, explanation: String| {
        Action::post(label, path, explanation).hidden("agent", id).command(command(context, verb, id, name))
    };
    if agent.duty == AdminState::Active {
        let explanation = format!("No new tasks start on {name}. Its tasks keep running.");
        actions.push(button("Deactivate", DEACTIVATE, "deactivate", explanation).confirm(format!("Deactivate {name}")));
    }
    if agent.duty.drain().is_none() {
        actions.push(Action::link("Drain…", format!("{}/drain", agent_page(id.as_str()))));
    }
    if agent.duty != AdminState::Active {
        let explanation = format!("New tasks start on {name} again. Tasks that are already stopping will still stop.");
        actions.push(button("Reactivate", REACTIVATE, "reactivate", explanation).confirm(format!("Reactivate {name}")));
    }
    if agent.state != AgentState::Connected {
        let tasks = count(agent.tasks.into(), "task");
        let volumes = master_core::problems::volumes_at_stake([agent]).unwrap_or_default();
        let explanation =
            format!("Removes {name} permanently and reports {tasks} as gone. This cannot be undone. {volumes}");
        actions.push(button("Mark as gone", GONE, "gone", explanation).confirm(format!("Remove {name} permanently")));
    }
    actions
}

pub(super) fn drain(context: &PageContext, id: &AgentId, agent: &AgentView) -> Action {
    let name = &agent.info.hostname;
    let tasks = count(agent.tasks.into(), "task");
    let explanation = format!(
        "Moves or stops {tasks} on {name}, and starts no new ones there. Services start their replacements first \
         if there is room."
    );
    Action::post(format!("Drain {name}"), DRAIN, explanation)
        .hidden("agent", id)
        .text("deadline", "Kill remaining tasks after (optional, such as 10m)", "")
        .command(command(context, "drain", id, name))
}

/// The command for an agent, with its hostname unless another agent has the same.
fn command(context: &PageContext, verb: &str, id: &AgentId, hostname: &str) -> String {
    let is_shared = context.snapshot.agents.iter().any(|(other, agent)| other != id && agent.info.hostname == hostname);
    format!("proffer agent {verb} {}", shell_word(if is_shared { id.as_str() } else { hostname }))
}

pub(super) fn of_task(context: &PageContext, key: &TaskKey, task: &TaskView) -> Option<Action> {
    let may = context.request.caller.may(&Permission::Operate) || context.visibility.owns_task(&context.snapshot, key);
    let explanation =
        "Asks the task to stop, and kills it after its grace period. Its framework may start another one.";
    let kill = Action::post("Kill", KILL, explanation).confirm("Kill this task");
    let kill = kill.hidden("framework", &key.framework).hidden("task", &key.task);
    (may && !task.latest.state.is_terminal())
        .then(|| kill.command(format!("proffer kill {}", shell_word(key.task.as_str()))))
}

pub(super) fn of_framework(context: &PageContext, id: &FrameworkId, framework: &FrameworkView) -> Option<Action> {
    let may =
        context.request.caller.may(&Permission::Operate) || context.visibility.owns_framework(&context.snapshot, id);
    let name = &framework.info.name;
    let tasks = count(framework.tasks.into(), "task");
    let explanation = format!("Removes {name} permanently and kills {tasks}. This cannot be undone.");
    let remove = Action::post("Remove", TEARDOWN, explanation).confirm(format!("Remove {name} and kill {tasks}"));
    (may && !framework.removed)
        .then(|| remove.hidden("framework", id).command(format!("proffer teardown {}", shell_word(id.as_str()))))
}

fn agent_page(id: &str) -> String {
    places::path(SubjectKind::Agent, "", id).unwrap_or_default()
}

fn agent_of(fields: &Fields) -> Result<(String, Response), Failure> {
    let id: String = fields.required("agent", "an agent's id")?;
    let back = go_to(&agent_page(&id));
    Ok((id, back))
}

pub(super) async fn start_drain(context: PageContext, fields: Fields) -> ActionResult {
    let (agent_id, back) = agent_of(&fields)?;
    let deadline = fields.get("deadline").map(str::trim).filter(|text| !text.is_empty());
    let deadline = deadline.map(humantime::parse_duration).transpose().map_err(|error| {
        Failure::new(StatusCode::BAD_REQUEST, format!("the deadline must be a time such as 90s or 10m: {error}"))
    })?;
    let deadline_ms = deadline.map(|deadline| u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX));
    let (operators, request) = context.call(v1::DrainAgentRequest { agent_id, deadline_ms, ..Default::default() });
    operators.drain_agent(request).await?;
    Ok(back)
}

pub(super) async fn deactivate(context: PageContext, fields: Fields) -> ActionResult {
    let (agent_id, back) = agent_of(&fields)?;
    let (operators, request) = context.call(v1::DeactivateAgentRequest { agent_id });
    operators.deactivate_agent(request).await?;
    Ok(back)
}

pub(super) async fn reactivate(context: PageContext, fields: Fields) -> ActionResult {
    let (agent_id, back) = agent_of(&fields)?;
    let (operators, request) = context.call(v1::ReactivateAgentRequest { agent_id });
    operators.reactivate_agent(request).await?;
    Ok(back)
}

pub(super) async fn mark_gone(context: PageContext, fields: Fields) -> ActionResult {
    let (agent_id, back) = agent_of(&fields)?;
    let (operators, request) = context.call(v1::MarkAgentGoneRequest { agent_id });
    operators.mark_agent_gone(request).await?;
    Ok(back)
}

pub(super) async fn kill(context: PageContext, fields: Fields) -> ActionResult {
    let framework_id: String = fields.required("framework", "a framework's id")?;
    let task_id: String = fields.required("task", "a task's id")?;
    let page = places::path(SubjectKind::Task, &framework_id, &task_id);
    let (operators, request) = context.call(v1::KillTaskRequest { framework_id, task_id, ..Default::default() });
    operators.kill_task(request).await?;
    Ok(go_to(page.as_deref().unwrap_or("/ui/tasks")))
}

pub(super) async fn teardown(context: PageContext, fields: Fields) -> ActionResult {
    let framework_id = fields.required("framework", "a framework's id")?;
    let (operators, request) = context.call(v1::TeardownFrameworkRequest { framework_id });
    operators.teardown_framework(request).await?;
    Ok(go_to("/ui/frameworks"))
}
