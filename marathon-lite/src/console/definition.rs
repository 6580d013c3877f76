//! What an app or pod is, and what it was. The values of its environment never appear.

use super::{PageContext, state::bytes};
use marathon_lite_core::{
    deployment::{changed_fields, listed},
    run_spec::RunSpec,
};
use proto_types::wording;
use web_console::{Body, Cell, Section, Tone};

/// The most versions on a page.
const VERSIONS_MAX: usize = 8;

/// The most values of one fact.
const VALUES_MAX: usize = 20;

pub(super) fn section(spec: &RunSpec) -> Section {
    let each = spec.resources();
    let cpus = wording::cpus(each.cpus.milli());
    let unit = if cpus == "1" { "cpu" } else { "cpus" };
    let resources = format!("{cpus} {unit}, {}", wording::bytes(bytes(each.mem)));
    let mut facts = match spec {
        RunSpec::App(app) => {
            let command = app.cmd.clone().or_else(|| (!app.args.is_empty()).then(|| app.args.join(" ")));
            let docker = app.container.as_ref().and_then(|container| container.docker.as_ref());
            vec![
                ("Command", codes(command)),
                ("Image", codes(docker.map(|docker| &docker.image))),
                ("Limits", codes((!app.limits().is_empty()).then(|| app.limits().to_string()))),
                ("User", codes(app.user.as_ref())),
                ("Variables", codes(app.env.keys())),
            ]
        }
        RunSpec::Pod(pod) => vec![
            ("Containers", codes(pod.containers.iter().map(|container| &container.name))),
            ("Images", codes(pod.containers.iter().filter_map(|container| Some(&container.image.as_ref()?.id)))),
            ("User", codes(pod.user.as_ref())),
            ("Variables", codes(pod.environment.keys())),
        ],
    };
    facts.extend([
        ("Per instance", vec![Cell::text(resources)]),
        ("Role", codes(spec.role())),
        ("Labels", codes(spec.labels().iter().map(|(name, value)| format!("{name}={value}")))),
    ]);
    Section::new("Definition", Body::listed_facts(facts))
}

fn codes(values: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<Cell> {
    let mut values = values.into_iter();
    let mut cells: Vec<Cell> = values.by_ref().take(VALUES_MAX).map(Cell::code).collect();
    let more = values.count();
    cells.extend((more > 0).then(|| Cell::text(format!("and {more} more"))));
    cells
}

/// The latest versions with their changes.
pub(super) fn versions(context: &PageContext<'_>, current: &RunSpec) -> Section {
    let kept: Vec<RunSpec> = context.view.versions_of(current.id()).take(VERSIONS_MAX + 1).collect();
    let row = |(index, spec): (usize, &RunSpec)| {
        let state = match spec.version() {
            version if version == current.version() => Cell::text("current"),
            version if context.view.has_failed(version) => Cell::state(Tone::Off, "not completed"),
            _ => Cell::none(),
        };
        let change = kept.get(index + 1).map_or_else(Cell::none, |before| change(before, spec));
        vec![Cell::time(spec.version().millis()), state, change, Cell::number(spec.instances())]
    };
    let rows = kept.iter().enumerate().take(VERSIONS_MAX).map(row);
    Section::new("Versions", Body::table(&["Version", "State", "Change", "Instances"], rows, "No version is kept."))
}

fn change(before: &RunSpec, after: &RunSpec) -> Cell {
    match changed_fields(before, after).as_slice() {
        [] if before.instances() == after.instances() => Cell::text("restarted"),
        [] => Cell::text("scaled"),
        fields => Cell::code(listed(fields)),
    }
}
