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
use marathon_lite_api::{
    WithJson,
    explanations::{BriefExplanation, Explanation, ExplanationList, Restarts, Runs},
};
use marathon_lite_core::{
    app::{PathId, Timestamp},
    instances,
    run_spec::RunSpec,
    scheduler::View,
};
use std::collections::BTreeMap;

/// Answers `GET /v2/explain` and `GET /v2/explain/{id}`.
pub(crate) async fn answer(dry_runs: &DryRunContext, term: &Term, call: &Call) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET, HEAD"));
    }
    let view = call.view(term);
    let now = clock::timestamp();
    if call.segments.len() == 2 {
        let explanations = view.specs().filter_map(|spec| listed(&view, &spec, now)).map(WithJson::new);
        return ok(&ExplanationList { explanations: explanations.collect() });
    }
    let id = call.readable(term, path_id(&call.parts()[2..])?)?;
    let missing = || Failure::not_found(format!("App '{id}' does not exist"));
    let (spec, mut explanation) = RunSpec::find(&view.root, &id).zip(view.explain(&id, now)).ok_or_else(missing)?;
    explanation.reasons.extend(demand_line(dry_runs, term, call, &id).await);
    let brief = BriefExplanation {
        id: id.to_string(),
        runs: explanation.runs.map(runs),
        restarts: explanation.restarts.map(|restarted| restarts(&view, &spec, &restarted, now)),
        failed_release: view.failed_release(&spec).map(|failure| failure.reason.clone()),
        requests_fail: view.failing_requests(&spec, now).is_some(),
        warnings: view.warnings(&spec, now),
    };
    ok(&Explanation {
        brief,
        summary: explanation.summary,
        reasons: explanation.reasons,
        deployments: explanation.deployments,
        scaling: explanation.scaling,
        is_scaling_up: explanation.is_scaling_up,
        is_migrating: explanation.is_migrating,
        release_state: view.releases_of(&spec).map(|releases| releases.state_name().to_owned()),
        images: call.query.flag("images", false).then(|| images(&view, &id)),
    })
}

/// An app or pod in the list, unless it has nothing to report.
fn listed(view: &View, spec: &RunSpec, now: Timestamp) -> Option<BriefExplanation> {
    let facts = BriefExplanation {
        id: String::new(),
        runs: view.ended_runs(spec).map(runs),
        restarts: view.restarts_of(spec).map(|restarted| restarts(view, spec, restarted, now)),
        failed_release: view.given_up(spec.id()).map(|failure| failure.reason.clone()),
        requests_fail: view.failing_requests(spec, now).is_some(),
        warnings: view.warnings(spec, now),
    };
    (facts != BriefExplanation::default()).then(|| BriefExplanation { id: spec.id().to_string(), ..facts })
}

/// For each kept version of an app or pod, the digests of its images. An image without one has its id instead.
fn images(view: &View, id: &PathId) -> BTreeMap<String, Vec<String>> {
    let of_version = |spec: RunSpec| {
        let images = view.images_of(id, spec.config_version());
        let digests = images.map(|(_, image)| image.digest.as_deref().unwrap_or(&image.id).to_owned());
        (spec.version().to_string(), digests.collect())
    };
    view.versions_of(id).map(of_version).collect()
}

/// The master's line about an app's demand: what is kept for it, and who holds the rest.
pub(crate) async fn demand_line(dry_runs: &DryRunContext, term: &Term, call: &Call, id: &PathId) -> Option<String> {
    term.view().queue.get(id)?;
    let why = dry_runs.explainer(term, &call.caller)?.waiting(id.as_str()).await?;
    (!why.room.is_empty()).then(|| format!("{}; {}", why.needs, why.room))
}

fn restarts(view: &View, spec: &RunSpec, restarts: &instances::Restarts, now: Timestamp) -> Restarts {
    Restarts { count: restarts.count, is_loop: view.is_restarting(spec, now), last: restarts.last.render(spec.id()) }
}

const fn runs((succeeded, failed): (u32, u32)) -> Runs {
    Runs { succeeded, failed }
}
