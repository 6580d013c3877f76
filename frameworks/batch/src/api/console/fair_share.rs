//! The fair share page: each user's usage, which decides who goes first.

use super::{PageContext, TABS};
use axum::response::Response;
use batch_core::Share;
use framework_durable::now;
use proto_types::wording;
use web_console::{Body, Cell, List, Page, Section, places::encode};

/// How the order comes about.
const RULES: [&str; 3] = [
    "Among jobs of the same priority, the user with the smallest share goes first.",
    "Past usage loses half its weight every week. Running jobs count with their time so far, and another hour.",
    "4 GiB of memory count as one CPU, and one GPU as eight CPUs. Only the largest of CPUs, memory and GPUs is charged.",
];

pub(super) async fn list(context: PageContext) -> Response {
    let shares = context.view.shares(now());
    let whole = shares.iter().map(|share| share.score).sum::<f64>().max(f64::MIN_POSITIVE);
    let seen = (1_usize..).zip(shares).filter(|(_, share)| context.caller.sees_user(&context.view, &share.user));
    let row = |(turn, share): (usize, Share)| {
        let percent = (100.0 * share.score / whole).round() as u64;
        vec![
            Cell::link(&share.user, format!("/ui?q={}", encode(&share.user))),
            Cell::number(turn),
            Cell::text(format!("{percent} %")).bar(0, percent, 100),
            Cell::number(format!("{:.2}", share.used_cpu_seconds / 3600.0)),
            Cell::number(wording::cpus((share.running_cpus * 1000.0).round() as u64)),
            Cell::number(share.running_jobs),
            Cell::number(share.waiting_jobs),
        ]
    };
    let columns = ["User", "Turn", "Share", "CPU hours used", "CPUs now", "Running jobs", "Waiting jobs"];
    let list = List::new(&context.request, &columns, "There is no usage yet.");
    let users = list.of(seen, |filter, (_, share)| filter.admits(&[&share.user]), row);
    let page = Page::new("Jobs").tabs(&TABS, "Fair shares").section(Section::new("Users", users));
    context.render(&page.section(Section::new("How it works", Body::sentences(RULES))))
}
