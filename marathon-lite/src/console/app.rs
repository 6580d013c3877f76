//! The page of one app or pod.

use super::{Scene, actions, definition, group_path, instances, output, page_path, state::Standing};
use axum::response::Response;
use marathon_lite_core::{app::PathId, run_spec::RunSpec};
use proto_types::{problem::Problem, subject::SubjectKind};
use web_console::{Body, Cell, Failure, Page, Section, Tone};

/// The page of an app or pod that the viewer may see.
///
/// # Errors
/// It does not exist, and the history knows nothing of it.
pub(super) async fn page(scene: &Scene<'_>, id: &PathId) -> Result<Response, Failure> {
    let Scene { view, cluster, now, .. } = scene;
    let Some(spec) = RunSpec::find(&view.root, id) else { return removed(scene, id).await };
    let subject = view.subject(SubjectKind::App, id);
    let (events, charts, usage) = tokio::join!(
        scene.events(&subject),
        cluster.charts(&subject),
        cluster.usage(SubjectKind::Task, scene.framework(), Some(&subject)),
    );
    let output = output::section(scene, id, events.as_deref().unwrap_or_default()).await;
    let problems = problems(scene, &spec);
    let traffic = scene.traffic(Some(id));
    let standing = Standing::of(view, spec.clone(), problems.first(), *now).with_traffic(traffic.first());
    let page = heading(id)
        .state(standing.tone, standing.state)
        .summary(standing.summary())
        .actions(actions::of_spec(scene, &spec, !problems.is_empty()))
        .section(scene.problems(problems))
        .section(scene.traffic_section(&traffic))
        .section(why(scene, id))
        .section(instances::section(scene, &spec, &usage))
        .section(output)
        .pair(scene.timeline(&subject, &events), charts)
        .pair(definition::versions(scene, &spec), definition::section(&spec));
    Ok(scene.render(&page))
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
fn problems(scene: &Scene<'_>, spec: &RunSpec) -> Vec<Problem> {
    let (view, id) = (&scene.view, spec.id());
    let stuck = view.deployment_of(id).and_then(|deployment| view.stuck(deployment, scene.now));
    let names_it = |problem: &Problem| problem.subjects.iter().any(|subject| subject.id == id.as_str());
    view.problem_of(spec, scene.now).into_iter().chain(stuck.filter(names_it)).collect()
}

/// What `proffer app why` says.
fn why(scene: &Scene<'_>, id: &PathId) -> Section {
    let sentences = scene.view.explain(id, scene.now).map_or_else(Vec::new, |explanation| {
        let further = explanation.reasons.into_iter().filter(|reason| !explanation.summary.contains(reason));
        [explanation.summary.clone()].into_iter().chain(further).collect()
    });
    let section = Section::new("Why", Body::sentences(sentences));
    match scene.view.deployment_of(id) {
        Some(deployment) => {
            let (step, steps) = (deployment.current_step + 1, deployment.steps.len());
            let label = format!("Deployment {}, step {step} of {steps}", deployment.id.short());
            section.more(&label, Some(page_path(SubjectKind::Deployment, &deployment.id.0)))
        }
        None => section,
    }
}

/// What is left of an app or pod that was removed. Old events still link to it.
async fn removed(scene: &Scene<'_>, id: &PathId) -> Result<Response, Failure> {
    let subject = scene.view.subject(SubjectKind::App, id);
    let events = scene.events(&subject).await;
    let Some(known) = events.as_deref().ok().filter(|events| !events.is_empty()) else {
        return Err(Failure::not_found(format!("there is no app or pod {id}")));
    };
    let output = output::section(scene, id, known).await;
    let page = heading(id).state(Tone::Off, "removed").section(scene.timeline(&subject, &events)).section(output);
    Ok(scene.render(&page))
}
