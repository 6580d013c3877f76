//! The first page: the problems, then all apps and pods.

use super::{
    PageContext, TABS, app_link,
    state::{AppState, bytes},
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

pub(super) async fn page(context: &PageContext<'_>) -> Response {
    let usage = context.cluster.usage(SubjectKind::App, context.framework(), None).await;
    let problems = context.view.problems(context.now);
    let traffic = context.traffic(None);
    let all = app_states(context, &problems, &traffic);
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
    let list = List::new(context.page_request, &COLUMNS, NONE).of(all, passes, |one| {
        let used = usage.get(one.spec.id().as_str());
        row(context, &one, used)
    });
    let page = Page::new("Services")
        .state(tone, state)
        .summary(format!("{specs}, {} running", count(running, "instance")))
        .actions(super::editor::new_link(context))
        .tabs(&TABS, TABS[0].0)
        .section(context.problems(problems))
        .section(context.traffic_section(&traffic))
        .section(Section::new("", list));
    context.render(&page)
}

/// All apps and pods: those that need attention first, then by path.
fn app_states(context: &PageContext<'_>, problems: &[Problem], traffic: &[v1::Problem]) -> Vec<AppState> {
    let mut worst: BTreeMap<&str, &Problem> = BTreeMap::new();
    for problem in problems {
        for app in problem.subjects.iter().filter(|subject| subject.kind == SubjectKind::App) {
            worst.entry(&app.id).or_insert(problem);
        }
    }
    let app_state = |spec: RunSpec| {
        let problem = worst.get(spec.id().as_str()).copied();
        let traffic = traffic.iter().find(|one| one.subjects.iter().any(|subject| subject.id == spec.id().as_str()));
        AppState::of(&context.view, spec, problem, context.now).with_traffic(traffic)
    };
    let mut all: Vec<AppState> = context.view.specs().map(app_state).collect();
    let urgency = |one: &AppState| one.tone.min(Tone::Busy);
    all.sort_by(|one, other| (urgency(one), one.spec.id()).cmp(&(urgency(other), other.spec.id())));
    all
}

fn passes(filter: &Filter, one: &AppState) -> bool {
    filter.admits(&[one.spec.id().as_str(), one.state, if one.spec.is_pod() { "pod" } else { "" }])
}

fn row(context: &PageContext<'_>, one: &AppState, used: Option<&v1::Usage>) -> Vec<Cell> {
    let spec = &one.spec;
    let active = u64::from(one.counts.active);
    let each = spec.resources();
    vec![
        app_link(spec.id()).note(if spec.is_pod() { "pod" } else { "" }),
        Cell::state(one.tone, one.state),
        Cell::number(one.counts.running).note(format!("of {}", spec.instances())),
        Cell::number(one.healthy().map(|healthy| healthy.to_string()).unwrap_or_default()),
        Cell::number(context.view.restarts_of(spec).map_or(0, |restarts| restarts.count)),
        if active == 0 { Cell::number("") } else { Cell::cpus(used, each.cpus.milli().saturating_mul(active)) },
        if active == 0 { Cell::number("") } else { Cell::memory(used, bytes(each.mem).saturating_mul(active)) },
        Cell::time(spec.version().millis()),
    ]
}
