//! The usage page: bar charts of the resources that jobs and other work have held, by month, account and user.

use super::{PageContext, TABS};
use crate::api::{Failure, accounting};
use axum::response::Response;
use batch_api::accounting::UsageSum;
use batch_core::accounting::months;
use framework_durable::now;
use std::collections::BTreeMap;
use web_console::{Body, Cell, List, Page, Section, places::encode};

/// The number of months on the page, with the current one.
const MONTHS: usize = 12;

const COLUMNS: [&str; 4] = ["CPU hours", "GPU hours", "GiB hours of memory", "Jobs"];

const NONE: &str = "Nothing has run in these months.";

pub(super) async fn show(context: PageContext) -> Result<Response, Failure> {
    let (names, periods): (Vec<String>, Vec<_>) = months(now().wall.0, MONTHS).into_iter().unzip();
    let read = Box::pin(accounting::required(&context.term)?.usage(&context.term, &context.caller, &periods)).await?;
    let (work, _) = Box::pin(context.term.other_work.read()).await;
    let view = context.term.view();
    let mut incomplete = Vec::new();
    for (name, month) in names.iter().zip(&periods) {
        if !view.usage_gaps(work.measurement, month).is_empty() {
            incomplete.push(name.as_str());
        }
    }
    let note = months_note(&incomplete);
    let filter = context.request.filter();
    let mut by_month = Vec::new();
    for (name, mut sums) in names.iter().zip(read) {
        sums.retain(|sum| filter.admits(&[&sum.user, &sum.account, &sum.partition, name]));
        by_month.push(sums);
    }
    let total = |sums: &Vec<UsageSum>| UsageSum::by(sums, |_| ()).into_values().next().unwrap_or_default();
    let months = bars(names.iter().map(String::as_str).zip(by_month.iter().map(total)).collect());
    let accounts = bars(largest_first(UsageSum::by(by_month.iter().flatten(), |sum| sum.account.as_str())));
    let users = bars(largest_first(UsageSum::by(by_month.iter().flatten(), |sum| sum.user.as_str())));
    let [of_months, of_accounts, of_users] =
        ["Month", "Account", "User"].map(|first| [&[first][..], &COLUMNS].concat());
    // The filter has been applied to the sums.
    let users = List::new(&context.request, &of_users, NONE).of(users, |_, _| true, |row| row);
    let page = Page::new("Jobs")
        .tabs(&TABS, "Usage")
        .section(Section::new("By month", Body::table(&of_months, months, NONE)).note(note))
        .section(Section::new("By account", Body::table(&of_accounts, accounts, NONE)))
        .section(
            Section::new("By user", users)
                .note("With pools, containers and other tasks. Services count for their group"),
        );
    Ok(context.render(&page))
}

fn months_note(incomplete: &[&str]) -> String {
    if incomplete.is_empty() {
        return "Months start in UTC".to_owned();
    }
    format!("Months start in UTC. sreport lists gaps in {}", incomplete.join(", "))
}

fn largest_first(sums: BTreeMap<&str, UsageSum>) -> Vec<(&str, UsageSum)> {
    let mut sums = Vec::from_iter(sums);
    sums.sort_by(|(_, one), (_, other)| other.cpu_seconds.total_cmp(&one.cpu_seconds));
    sums
}

/// A row for each sum. The largest value of a column has a full bar.
fn bars(sums: Vec<(&str, UsageSum)>) -> Vec<Vec<Cell>> {
    let amounts: [fn(&UsageSum) -> f64; 3] =
        [|sum| sum.cpu_seconds, |sum| sum.gpu_seconds, |sum| sum.mem_seconds / 1024.0];
    let largest = amounts.map(|amount| sums.iter().map(|(_, sum)| amount(sum)).fold(f64::MIN_POSITIVE, f64::max));
    let row = |(name, sum): (&str, UsageSum)| {
        let name =
            if name.is_empty() { Cell::none() } else { Cell::link(name, format!("/ui/usage?q={}", encode(name))) };
        let bars = amounts.iter().zip(largest).map(|(amount, largest)| {
            Cell::text(format!("{:.2}", amount(&sum) / 3600.0)).bar(0, (1000.0 * amount(&sum) / largest) as u64, 1000)
        });
        [name].into_iter().chain(bars).chain([Cell::number(sum.jobs)]).collect()
    };
    sums.into_iter().map(row).collect()
}
