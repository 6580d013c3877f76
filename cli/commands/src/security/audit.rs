//! `proffer audit`: who did what, and who was refused.

use super::call;
use crate::{master_option::MasterOption, output};
use anyhow::Result;
use clap::Args;
use proffer_client::datetime;
use proffer_framework::operator::{Operator, OperatorError, v1};
use serde_json::json;
use std::{collections::BTreeSet, process::ExitCode, time::Duration};

/// So many of the latest entries are shown if no time is named.
const LATEST: usize = 100;

/// Between two looks for new entries.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// How late an entry of another server may reach the master and still be followed, in milliseconds.
const LATENESS_MAX_MS: u64 = 60_000;

const COLUMNS: [&str; 7] = ["time", "principal", "address", "action", "object", "result", "message"];

/// What `audit` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Show only entries of this user or principal.
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
    /// Start of the period: yesterday, today, 2h, 2030-12-01 or 2030-12-01T02:00. Default: the latest 100 entries.
    #[arg(long, value_name = "TIME", value_parser = time)]
    since: Option<u64>,
    /// End of the period.
    #[arg(long, value_name = "TIME", value_parser = time, conflicts_with = "follow")]
    until: Option<u64>,
    /// Show only entries whose object contains this text.
    #[arg(long, value_name = "TEXT")]
    object: Option<String>,
    /// Show only entries whose action contains this text.
    #[arg(long, value_name = "TEXT")]
    action: Option<String>,
    /// Show only entries with this result.
    #[arg(long, value_parser = ["done", "refused", "failed"], ignore_case = true)]
    result: Option<String>,
    /// Keep printing new entries.
    #[arg(short, long)]
    follow: bool,
    /// Print one JSON object per line.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    master: MasterOption,
}

fn time(text: &str) -> Result<u64, String> {
    datetime::parse_past(text)
        .ok_or_else(|| "write yesterday, today, a time such as 2h, or 2030-12-01T02:00".to_owned())
}

/// Prints each entry once, a page at a time.
struct Printer {
    is_json: bool,
    has_head: bool,
    /// The times and ids of the recent entries that were printed.
    printed: BTreeSet<(u64, String)>,
    /// The time from which entries may still be missing.
    open_since_ms: u64,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let request = v1::ListAuditRequest {
        by: options.by.unwrap_or_default(),
        since_ms: options.since,
        until_ms: options.until,
        object: options.object.unwrap_or_default(),
        action: options.action.unwrap_or_default(),
        result: options.result.unwrap_or_default().to_ascii_lowercase(),
        ..v1::ListAuditRequest::default()
    };
    let open_since_ms = options.since.unwrap_or(0);
    let mut printer = Printer { is_json: options.json, has_head: false, printed: BTreeSet::new(), open_since_ms };
    if options.since.is_none() {
        let latest = v1::ListAuditRequest { newest_first: true, limit: LATEST as u32, ..request.clone() };
        let entries = call!(operator, list_audit, latest)?.entries;
        printer.open_since_ms = entries.get(LATEST - 1).map_or(0, |oldest| oldest.time_ms);
    }
    printer.print_open(&mut operator, &request).await?;
    if !options.follow {
        return Ok(ExitCode::SUCCESS);
    }
    loop {
        tokio::time::sleep(FOLLOW_INTERVAL).await;
        match printer.print_open(&mut operator, &request).await {
            Err(error) if error.downcast_ref().is_some_and(OperatorError::is_passing) => {
                operator = options.master.operator()
            }
            printed => printed?,
        }
    }
}

impl Printer {
    async fn print_open(&mut self, operator: &mut Operator, request: &v1::ListAuditRequest) -> Result<()> {
        let mut request = v1::ListAuditRequest { since_ms: Some(self.open_since_ms), ..request.clone() };
        let recent_ms = self.open_since_ms.max(datetime::now().saturating_sub(LATENESS_MAX_MS));
        loop {
            let mut entries = call!(operator, list_audit, request.clone())?.entries;
            request.after = entries.last().cloned();
            entries.retain(|entry| self.printed.insert((entry.time_ms, entry.id.clone())));
            self.print(&entries)?;
            let reached_ms = request.after.as_ref().map_or(recent_ms, |last| last.time_ms.min(recent_ms));
            self.open_since_ms = reached_ms;
            self.printed = self.printed.split_off(&(reached_ms, String::new()));
            if request.after.is_none() {
                return Ok(());
            }
        }
    }

    fn print(&mut self, entries: &[v1::AuditEntry]) -> Result<()> {
        if self.is_json {
            return Ok(entries.iter().try_for_each(|entry| output::raw(&line(entry)))?);
        }
        let table = output::table(&COLUMNS, entries.iter().map(cells));
        match (std::mem::replace(&mut self.has_head, true), table.split_once('\n')) {
            (false, _) => Ok(output::text(&table)?),
            (true, Some((_, rows))) => Ok(output::text(rows)?),
            (true, None) => Ok(()),
        }
    }
}

/// Strangers can choose some of these texts, so nothing in them may steer a terminal.
fn cells(entry: &v1::AuditEntry) -> Vec<String> {
    let is_plain = |letter: char| !letter.is_control() && !('\u{202a}'..='\u{202e}').contains(&letter);
    let plain = |text: &String| text.chars().map(|letter| if is_plain(letter) { letter } else { '\u{fffd}' }).collect();
    // The rest of a message is advice for the caller.
    let gist =
        entry.message.split("; ").next().unwrap_or_default().split(": log in").next().unwrap_or_default().to_owned();
    let texts = [&entry.principal, &entry.address, &entry.action, &entry.object, &entry.result, &gist];
    [datetime::show(entry.time_ms)].into_iter().chain(texts.map(plain)).collect()
}

fn line(entry: &v1::AuditEntry) -> String {
    let v1::AuditEntry { id, time_ms, server, principal, address, action, object, result, message, reporter } = entry;
    let line = json!({
        "id": id, "time": datetime::show(*time_ms), "time_ms": time_ms, "server": server, "principal": principal,
        "address": address, "action": action, "object": object, "result": result, "message": message, "reporter": reporter,
    });
    line.to_string()
}
