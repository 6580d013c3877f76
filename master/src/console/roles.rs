//! The tree of roles with their shares, and the page of one role.

use super::{context::PageContext, sections::unless_empty, tasks};
use axum::{extract::Path, response::Response};
use master_core::effect::RoleView;
use proffer_proto::v1::{self, explain_subject_request::Subject as Question};
use proto_types::{
    Role, Scalar,
    subject::{Subject, SubjectKind},
    wording::span,
};
use std::cmp::Reverse;
use web_console::{Area, Body, Cell, Failure, List, Page, Section};

/// The share of the whole cluster, in the unit of [`RoleView::share_milli`].
const WHOLE: u64 = 1000;

/// The most frameworks that a role's page names.
const FRAMEWORKS_MAX: usize = 20;

/// The most charts below the list.
const CHARTS_MAX: usize = 24;

pub(super) async fn list_page(context: PageContext) -> Response {
    let mut roles: Vec<_> =
        context.snapshot.roles.iter().filter(|(role, _)| context.visibility.role(role.as_str())).collect();
    // By their parts, so that `a-b` does not come between `a` and `a/b`.
    roles.sort_by(|(one, _), (other, _)| one.as_str().split('/').cmp(other.as_str().split('/')));
    let mut listed = Vec::new();
    let row = |(role, view): (&Role, &std::sync::Arc<RoleView>)| {
        listed.push(role.clone());
        vec![
            context.role_link(role).indented(role.as_str().matches('/').count()),
            share(&context, role, view),
            Cell::number(Scalar::from_milli(view.weight_milli)),
            Cell::text(view.allocated.to_string()),
            Cell::text(view.guarantee.to_string()),
            Cell::text(view.limit.to_string()),
            Cell::text(reclaimable(&context, role)),
            Cell::number(view.frameworks.len()),
        ]
    };
    let columns = ["Role", "Share", "Weight", "Allocated", "Guarantee", "Limit", "Reclaimable", "Frameworks"];
    let list = List::new(&context.request, &columns, "No framework uses a role, and none is configured.");
    let list = list.of(roles, |filter, (role, _)| filter.admits(&[role.as_str()]), row);
    let page = Page::new("Roles")
        .summary("A role's share is the largest fraction of any resource that the role and its child roles hold.");
    context.render(&page.section(Section::new("", list)).section(charts(&context, &listed)), Area::Roles)
}

fn charts(context: &PageContext, roles: &[Role]) -> Section {
    let series = roles.iter().take(CHARTS_MAX).map(|role| (role.as_str(), context.shared.usages.shares_of(role)));
    let rest = if roles.len() > CHARTS_MAX { "; filter the list to see further roles" } else { "" };
    Section::new("Shares in the last hour", Body::share_charts(series))
        .note(format!("held by tasks, without GPUs{rest}"))
}

/// The time that the role's tasks get to end, also if a role above it has set that. Empty if they are not reclaimable.
fn reclaimable(context: &PageContext, role: &Role) -> String {
    let mut upwards = std::iter::successors(Some(role.clone()), Role::parent);
    let grace = upwards.find_map(|role| context.snapshot.roles.get(&role)?.reclaimable);
    grace.map(|grace| format!("after {}", span(grace))).unwrap_or_default()
}

pub(super) fn largest(context: &PageContext, most: usize) -> Body {
    let mut roles: Vec<_> = context.snapshot.roles.iter().filter(|(_, view)| !view.frameworks.is_empty()).collect();
    roles.sort_by_key(|(_, view)| Reverse(view.share_milli));
    let rows = roles.into_iter().take(most).map(|(role, view)| {
        let others = view.frameworks.len() - 1;
        let first = view.frameworks.get_min().map_or_else(Cell::none, |id| context.framework_link(id));
        let frameworks = if others == 0 { first } else { first.note(format!("and {others} more")) };
        vec![context.role_link(role), frameworks, share(context, role, view)]
    });
    Body::table(&["Role", "Frameworks", "Share"], rows, "No framework has subscribed.")
}

/// A role's dominant share as allocated, and as really used.
fn share(context: &PageContext, role: &Role, view: &RoleView) -> Cell {
    let total = v1::Usage::requested(|name| context.snapshot.counts.total.get(name));
    let used = context.used(&Subject::new(SubjectKind::Role, role)).unwrap_or_default();
    let part = |used: u64, total| used.saturating_mul(WHOLE).checked_div(total).unwrap_or(0);
    let used = part(used.cpus_milli(), total.cpus_milli()).max(part(used.memory_bytes(), total.memory_bytes()));
    let share =
        Cell::text(format!("{} % allocated,", (view.share_milli + 5) / 10)).note(format!("{} % used", (used + 5) / 10));
    share.bar(view.share_milli, used, WHOLE)
}

pub(super) async fn page(context: PageContext, Path(name): Path<String>) -> Result<Response, Failure> {
    let found = Role::new(&name).ok().and_then(|role| context.snapshot.roles.get_key_value(&role));
    let found = found.filter(|_| context.visibility.role(&name));
    let (role, view) = found.ok_or_else(|| context.missing(format!("there is no role {name} that you may see")))?;
    let subject = Subject::new(SubjectKind::Role, role);
    let (why, timeline) = tokio::join!(context.why(Question::Role(name.clone())), context.timeline(&subject));
    let tasks = context.snapshot.tasks.iter().filter(|(_, task)| task.role.is_within(role));
    let page = Page::new(format!("Role {name}"))
        .crumb(Cell::link("Roles", "/ui/roles"))
        .section(context.problems_of(std::slice::from_ref(&subject)))
        .pair(why, Section::new("Details", facts(&context, role, view)))
        .section(charts(&context, std::slice::from_ref(role)))
        .pair(context.last_hour(Some(&subject)), timeline)
        .section(Section::new("Tasks", tasks::list(&context, tasks, "No task runs in this role.")));
    Ok(context.render(&page, Area::Roles))
}

fn facts(context: &PageContext, role: &Role, view: &RoleView) -> Body {
    let is_seen = |id: &&proto_types::FrameworkId| {
        context.snapshot.frameworks.get(*id).is_some_and(|framework| context.sees_framework(id, framework))
    };
    let frameworks = view.frameworks.iter().filter(is_seen).take(FRAMEWORKS_MAX);
    Body::listed_facts([
        ("Share", vec![share(context, role, view)]),
        ("Weight", vec![Cell::text(Scalar::from_milli(view.weight_milli).to_string())]),
        ("Allocated", unless_empty(&view.allocated, Cell::code)),
        ("Guarantee", unless_empty(&view.guarantee, Cell::code)),
        ("Limit", unless_empty(&view.limit, Cell::code)),
        ("Reclaimable", unless_empty(reclaimable(context, role), Cell::text)),
        ("Reserved", unless_empty(&view.reserved, Cell::code)),
        ("Below", role.parent().iter().map(|parent| context.role_link(parent)).collect()),
        ("Frameworks", frameworks.map(|id| context.framework_link(id)).collect()),
    ])
}
