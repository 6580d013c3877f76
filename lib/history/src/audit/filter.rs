//! Searches the audit log.

use crate::{
    Entry,
    sql::{
        dialect::Dialect,
        record::{Record, Row, RowError},
        search::{Parameters, Search},
    },
};

const COLUMNS: &str = Entry::COLUMNS;
const DEFAULT_LIMIT: u32 = 1000;

/// Selects entries. An entry must meet every condition that is set.
///
/// `by`, the times and `after` use indexes. The other conditions scan the entries that those leave.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Equals the principal, or the part behind its first colon: `alice` finds `user:alice`.
    pub by: Option<String>,
    /// Earliest time, inclusive, in milliseconds since the Unix epoch.
    pub since_ms: Option<u64>,
    /// Latest time, inclusive, in milliseconds since the Unix epoch.
    pub until_ms: Option<u64>,
    /// Plain text that the object contains. There are no wildcards.
    pub object: Option<String>,
    /// Plain text that the action contains, ignoring the case of ASCII letters.
    pub action: Option<String>,
    pub result: Option<String>,
    /// Time and id of the last entry of the previous page.
    pub after: Option<(u64, String)>,
    pub newest_first: bool,
    /// Maximum number of entries. 0 means 1,000.
    pub limit: u32,
}

impl Filter {
    fn page_size(&self) -> u32 {
        if self.limit == 0 { DEFAULT_LIMIT } else { self.limit }
    }
}

impl Search<Entry> for Filter {
    fn statement(&self, dialect: Dialect, parameters: &mut Parameters) -> String {
        statement(dialect, self, parameters)
    }

    fn found(row: &impl Row) -> Result<Entry, RowError> {
        Entry::from_row(row)
    }
}

fn statement(dialect: Dialect, filter: &Filter, parameters: &mut Parameters) -> String {
    let conditions = conditions(dialect, filter, parameters).join(" AND ");
    let direction = if filter.newest_first { "DESC" } else { "ASC" };
    let limit = parameters.number(filter.page_size().into());
    let page = format!("ORDER BY time_ms {direction}, id {direction} LIMIT {limit}");
    let Some(by) = &filter.by else {
        return format!("SELECT {COLUMNS} FROM audit WHERE {conditions} {page}");
    };
    // With OR, the database would sort all entries of the principal. This way it reads one page from each index.
    let by = parameters.text(by);
    let [whole, name] = ["principal", "principal_name"].map(|column| {
        format!("SELECT * FROM (SELECT {COLUMNS} FROM audit WHERE {column} = {by} AND {conditions} {page}) AS part")
    });
    format!("{whole} UNION ALL {name} {page}")
}

fn conditions(dialect: Dialect, filter: &Filter, parameters: &mut Parameters) -> Vec<String> {
    let (since_ms, until_ms) = time_range(filter);
    let mut conditions =
        vec![format!("time_ms BETWEEN {} AND {}", parameters.number(since_ms), parameters.number(until_ms))];
    if let Some(object) = &filter.object {
        conditions.push(parameters.contains(dialect, "object", object));
    }
    if let Some(action) = &filter.action {
        conditions.push(parameters.contains(dialect, "lower(action)", &action.to_ascii_lowercase()));
    }
    if let Some(result) = &filter.result {
        conditions.push(format!("result = {}", parameters.text(result)));
    }
    if let Some((time_ms, id)) = &filter.after {
        let beyond = if filter.newest_first { "<" } else { ">" };
        conditions.push(format!("(time_ms, id) {beyond} ({}, {})", parameters.number(*time_ms), parameters.text(id)));
    }
    conditions
}

/// Narrows the range to the page, because SQLite uses only one bound per side to enter an index.
fn time_range(filter: &Filter) -> (u64, u64) {
    let since_ms = filter.since_ms.unwrap_or(0);
    let until_ms = filter.until_ms.unwrap_or(u64::MAX);
    match filter.after {
        Some((time_ms, _)) if filter.newest_first => (since_ms, until_ms.min(time_ms)),
        Some((time_ms, _)) => (since_ms.max(time_ms), until_ms),
        None => (since_ms, until_ms),
    }
}
