//! How jobs and their parts look in tables.

use batch_api::JobId;
use batch_core::{Job, Rank};
use proto_types::{
    subject::{Subject, SubjectKind},
    wording::span,
};
use std::time::Duration;
use web_console::{Cell, Places, Tone};

/// The path of a job's page.
pub(super) fn path(job: JobId) -> String {
    format!("/ui/jobs/{job}")
}

/// A job's number and name, as a link to its page.
pub(super) fn link(job: &Job) -> Cell {
    Cell::link(format!("{} {:.60}", job.id, job.spec.title()), path(job.id))
}

/// The colour of a state of jobs and elements.
pub(super) fn tone(state: &str) -> Tone {
    match state {
        "RUNNING" => Tone::Good,
        "PENDING" | "STARTING" | "COMPLETING" => Tone::Busy,
        "COMPLETED" | "CANCELLED" | "SCHEDULED" | "HELD" => Tone::Off,
        _ => Tone::Bad,
    }
}

/// A job's state. Pages tell a held job from one that waits for its turn.
pub(super) fn state_of(job: &Job) -> &'static str {
    match job.state() {
        "PENDING" | "SCHEDULED" if job.spec.held => "HELD",
        state => state,
    }
}

/// A state with its colour.
pub(super) fn state(state: &str) -> Cell {
    Cell::state(tone(state), state)
}

/// The time between two moments in milliseconds since 1970.
pub(super) fn between(from_ms: u64, to_ms: u64) -> String {
    span(Duration::from_millis(to_ms.saturating_sub(from_ms)))
}

/// The agent of a task, as a link to its page.
pub(super) fn agent(rank: &Rank, places: &Places) -> Cell {
    places.link(Subject::new(SubjectKind::Agent, &rank.agent).named(&rank.host))
}

/// A reason that begins with a capital letter, or a dash.
pub(super) fn sentence(text: Option<String>) -> Cell {
    let Some(mut text) = text else { return Cell::none() };
    text.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    Cell::sentence(text)
}
