//! `/v2/rollback`, which Marathon does not have: undoes a release, and keeps the number of instances and the secrets.

use super::{
    Term,
    apply::changes,
    deployments::progress::notes,
    request::{
        call::{Answered, Call, deployment_result, ok, timestamp},
        errors::Failure,
        path::path_id,
    },
    unexpected,
};
use crate::leader::driver::Notice;
use axum::http::StatusCode;
use marathon_lite_api::plans::RollbackPlan;
use marathon_lite_core::{
    app::PathId,
    events::pod_updated,
    run_spec::RunSpec,
    scheduler::{Answer, Command, Edit},
};

/// Answers `POST /v2/rollback/{path}`.
pub(super) async fn answer(term: &Term, call: &Call) -> Answered {
    if call.method != "POST" {
        return Err(Failure::method("POST"));
    }
    let id = call.changeable(path_id(&call.parts()[2..])?)?;
    let version = call.query.first("version").map(timestamp).transpose()?;
    let spec = RunSpec::find(&term.view().root, &id);
    let target = version.or_else(|| Some(term.view().rollback_target(spec.as_ref()?)?.version()));
    let notice =
        spec.map(|spec| if spec.is_pod() { Notice::pod(call, pod_updated) } else { Notice::of_app(call, &id) });
    let edit = Edit::RollBack { id, version };
    let dry_run = call.query.flag("dryRun", false);
    match call.ask(term, Command::Edit { edit, force: call.force(), dry_run }, notice).await? {
        Answer::Deployed { deployment, version, .. } => deployment_result(StatusCode::OK, &deployment, version),
        Answer::Planned(plan) => {
            let unproven = version.map(|version| term.view().unproven_in(&plan, version)).unwrap_or_default();
            ok(&RollbackPlan {
                version: target.map(|version| version.to_string()),
                changes: changes(&plan),
                unproven: unproven.iter().map(PathId::to_string).collect(),
                notes: notes(&plan.notes),
            })
        }
        _ => Err(unexpected()),
    }
}
