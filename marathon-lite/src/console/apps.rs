//! The first page: the problems, then all apps and pods.

use super::{
    Scene, TABS, app_link,
    state::{Standing, bytes},
};
use axum::response::Response;
use marathon_lite_core::run_spec::RunSpec;
use proffer_proto::v1;
use proto_types::{
    problem::{Problem, Severity},
    subject::SubjectKind,
    wording::count,
};
use std::collections::BTreeMap;
use web_console::{Cell, Filter, List, Page, Section, Tone};

const COLUMNS: [&str; 8] = ["App", "State", "Running", "Healthy", "Restarts", "CPUs", "Memory", "Changed"];

const NONE: &str = "There are no apps yet. Add one: proffer app add /web cmd='python3 -m http.server $PORT0'";

pub(super) async fn page(scene: &Scene<'_>) -> Response {
    let usage = scene.cluster.usage(SubjectKind::App, scene.framework(), None).await;
    let problems = scene.view.problems(scene.now);
    let traffic = scene.traffic(None);
    let all = standings(scene, &problems, &traffic);
    let running: u64 = all.iter().map(|one| u64::from(one.counts.running)).sum();
    let pods = all.iter().filter(|one| one.spec.is_pod()).count() as u64;
    let apps = count(all.len() as u64 - pods, "app");
    let specs = if pods == 0 { apps } else { format!("{apps} and {}", count(pods, "pod")) };
    let is_critical = problems.iter().any(|problem| problem.severity == Severity::Critical)
        || traffic.iter().any(|problem| problem.severity == Severity::Critical.name());
    let (tone, state) = match problems.len() + traffic.len() {
        0 => (Tone::Good, "no problems".to_owned()),
        found => (if is_critical { Tone::Bad } else { Tone::Warn }, count(found as u64, "problem")),
    };
    let list = List::new(scene.visit, &COLUMNS, NONE).of(all, passes, |one| {
        let used = usage.get(one.spec.id().as_str());
        row(scene, &one, used)
    });
    let page = Page::new("Services")
        .state(tone, state)
        .summary(format!("{specs}, {} running", count(running, "instance")))
        .tabs(&TABS, TABS[0].0)
        .section(scene.problems(problems))
        .section(scene.traffic_section(&traffic))
        .section(Section::new("", list));
    scene.render(&page)
}

/// All apps and pods: those that need attention first, then by path.
fn standings(scene: &Scene<'_>, problems: &[Problem], traffic: &[v1::Problem]) -> Vec<Standing> {
    let mut worst: BTreeMap<&str, &Problem> = BTreeMap::new();
    for problem in problems {
        for app in problem.subjects.iter().filter(|subject| subject.kind == SubjectKind::App) {
            worst.entry(&app.id).or_insert(problem);
        }
    }
    let standing = |spec: RunSpec| {
        let problem = worst.get(spec.id().as_str()).copied();
        let traffic = traffic.iter().find(|one| one.subjects.iter().any(|subject| subject.id == spec.id().as_str()));
        Standing::of(&scene.view, spec, problem, scene.now).with_traffic(traffic)
    };
    let mut all: Vec<Standing> = scene.view.specs().map(standing).collect();
    let urgency = |one: &Standing| one.tone.min(Tone::Busy);
    all.sort_by(|one, other| (urgency(one), one.spec.id()).cmp(&(urgency(other), other.spec.id())));
    all
}

fn passes(filter: &Filter, one: &Standing) -> bool {
    filter.admits(&[one.spec.id().as_str(), one.state, if one.spec.is_pod() { "pod" } else { "" }])
}

fn row(scene: &Scene<'_>, one: &Standing, used: Option<&v1::Usage>) -> Vec<Cell> {
    let (spec, active) = (&one.spec, u64::from(one.counts.active));
    let each = spec.resources();
    vec![
        app_link(spec.id()).note(if spec.is_pod() { "pod" } else { "" }),
        Cell::state(one.tone, one.state),
        Cell::number(one.counts.running).note(format!("of {}", spec.instances())),
        Cell::number(one.healthy().map(|healthy| healthy.to_string()).unwrap_or_default()),
        Cell::number(scene.view.restarts_of(spec).map_or(0, |restarts| restarts.count)),
        if active == 0 { Cell::number("") } else { Cell::cpus(used, each.cpus.milli().saturating_mul(active)) },
        if active == 0 { Cell::number("") } else { Cell::memory(used, bytes(each.mem).saturating_mul(active)) },
        Cell::time(spec.version().millis()),
    ]
}
