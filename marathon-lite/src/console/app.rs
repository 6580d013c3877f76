//! The page of one app or pod.

use super::{
    PageContext, actions, definition, group_path, instances, output, page_path, requests, state::AppState, volumes,
};
use axum::response::Response;
use marathon_lite_core::{app::PathId, run_spec::RunSpec};
use proto_types::{
    problem::{Problem, ProblemKind},
    subject::SubjectKind,
};
use web_console::{Body, Cell, Failure, Page, Section, Tone};

/// The page of an app or pod that the viewer may see. `demand` is the master's line about its waiting instances.
///
/// # Errors
/// It does not exist, and the history knows nothing of it.
pub(super) async fn page(context: &PageContext<'_>, id: &PathId, demand: Option<String>) -> Result<Response, Failure> {
    let PageContext { view, cluster, now, .. } = context;
    let Some(spec) = RunSpec::find(&view.root, id) else { return removed(context, id).await };
    let subject = view.subject(SubjectKind::App, id);
    let (events, charts, usage) = tokio::join!(
        context.events(&subject),
        cluster.charts(&subject),
        cluster.usage(SubjectKind::Task, context.framework(), Some(&subject)),
    );
    let output = output::section(context, id, events.as_deref().unwrap_or_default()).await;
    let mut problems = problems(context, &spec);
    problems.sort_by_key(|problem| problem.severity);
    let traffic = context.traffic(Some(id));
    let app_state = AppState::of(view, spec.clone(), problems.first(), *now).with_traffic(traffic.first());
    let page = heading(id)
        .state(app_state.tone, app_state.state)
        .summary(app_state.summary())
        .actions(actions::of_spec(context, &spec, problems.iter().any(|one| one.kind != ProblemKind::AutoscaleLimit)))
        .section(context.problems(problems))
        .section(context.traffic_section(&traffic))
        .section(why(context, id, demand));
    let page = requests::section(context, id)
        .into_iter()
        .fold(page, Page::section)
        .section(instances::section(context, &spec, &usage));
    let page = volumes::add(page, context, id)
        .section(output)
        .pair(context.timeline(&subject, &events), charts)
        .pair(definition::versions(context, &spec), definition::section(&spec));
    Ok(context.render(&page))
}

/// The name of an app or pod below links to its groups.
fn heading(id: &PathId) -> Page {
    let mut groups: Vec<PathId> = std::iter::successors(id.parent(), PathId::parent).collect();
    groups.reverse();
    let crumb =
        |page: Page, group: &PathId| page.crumb(Cell::link(group.name().unwrap_or("Services"), group_path(group)));
    groups.iter().fold(Page::new(id.as_str()), crumb)
}

/// Its own problem, and that of its deployment if the deployment waits for it.
fn problems(context: &PageContext<'_>, spec: &RunSpec) -> Vec<Problem> {
    let view = &context.view;
    let id = spec.id();
    let stuck = view.deployment_of(id).and_then(|deployment| view.stuck(deployment, context.now));
    let names_it = |problem: &Problem| problem.subjects.iter().any(|subject| subject.id == id.as_str());
    view.problem_of(spec, context.now)
        .into_iter()
        .chain(view.load_problems(spec, context.now))
        .chain(stuck.filter(names_it))
        .collect()
}

/// What `proffer app why` says.
fn why(context: &PageContext<'_>, id: &PathId, demand: Option<String>) -> Section {
    let sentences = context.view.explain(id, context.now).map_or_else(Vec::new, |explanation| {
        let further = explanation.reasons.into_iter().filter(|reason| !explanation.summary.contains(reason));
        [explanation.summary.clone()].into_iter().chain(further).chain(demand).chain(explanation.scaling).collect()
    });
    let section = Section::new("Why", Body::sentences(sentences));
    match context.view.deployment_of(id) {
        Some(deployment) => {
            let step = deployment.current_step + 1;
            let steps = deployment.steps.len();
            let label = format!("Deployment {}, step {step} of {steps}", deployment.id.short());
            section.more(&label, Some(page_path(SubjectKind::Deployment, &deployment.id.0)))
        }
        None => section,
    }
}

/// What is left of an app or pod that was removed. Old events still link to it.
async fn removed(context: &PageContext<'_>, id: &PathId) -> Result<Response, Failure> {
    let subject = context.view.subject(SubjectKind::App, id);
    let events = context.events(&subject).await;
    let known = events.as_deref().unwrap_or_default();
    if known.is_empty() && context.view.reservations.of_app(id).next().is_none() {
        return Err(Failure::not_found(format!("there is no app or pod {id}")));
    }
    let output = output::section(context, id, known).await;
    let page = volumes::add(heading(id).state(Tone::Off, "removed"), context, id)
        .section(context.timeline(&subject, &events))
        .section(output);
    Ok(context.render(&page))
}
