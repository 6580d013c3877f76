//! The page of one deployment: its steps, and how far they are.

use super::{
    PageContext, TABS, actions, app_link,
    deployments::{Entry, link},
};
use crate::api::InstanceProgress;
use axum::response::Response;
use marathon_lite_core::{
    deployment::{Action, ActionKind, Deployment, DeploymentId, Described, Ended},
    scheduler::View,
};
use proffer_proto::v1;
use proto_types::{subject::SubjectKind, wording::span};
use std::cmp::Ordering;
use web_console::{Body, Cell, Failure, Filter, List, Page, Section, Tone, clock};

/// `whole` is the view with all apps, also those that the viewer may not see.
///
/// # Errors
/// The viewer sees no such deployment.
pub(super) async fn page(context: &PageContext<'_>, whole: &View, id: &str) -> Result<Response, Failure> {
    let view = &context.view;
    let id = DeploymentId(id.to_owned());
    let subject = view.subject(SubjectKind::Deployment, &id);
    let events = context.events(&subject).await;
    let page = Page::new(format!("Deployment {}", id.short())).crumb(Cell::link(TABS[1].0, TABS[1].1));
    let page = match (view.deployments.get(&id), view.ended.get(&id)) {
        (Some(deployment), _) => {
            let stuck = view.stuck(deployment, context.now);
            let entry = Entry::Running { deployment, is_stuck: stuck.is_some() };
            let rollback = whole.deployments.get(&id).and_then(|whole| actions::of_deployment(context, whole));
            let promote = rollback.as_ref().and_then(|_| actions::promotion(deployment));
            let page = heading(context, page, entry)
                .actions(promote.into_iter().chain(rollback))
                .section(context.problems(stuck));
            page.section(running_steps(context, deployment)).section(facts(entry))
        }
        (None, Some(ended)) => {
            let entry = Entry::Ended(ended);
            heading(context, page, entry).section(facts(entry)).section(ended_steps(context, ended))
        }
        // Only the history still knows it. Events without an app do not prove that the viewer may see it.
        (None, None) if events.iter().flatten().any(names_an_app) => page.state(Tone::Off, "ended"),
        (None, None) => return Err(Failure::not_found(format!("there is no deployment {id}"))),
    };
    Ok(context.render(&page.section(context.timeline(&subject, &events))))
}

fn names_an_app(event: &v1::HistoryEvent) -> bool {
    event.subjects.iter().any(|subject| subject.kind == SubjectKind::App.name())
}

fn heading(context: &PageContext<'_>, page: Page, entry: Entry<'_>) -> Page {
    let (tone, state) = entry.state();
    let (started, ended) = entry.times();
    let took = span(ended.unwrap_or(context.now).since(started));
    page.state(tone, state).summary(match entry {
        Entry::Running { deployment, .. } => {
            format!("step {} of {}, running for {took}", deployment.current_step + 1, deployment.steps.len())
        }
        Entry::Ended(ended) => format!("at {}, after {took}", clock::second(ended.at.millis())),
    })
}

fn facts(entry: Entry<'_>) -> Section {
    let mut facts = Vec::new();
    if let Entry::Ended(Ended { failure, successor, .. }) = entry {
        facts.extend(failure.as_ref().map(|why| ("Reason", Cell::sentence(why))));
        facts.extend(
            successor
                .as_ref()
                .map(|next| (if next.is_rollback { "Reverted by" } else { "Replaced by" }, link(&next.id))),
        );
    }
    for note in entry.outline().into_iter().flat_map(|outline| outline.notes) {
        facts.push(("Note", Cell::sentence(&note.text)));
    }
    facts.push(("Started", Cell::time(entry.times().0.millis())));
    facts.extend(entry.outline().and_then(|outline| outline.principal).map(|principal| ("By", Cell::text(principal))));
    facts.push(("Id", Cell::code(&entry.id().0)));
    Section::new("Details", Body::facts(facts))
}

fn running_steps(context: &PageContext<'_>, deployment: &Deployment) -> Section {
    let numbered =
        deployment.steps.iter().enumerate().flat_map(|(step, all)| all.actions.iter().map(move |one| (step, one)));
    let state = |step: usize, action: &Action| match step.cmp(&deployment.current_step) {
        Ordering::Equal | Ordering::Greater if context.view.given_up(&action.id).is_some() => (Tone::Bad, "failed"),
        Ordering::Greater => (Tone::Off, "later"),
        Ordering::Equal if deployment.awaits_promotion(&action.id) => (Tone::Busy, "waits for promotion"),
        Ordering::Equal if deployment.progress.open(&action.id).is_some() => (Tone::Busy, "running"),
        _ => (Tone::Good, "done"),
    };
    let passes = |filter: &Filter, (step, action): &(usize, &Action)| {
        filter.admits(&[action.id.as_str(), state(*step, action).1])
    };
    let row = |(step, action): (usize, &Action)| {
        let (tone, state) = state(step, action);
        let progress = if tone == Tone::Busy { progress(context, deployment, action) } else { Cell::none() };
        let what = Cell::sentence(deployment.describe(action));
        vec![Cell::number(step + 1), app_link(&action.id), what, Cell::state(tone, state), progress]
    };
    let list = List::new(context.page_request, &["Step", "App", "Change", "State", "Progress"], "It has no steps.");
    Section::new("Steps", list.of(numbered, passes, row))
}

fn progress(context: &PageContext<'_>, deployment: &Deployment, action: &Action) -> Cell {
    let InstanceProgress { wanted, launched, serving, old, .. } =
        InstanceProgress::of(deployment, &action.id, &context.view);
    if action.kind == ActionKind::StopApplication {
        return Cell::text(format!("{old} left"));
    }
    let old = if old > 0 { format!("{old} old left") } else { String::new() };
    Cell::text(format!("{serving} of {wanted} in service")).note(old).bar(
        launched.into(),
        serving.into(),
        wanted.into(),
    )
}

fn ended_steps(context: &PageContext<'_>, ended: &Ended) -> Section {
    let Some(outline) = &ended.outline else {
        return Section::new(
            "Steps",
            Body::nothing("An earlier release ran this deployment and did not keep its steps."),
        );
    };
    let state = |action: &Described| match action.step.cmp(&outline.reached) {
        Ordering::Less => (Tone::Good, "done"),
        Ordering::Equal => (Tone::Off, "interrupted"),
        Ordering::Greater => (Tone::Off, "not started"),
    };
    let passes = |filter: &Filter, action: &&Described| filter.admits(&[&action.text, state(action).1]);
    let row = |action: &Described| {
        let (tone, state) = state(action);
        vec![
            Cell::number(action.step + 1),
            app_link(&action.id),
            Cell::sentence(&action.text),
            Cell::state(tone, state),
        ]
    };
    let list = List::new(
        context.page_request,
        &["Step", "App", "Change", "State"],
        "You have no permission to see its steps.",
    );
    let note = if outline.left_out > 0 {
        format!("further changes that were not recorded: {}", outline.left_out)
    } else {
        String::new()
    };
    Section::new("Steps", list.of(&outline.actions, passes, row)).note(note)
}
