//! The list of deployments: the running ones, then those that ended.

use super::{PageContext, TABS, page_path};
use axum::response::Response;
use marathon_lite_core::{
    app::Timestamp,
    deployment::{Deployment, DeploymentId, Ended, Outline},
};
use proto_types::{
    problem::Problem,
    subject::SubjectKind,
    wording::{count, span},
};
use std::cmp::Reverse;
use web_console::{Cell, Filter, List, Page, Section, Tone};

const COLUMNS: [&str; 6] = ["Deployment", "State", "Changes", "Started", "Duration", "By"];

/// A running or ended deployment.
#[derive(Clone, Copy)]
pub(super) enum Entry<'a> {
    Running { deployment: &'a Deployment, is_stuck: bool },
    Ended(&'a Ended),
}

impl<'a> Entry<'a> {
    pub(super) const fn id(self) -> &'a DeploymentId {
        match self {
            Self::Running { deployment, .. } => &deployment.id,
            Self::Ended(ended) => &ended.id,
        }
    }

    /// When it began, and when it ended.
    pub(super) const fn times(self) -> (Timestamp, Option<Timestamp>) {
        match self {
            Self::Running { deployment, .. } => (deployment.version, None),
            Self::Ended(ended) => (ended.version, Some(ended.at)),
        }
    }

    pub(super) fn state(self) -> (Tone, &'static str) {
        match self {
            Self::Running { is_stuck: true, .. } => (Tone::Warn, "stuck"),
            Self::Running { .. } => (Tone::Busy, "running"),
            Self::Ended(Ended { failure: None, .. }) => (Tone::Good, "finished"),
            Self::Ended(Ended { successor: Some(next), .. }) if next.is_rollback => (Tone::Off, "rolled back"),
            Self::Ended(Ended { successor: Some(_), .. }) => (Tone::Off, "replaced"),
            Self::Ended(_) => (Tone::Off, "failed"),
        }
    }

    /// None: an earlier release stored it.
    pub(super) fn outline(self) -> Option<Outline> {
        match self {
            Self::Running { deployment, .. } => Some(deployment.outline()),
            Self::Ended(ended) => ended.outline.clone(),
        }
    }

    /// The texts that the filter searches.
    fn texts(self) -> Vec<&'a str> {
        let mut texts = vec![self.id().0.as_str(), self.state().1];
        match self {
            Self::Running { deployment, .. } => {
                texts.extend(
                    deployment.actions().map(|action| action.id.as_str()).chain(deployment.principal.as_deref()),
                );
            }
            Self::Ended(Ended { outline: Some(outline), .. }) => {
                texts.extend(
                    outline.actions.iter().map(|action| action.id.as_str()).chain(outline.principal.as_deref()),
                );
            }
            Self::Ended(ended) => texts.push(ended.group.as_str()),
        }
        texts
    }
}

pub(super) fn link(id: &DeploymentId) -> Cell {
    Cell::code(id.short()).to(Some(page_path(SubjectKind::Deployment, &id.0)))
}

pub(super) fn page(context: &PageContext<'_>) -> Response {
    let view = &context.view;
    let mut entries = Vec::new();
    let mut problems = Vec::<Problem>::new();
    for deployment in view.deployments.values() {
        let stuck = view.stuck(deployment, context.now);
        entries.push(Entry::Running { deployment, is_stuck: stuck.is_some() });
        problems.extend(stuck);
    }
    // One that reached beyond the viewer's groups may be somebody else's.
    let ended = view.ended.values().filter(|ended| view.visibility.shows(&ended.group) && !ended.is_empty());
    entries.extend(ended.map(|ended| Entry::Ended(ended)));
    entries.sort_by_key(|entry| (entry.times().1.is_some(), Reverse(entry.times().0)));
    let passes = |filter: &Filter, entry: &Entry<'_>| filter.admits(&entry.texts());
    let list =
        List::new(context.page_request, &COLUMNS, "Nothing has been deployed yet.")
            .of(entries, passes, |entry| row(context, entry));
    let summary = match view.deployments.len() {
        0 => "none is running".to_owned(),
        running => format!("{} running", count(running as u64, "deployment")),
    };
    let page = Page::new("Deployments").summary(summary).tabs(&TABS, TABS[1].0);
    context.render(&page.section(context.problems(problems)).section(Section::new("", list)))
}

fn row(context: &PageContext<'_>, entry: Entry<'_>) -> Vec<Cell> {
    let (tone, state) = entry.state();
    let (started, ended) = entry.times();
    let outline = entry.outline();
    let step = match entry {
        Entry::Running { deployment, .. } => {
            format!("step {} of {}", deployment.current_step + 1, deployment.steps.len())
        }
        Entry::Ended(_) => String::new(),
    };
    vec![
        link(entry.id()),
        Cell::state(tone, state).note(step),
        outline.as_ref().map_or_else(Cell::none, |outline| Cell::sentence(outline.summary())),
        Cell::time(started.millis()),
        Cell::number(span(ended.unwrap_or(context.now).since(started))),
        Cell::text(outline.and_then(|outline| outline.principal).unwrap_or_default()),
    ]
}
