//! The list of an app's persistent volumes.

use super::{PageContext, state::bytes};
use marathon_lite_core::{app::PathId, scheduler::VolumeRow};
use proto_types::{subject::Subject, wording};
use web_console::{Body, Cell, Page, Section, Tone};

const COLUMNS: [&str; 5] = ["Volume", "State", "Agent", "Path", "Size"];

/// Adds the list to the page of an app or pod that has volumes.
pub(super) fn add(page: Page, context: &PageContext<'_>, id: &PathId) -> Page {
    let volumes = context.view.volumes_of(id);
    if volumes.is_empty() {
        return page;
    }
    page.section(Section::new("Volumes", Body::table(&COLUMNS, volumes.iter().map(|one| row(context, one)), "")))
}

fn row(context: &PageContext<'_>, volume: &VolumeRow<'_>) -> Vec<Cell> {
    let tone = match volume.state {
        "in use" => Tone::Good,
        "waiting" => Tone::Bad,
        "found" => Tone::Warn,
        "attached" | "creating" => Tone::Busy,
        _ => Tone::Off,
    };
    let end = volume.expires_in.map(|time| format!("expires in {}", wording::span(time)));
    vec![
        Cell::code(volume.name.as_str()),
        Cell::state(tone, volume.state).note(end.unwrap_or_default()),
        context.frame.places.link(Subject::agent(volume.reservation.agent(), &volume.reservation.placeholder.host)),
        Cell::text(&volume.slot.path),
        Cell::text(wording::bytes(bytes(volume.slot.size))),
    ]
}
