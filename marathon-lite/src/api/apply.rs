//! `/v2/apply`, which Marathon does not have: apps, groups and pods become what documents say, all at once.

use super::{
    Api, Term,
    deployments::progress::notes,
    dry_run,
    request::{
        call::{Answered, Call, deployment_result, ok},
        errors::Failure,
    },
    unexpected,
};
use crate::leader::driver::Notice;
use axum::http::StatusCode;
use marathon_lite_api::plans::{ApplyPlan, Kind, PlannedChange};
use marathon_lite_core::{
    deployment::{Deployment, Step},
    group::{Changed, Group},
    scheduler::{Answer, Command, Edit},
};
use serde_json::{Value, json};

/// Answers `PUT /v2/apply`. A dry run with `placements=true` also says where new instances would run.
pub(crate) async fn answer(api: &Api, term: &Term, call: &Call) -> Answered {
    if call.method != "PUT" || call.segments.len() > 2 {
        return Err(Failure::method("PUT"));
    }
    let dry_run = call.query.flag("dryRun", false);
    let edit = Edit::Apply(call.json()?);
    let named: Vec<String> = edit.named().specs.iter().map(ToString::to_string).collect();
    let notice = Notice::app(call, &edit);
    let command = Command::Edit { edit, force: call.force(), dry_run };
    match call.ask(term, command, Some(notice)).await? {
        Answer::Deployed { deployment, version, .. } => deployment_result(StatusCode::OK, &deployment, version),
        Answer::Planned(plan) => {
            let body = ApplyPlan {
                steps: plan.steps.iter().map(Step::render).collect(),
                changes: changes(&plan),
                named: Some(named),
                notes: notes(&plan.notes),
                placements: None,
                placements_error: None,
            };
            match call.query.flag("placements", false) {
                true => dry_run::with_placements(api, term, call, plan, body).await,
                false => ok(&body),
            }
        }
        Answer::Killed(_) | Answer::Done | Answer::Volumes(_) => Err(unexpected()),
    }
}

/// Every group, app and pod that a plan would change.
pub(super) fn changes(plan: &Deployment) -> Vec<PlannedChange> {
    let before = &plan.original;
    let after = &plan.target;
    let mut changes = Vec::new();
    for group in after.changed_groups(before).into_iter().filter(is_changed) {
        changes.push(planned_change(Kind::Group, &group, render_group));
    }
    for app in after.changed_apps(before) {
        changes.push(planned_change(Kind::App, &app, |app| app.render().into()));
    }
    for pod in after.changed_pods(before) {
        changes.push(planned_change(Kind::Pod, &pod, |pod| pod.render().into()));
    }
    changes
}

fn planned_change<T>(kind: Kind, change: &Changed<T>, render: impl Fn(&T) -> Value) -> PlannedChange {
    let before = change.before.as_deref().map(&render);
    let after = change.after.as_deref().map(&render);
    PlannedChange::new(kind, change.id.to_string(), before, after)
}

/// A group's own settings, without its members.
fn render_group(group: &Group) -> Value {
    let dependencies: Vec<&str> = group.dependencies.iter().map(|id| id.as_str()).collect();
    let mut shown = json!({"dependencies": dependencies});
    if group.enforces_role {
        shown["enforceRole"] = true.into();
    }
    shown
}

/// Groups get a new version whenever something in them changes; that alone is no change.
fn is_changed(change: &Changed<Group>) -> bool {
    match (&change.before, &change.after) {
        (Some(before), Some(after)) => {
            before.dependencies != after.dependencies || before.enforces_role != after.enforces_role
        }
        _ => true,
    }
}
