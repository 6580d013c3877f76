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
use marathon_lite_core::{
    deployment::{Deployment, render_steps},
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
            let body = json!({
                "steps": render_steps(&plan.steps),
                "changes": changes(&plan),
                "named": named,
                "notes": notes(&plan.notes),
            });
            match call.query.flag("placements", false) {
                true => dry_run::with_placements(api, term, call, plan, body).await,
                false => ok(&body),
            }
        }
        Answer::Killed(_) | Answer::Done | Answer::Volumes(_) => Err(unexpected()),
    }
}

/// Everything that would change, as it was and as it would be; null: it is not there.
pub(super) fn changes(plan: &Deployment) -> Vec<Value> {
    let before = &plan.original;
    let after = &plan.target;
    let groups = after.changed_groups(before).into_iter().filter(is_changed).map(|change| {
        let shown = |group: Option<&Group>| {
            let mut shown = json!({"dependencies": ids(group?)});
            if group?.enforces_role {
                shown["enforceRole"] = true.into();
            }
            Some(shown)
        };
        json!({"group": change.id.as_str(), "before": shown(change.before.as_deref()), "after": shown(change.after.as_deref())})
    });
    let apps = after.changed_apps(before).into_iter().map(|change| {
        let shown = |app: Option<&marathon_lite_core::app::AppDefinition>| app.map(|app| app.render());
        json!({"app": change.id.as_str(), "before": shown(change.before.as_deref()), "after": shown(change.after.as_deref())})
    });
    let pods = after.changed_pods(before).into_iter().map(|change| {
        let shown = |pod: Option<&marathon_lite_core::pods::PodDefinition>| pod.map(|pod| pod.render());
        json!({"pod": change.id.as_str(), "before": shown(change.before.as_deref()), "after": shown(change.after.as_deref())})
    });
    groups.chain(apps).chain(pods).collect()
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

fn ids(group: &Group) -> Vec<&str> {
    group.dependencies.iter().map(|id| id.as_str()).collect()
}
