//! `/v2/deployments`.

pub(crate) mod progress;

use super::{
    Term,
    request::{
        call::{Answered, Call, deployment_result, ok},
        errors::Failure,
    },
    unexpected,
};
use crate::clock;
use axum::{http::StatusCode, response::IntoResponse};
use marathon_lite_api::deployments::{DeploymentStatus, RunningDeployment};
use marathon_lite_core::{
    app::PathId,
    deployment::{Deployment, DeploymentId},
    scheduler::{Answer, Command, View},
};
use serde_json::Value;

/// Answers a request below `/v2/deployments`.
pub(crate) async fn answer(term: &Term, call: &Call) -> Answered {
    match (call.method.as_str(), &call.parts()[2..]) {
        ("GET", []) if call.query.flag("ended", false) => {
            let view = call.view(term);
            // One that reached beyond the caller's groups may be somebody else's. It is only shown to those who know its id.
            let own = view.ended.values().filter(|one| view.visibility.shows(&one.group) && !one.is_empty());
            ok(&own.map(|ended| progress::ended(ended)).collect::<Vec<_>>())
        }
        ("GET", []) => list(&call.view(term)),
        (_, []) => Err(Failure::method("GET, HEAD")),
        ("GET", [id]) => single(&call.view(term), &DeploymentId((*id).to_owned())),
        ("DELETE", [id]) => end(term, call, DeploymentId((*id).to_owned())).await,
        (_, [_]) => Err(Failure::method("GET, HEAD, DELETE")),
        ("POST", [id, "promote"]) => {
            call.ask(term, Command::Promote(DeploymentId((*id).to_owned())), None).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        (_, [_, "promote"]) => Err(Failure::method("POST")),
        _ => Err(Failure::no_such_address()),
    }
}

fn list(view: &View) -> Answered {
    ok(&view.deployments.values().map(|one| render(one, view)).collect::<Vec<Value>>())
}

fn render(deployment: &Deployment, view: &View) -> Value {
    let readiness = |id: &PathId| {
        let app = view.root.app(id);
        app.map(|app| view.readiness_results(app)).unwrap_or_default()
    };
    deployment.render(readiness)
}

/// How far it is, or what became of it. Marathon does not tell.
fn single(view: &View, id: &DeploymentId) -> Answered {
    if let Some(deployment) = view.deployments.get(id) {
        return ok(&DeploymentStatus::Running(RunningDeployment {
            marathon_fields: render(deployment, view),
            progress: progress::progress(deployment, view, clock::timestamp()),
            notes: progress::notes(&deployment.notes),
        }));
    }
    let ended = view.ended.get(id);
    ok(&progress::ended(ended.ok_or_else(|| missing(id))?))
}

fn missing(id: &DeploymentId) -> Failure {
    Failure::not_found(format!("DeploymentPlan {id} does not exist"))
}

/// With force it is only ended; without, another deployment sets back what it changed.
async fn end(term: &Term, call: &Call, id: DeploymentId) -> Answered {
    if !term.view().deployments.contains_key(&id) {
        return Err(missing(&id));
    }
    match call.ask(term, Command::EndDeployment { id, revert: !call.is_forced() }, None).await? {
        Answer::Deployed { deployment, version, .. } => deployment_result(StatusCode::OK, &deployment, version),
        Answer::Done => Ok(StatusCode::ACCEPTED.into_response()),
        Answer::Planned(_) | Answer::Killed(_) | Answer::Volumes(_) => Err(unexpected()),
    }
}
