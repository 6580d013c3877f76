//! `/v2/explain`, which Marathon does not have: how an app or pod does, and why it is not as it is wanted.

use super::{
    DryRunContext, Term,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
        path::path_id,
    },
};
use crate::clock;
use marathon_lite_core::{
    app::PathId,
    instances::Restarts,
    run_spec::RunSpec,
    scheduler::{Explanation, View},
};
use serde_json::{Map, Value, json};

/// Answers `GET /v2/explain/{id}`, and `GET /v2/explain`: which apps and pods had to be started again, and how far apps are
/// that run to their end.
pub(crate) async fn answer(dry_runs: &DryRunContext, term: &Term, call: &Call) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET, HEAD"));
    }
    let view = call.view(term);
    let now = clock::timestamp();
    if call.segments.len() == 2 {
        let of_one = |spec: RunSpec| {
            let mut out = Map::new();
            if let Some(ended) = view.ended_runs(&spec) {
                out.insert("runs".to_owned(), runs(ended));
            }
            if let Some(restarted) = view.restarts_of(&spec) {
                out.insert("restarts".to_owned(), restarts(spec.id(), restarted, view.is_restarting(&spec, now)));
            }
            if let Some(failure) = view.given_up(spec.id()) {
                out.insert("failedRelease".to_owned(), failure.reason.as_str().into());
            }
            if view.failing_requests(&spec, now).is_some() {
                out.insert("requestsFail".to_owned(), true.into());
            }
            let warnings = view.warnings(&spec, now);
            if !warnings.is_empty() {
                out.insert("warnings".to_owned(), warnings.into());
            }
            if out.is_empty() {
                return None;
            }
            out.insert("id".to_owned(), spec.id().as_str().into());
            Some(Value::Object(out))
        };
        return ok(&json!({"explanations": view.specs().filter_map(of_one).collect::<Vec<_>>()}));
    }
    let id = call.readable(term, path_id(&call.parts()[2..])?)?;
    let missing = || Failure::not_found(format!("App '{id}' does not exist"));
    let (spec, mut explanation) = RunSpec::find(&view.root, &id).zip(view.explain(&id, now)).ok_or_else(missing)?;
    explanation.reasons.extend(demand_line(dry_runs, term, call, &id).await);
    let mut out = render(&id, &explanation, view.is_restarting(&spec, now));
    if view.failing_requests(&spec, now).is_some() {
        out["requestsFail"] = true.into();
    }
    if let Some(releases) = view.releases_of(&spec) {
        out["releaseState"] = releases.state_name().into();
    }
    if let Some(failure) = view.failed_release(&spec) {
        out["failedRelease"] = failure.reason.as_str().into();
    }
    let warnings = view.warnings(&spec, now);
    if !warnings.is_empty() {
        out["warnings"] = warnings.into();
    }
    if call.query.flag("images", false) {
        out["images"] = images(&view, &id);
    }
    ok(&out)
}

/// For each kept version of an app or pod, the digests of its images. An image without one has its id instead.
fn images(view: &View, id: &PathId) -> Value {
    let of_version = |spec: RunSpec| {
        let images = view.images_of(id, spec.config_version());
        (spec.version().to_string(), images.map(|(_, image)| image.digest.as_deref().unwrap_or(&image.id)).collect())
    };
    Value::Object(view.versions_of(id).map(of_version).collect())
}

/// The master's line about an app's demand: what is kept for it, and who holds the rest.
pub(crate) async fn demand_line(dry_runs: &DryRunContext, term: &Term, call: &Call, id: &PathId) -> Option<String> {
    term.view().queue.get(id)?;
    let why = dry_runs.explainer(term, &call.caller)?.waiting(id.as_str()).await?;
    (!why.room.is_empty()).then(|| format!("{}; {}", why.needs, why.room))
}

fn render(id: &PathId, explanation: &Explanation, is_loop: bool) -> Value {
    let Explanation { summary, reasons, deployments, scaling, is_scaling_up, runs: ended, restarts: restarted } =
        explanation;
    let mut out = json!({"id": id.as_str(), "summary": summary, "reasons": reasons, "deployments": deployments});
    if !scaling.is_empty() {
        out["scaling"] = json!(scaling);
    }
    if *is_scaling_up {
        out["isScalingUp"] = true.into();
    }
    if let Some(ended) = *ended {
        out["runs"] = runs(ended);
    }
    if let Some(restarted) = restarted {
        out["restarts"] = restarts(id, restarted, is_loop);
    }
    out
}

/// `isLoop` says whether instances end again and again right now.
fn restarts(id: &PathId, restarts: &Restarts, is_loop: bool) -> Value {
    json!({"count": restarts.count, "isLoop": is_loop, "last": restarts.last.render(id)})
}

fn runs((succeeded, failed): (u32, u32)) -> Value {
    json!({"succeeded": succeeded, "failed": failed})
}
