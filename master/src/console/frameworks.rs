//! The list of frameworks, and the page of one framework.

use super::{
    actions,
    context::PageContext,
    sections::{amounts, unless_empty},
    tasks,
};
use crate::lists;
use access::Permission;
use axum::{extract::Path, response::Response};
use master_core::effect::FrameworkView;
use proffer_proto::v1::explain_subject_request::Subject as Question;
use proto_types::{
    FrameworkId, Role,
    subject::{Subject, SubjectKind},
    wording,
};
use web_console::{
    Area, Body, Cell, Failure, Filter, List, Page, Section, Tone, clock,
    places::{BATCH, DOCKER, MARATHON},
};

/// The pages that share one entry of the navigation.
pub(super) const TABS: [(&str, &str); 2] = [("Frameworks", "/ui/frameworks"), ("Offers", "/ui/offers")];

pub(super) async fn list_page(context: PageContext) -> Response {
    let mut frameworks: Vec<_> = context.snapshot.frameworks.iter().collect();
    frameworks.retain(|(id, framework)| context.sees_framework(id, framework));
    frameworks.sort_by_key(|(_, framework)| (state(framework).0, framework.info.name.as_str()));
    let columns = ["Framework", "State", "Roles", "Tasks", "CPUs", "Memory", "Web UI"];
    let list = List::new(&context.request, &columns, "No framework has subscribed.").of(
        frameworks,
        |filter, (id, framework)| matches_filter(filter, id, framework),
        |(id, framework)| row(&context, id, framework),
    );
    context.render(&Page::new("Frameworks").tabs(&TABS, "Frameworks").section(Section::new("", list)), Area::Frameworks)
}

pub(super) fn matches_filter(filter: &Filter, id: &FrameworkId, framework: &FrameworkView) -> bool {
    let roles = role_names(framework);
    filter.admits(&[id.as_str(), &framework.info.name, state(framework).1, &roles, framework.principal.as_str()])
}

fn row(context: &PageContext, id: &FrameworkId, framework: &FrameworkView) -> Vec<Cell> {
    let (tone, state) = state(framework);
    let used = context.used(&Subject::new(SubjectKind::Framework, id)).filter(|_| may_inspect(context, id));
    let [cpus, memory] = amounts(used.as_ref(), |name| framework.used.get(name));
    let roles = match &framework.info.roles[..] {
        [only] => context.role_link(only),
        _ => Cell::text(role_names(framework)),
    };
    let tasks = Cell::number(framework.tasks);
    let standbys = framework.named.as_ref().map_or(0, |named| named.standbys.len());
    vec![
        context.framework_link(id),
        Cell::state(tone, state).note(if standbys > 0 {
            wording::count(standbys as u64, "standby")
        } else {
            String::new()
        }),
        roles,
        tasks,
        cpus,
        memory,
        own_pages(context, id, framework),
    ]
}

/// Users see that marathon-lite and the batch framework exist, but not what these use.
fn may_inspect(context: &PageContext, id: &FrameworkId) -> bool {
    context.visibility.is_complete() || context.visibility.owns_framework(&context.snapshot, id)
}

fn role_names(framework: &FrameworkView) -> String {
    framework.info.roles.iter().map(Role::as_str).collect::<Vec<_>>().join(", ")
}

/// The link to its `webui_url`, while its scheduler is there.
fn own_pages(context: &PageContext, id: &FrameworkId, framework: &FrameworkView) -> Cell {
    let url = &framework.info.webui_url;
    let announced =
        [MARATHON, BATCH, DOCKER].into_iter().find_map(|role| context.places.on_framework(role, id.as_str(), "/"));
    let named = Some(url.clone()).filter(|url| !url.starts_with('/') && context.request.can_follow(url, ""));
    Cell::text(url).to(announced.or(named).filter(|_| framework.connected))
}

pub(super) fn state(framework: &FrameworkView) -> (Tone, &'static str) {
    match (framework.removed, framework.connected) {
        (true, _) => (Tone::Off, "removed"),
        (false, true) => (Tone::Good, "connected"),
        (false, false) => (Tone::Warn, "scheduler away"),
    }
}

pub(super) async fn page(context: PageContext, Path(name): Path<String>) -> Result<Response, Failure> {
    let found = FrameworkId::new(&name).ok().and_then(|id| context.snapshot.frameworks.get_key_value(&id));
    let found = found.filter(|(id, framework)| context.sees_framework(id, framework));
    let (id, framework) =
        found.ok_or_else(|| context.missing(format!("there is no framework {name} that you may see")))?;
    let subject = Subject::new(SubjectKind::Framework, id);
    let (tone, state) = state(framework);
    let (why, timeline) = tokio::join!(context.why(Question::FrameworkId(name.clone())), context.timeline(&subject));
    let last_hour = match may_inspect(&context, id) {
        true => context.last_hour(Some(&subject)),
        false => Section::last_hour(Body::down(context.request.caller.lacks(&Permission::View).0)),
    };
    let tasks = tasks::list(&context, lists::of_framework(&context.snapshot, id), "It has no tasks.");
    let page = Page::new(&framework.info.name)
        .crumb(Cell::link("Frameworks", "/ui/frameworks"))
        .state(tone, state)
        .summary(wording::count(framework.tasks.into(), "active task"))
        .actions(actions::of_framework(&context, id, framework))
        .section(context.problems_of(std::slice::from_ref(&subject)))
        .pair(why, Section::new("Details", facts(&context, id, framework)))
        .pair(last_hour, timeline)
        .section(Section::new("Tasks", tasks));
    Ok(context.render(&page, Area::Frameworks))
}

fn facts(context: &PageContext, id: &FrameworkId, framework: &FrameworkView) -> Body {
    let info = &framework.info;
    let named = framework.named.as_ref();
    let role = |role: &Role| {
        context.role_link(role).note(if framework.suppressed.contains(role) { "wants no offers" } else { "" })
    };
    Body::listed_facts([
        ("Id", vec![Cell::code(id.as_str())]),
        ("Web UI", (!info.webui_url.is_empty()).then(|| own_pages(context, id, framework)).into_iter().collect()),
        ("Roles", info.roles.iter().map(role).collect()),
        ("Requested", unless_empty(&framework.used, Cell::code)),
        ("Offered", unless_empty(&framework.offered, Cell::code)),
        (
            "Registered",
            vec![Cell::text(clock::minute(framework.registered.0)).note(format!("by {}", framework.principal))],
        ),
        (
            "Active scheduler",
            named.filter(|_| framework.connected).map(|_| Cell::text(&info.hostname)).into_iter().collect(),
        ),
        ("Standbys", named.iter().flat_map(|named| &named.standbys).map(Cell::text).collect()),
        ("Stored state", named.map(|named| Cell::text(wording::bytes(named.state_bytes))).into_iter().collect()),
        ("Failover timeout", vec![Cell::text(wording::span(info.failover_timeout))]),
        ("Scheduler must return by", framework.deadline.iter().map(|deadline| Cell::time(deadline.0)).collect()),
    ])
}
