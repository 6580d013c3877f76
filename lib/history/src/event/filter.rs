//! Searches events.

use std::collections::BTreeMap;

use serde_json::json;

use super::{Event, Subject, table::parsed};
use crate::sql::{
    dialect::Dialect,
    record::{Record, Row, RowError},
    search::{Parameters, Search},
};

/// Selects events, the newest first. An event must meet every condition that is set.
///
/// The subject, the times, `before` and `failures_only` use indexes. The other conditions scan what those leave.
#[derive(Debug, Clone, Default)]
pub struct EventFilter {
    /// One of the event's subjects has this id. Without an id, its main subject has this name, ignoring the case of
    /// ASCII letters. An empty kind fits every kind, and an empty framework on either side fits every framework.
    pub subject: Option<Subject>,
    /// Earliest time, inclusive, in milliseconds since the Unix epoch.
    pub since_ms: Option<u64>,
    /// Latest time, inclusive, in milliseconds since the Unix epoch.
    pub until_ms: Option<u64>,
    /// The kind is one of these. Empty: any kind.
    pub kinds: Vec<String>,
    pub without_kinds: Vec<String>,
    /// Plain texts that the summary contains, ignoring the case of ASCII letters.
    pub words: Vec<String>,
    pub without_words: Vec<String>,
    pub failures_only: bool,
    /// Leaves out events that have nothing to do with somebody.
    pub audience: Option<Audience>,
    /// Time and id of the last event of the previous page.
    pub before: Option<(u64, String)>,
    pub limit: u32,
}

/// Describes the events that may concern somebody. It narrows a search, and does not replace a check of permissions.
#[derive(Debug, Clone, Default)]
pub struct Audience {
    /// Events with this principal, this owner, or a detail of this value.
    pub principal: String,
    /// Also events with a subject of this kind whose id begins with this text.
    pub subjects: Vec<(String, String)>,
}

impl Search<Event> for EventFilter {
    fn statement(&self, dialect: Dialect, parameters: &mut Parameters) -> String {
        // CROSS JOIN makes SQLite begin with the index by subject.
        let (tables, index) =
            if self.subject.is_some() { ("event_subjects s CROSS JOIN events e", "s") } else { ("events e", "e") };
        let mut conditions = self.times(index, parameters);
        conditions.extend(self.subject.iter().flat_map(|subject| subject_conditions(subject, parameters)));
        conditions.extend(self.contents(dialect, parameters));
        conditions.extend(self.audience.as_ref().map(|audience| audience.condition(dialect, parameters)));
        format!(
            "SELECT e.id AS id, e.time_ms AS time_ms, e.kind AS kind, e.is_failure AS is_failure,
                    e.principal AS principal, e.owner AS owner, e.summary AS summary, e.subjects AS subjects,
                    e.details AS details, coalesce(o.output, e.output) AS output, coalesce(o.details, '{{}}') AS further
             FROM {tables} LEFT JOIN events o ON o.id = e.id || '{}'
             WHERE {} ORDER BY {index}.time_ms DESC, {index}.id DESC LIMIT {}",
            Event::OUTPUT_SUFFIX,
            conditions.join(" AND "),
            parameters.number(self.limit.into())
        )
    }

    fn found(row: &impl Row) -> Result<Event, RowError> {
        let mut event = Event::from_row(row)?;
        let further: BTreeMap<String, String> = parsed(row, "further")?;
        for (name, value) in further {
            event.details.entry(name).or_insert(value);
        }
        Ok(event)
    }
}

impl EventFilter {
    fn times(&self, index: &str, parameters: &mut Parameters) -> Vec<String> {
        // SQLite uses only one bound per side to enter an index.
        let page_ms = self.before.as_ref().map_or(u64::MAX, |(time_ms, _)| *time_ms);
        let since = parameters.number(self.since_ms.unwrap_or(0));
        let until = parameters.number(self.until_ms.unwrap_or(u64::MAX).min(page_ms));
        let mut conditions = vec![format!("{index}.time_ms BETWEEN {since} AND {until}")];
        if let Some((time_ms, id)) = &self.before {
            let time = parameters.number(*time_ms);
            let id = parameters.text(id);
            conditions.push(format!("({index}.time_ms < {time} OR {index}.id < {id})"));
        }
        conditions
    }

    fn contents(&self, dialect: Dialect, parameters: &mut Parameters) -> Vec<String> {
        // The partial indexes are only used if their conditions are written out.
        let mut conditions = vec![format!("e.kind <> '{}'", Event::TASK_OUTPUT)];
        let has_ends = |kinds: &[String]| kinds.iter().any(|kind| kind == Event::TASK_ENDED);
        if has_ends(&self.without_kinds) || !self.kinds.is_empty() && !has_ends(&self.kinds) {
            conditions.push(format!("e.kind <> '{}'", Event::TASK_ENDED));
        }
        if self.failures_only {
            conditions.push("e.is_failure = 1".to_owned());
        }
        for (not, kinds, words) in [("", &self.kinds, &self.words), ("NOT", &self.without_kinds, &self.without_words)] {
            if !kinds.is_empty() {
                let kinds: Vec<String> = kinds.iter().map(|kind| parameters.text(kind)).collect();
                conditions.push(format!("e.kind {not} IN ({})", kinds.join(", ")));
            }
            for word in words {
                let contains = parameters.contains(dialect, "lower(e.summary)", &word.to_ascii_lowercase());
                conditions.push(format!("{not} ({contains})"));
            }
        }
        conditions
    }
}

fn subject_conditions(subject: &Subject, parameters: &mut Parameters) -> Vec<String> {
    let Subject { kind, id, framework, name } = subject.clone().truncated();
    let term = if id.is_empty() { format!("={}", name.to_ascii_lowercase()) } else { format!("#{id}") };
    let mut conditions = vec![format!("s.term = {} AND e.id = s.id", parameters.text(&term))];
    if !kind.is_empty() {
        conditions.push(format!("s.kind = {}", parameters.text(&kind)));
    }
    if !framework.is_empty() {
        conditions.push(format!("s.framework IN ('', {})", parameters.text(&framework)));
    }
    conditions
}

impl Audience {
    fn condition(&self, dialect: Dialect, parameters: &mut Parameters) -> String {
        let mut alternatives = vec![
            format!("{} IN (e.principal, e.owner)", parameters.text(&self.principal)),
            parameters.contains(dialect, "e.details", &json!(self.principal).to_string()),
        ];
        for (kind, beginning) in &self.subjects {
            let closed = json!([kind, beginning]).to_string();
            alternatives.push(parameters.contains(
                dialect,
                "e.subjects",
                closed.strip_suffix("\"]").unwrap_or(&closed),
            ));
        }
        format!("({})", alternatives.join(" OR "))
    }
}
