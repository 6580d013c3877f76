//! How events are stored.
//!
//! Events have their own tables and their own schema number, so releases that only know the audit log can share a
//! PostgreSQL database with later ones.
//!
//! `event_subjects` is the index by object. Its `term` is `#` and a subject's id, or `=` and the main subject's name
//! in lower case.

use std::time::Duration;

use serde::de::DeserializeOwned;

use super::{Event, Subject};
use crate::sql::{
    record::{Field, Record, Row, RowError, Shares, signed},
    schema::{Migration, Schema},
};

const MIGRATIONS: &[Migration] = &[Migration {
    sqlite: "
        CREATE TABLE events (
            position INTEGER PRIMARY KEY AUTOINCREMENT, source TEXT NOT NULL,
            id TEXT NOT NULL UNIQUE, time_ms BIGINT NOT NULL, kind TEXT NOT NULL, is_failure BIGINT NOT NULL,
            principal TEXT NOT NULL, owner TEXT NOT NULL, summary TEXT NOT NULL, subjects TEXT NOT NULL,
            details TEXT NOT NULL, output TEXT NOT NULL);
        CREATE INDEX events_by_time ON events (time_ms, id);
        CREATE INDEX events_failed ON events (time_ms, id) WHERE is_failure = 1;
        CREATE INDEX events_rare ON events (time_ms, id) WHERE kind <> 'task_ended' AND kind <> 'task_output';
        CREATE TABLE event_subjects (
            term TEXT NOT NULL, time_ms BIGINT NOT NULL, id TEXT NOT NULL, kind TEXT NOT NULL, framework TEXT NOT NULL,
            PRIMARY KEY (term, time_ms, id, kind)) WITHOUT ROWID;
        CREATE TRIGGER event_added AFTER INSERT ON events BEGIN
            INSERT OR IGNORE INTO event_subjects
                SELECT '#' || (value->>1), NEW.time_ms, NEW.id, value->>0, value->>2 FROM json_each(NEW.subjects);
            INSERT OR IGNORE INTO event_subjects
                SELECT '=' || lower(value->>3), NEW.time_ms, NEW.id, value->>0, value->>2 FROM json_each(NEW.subjects)
                WHERE key = 0 AND value->>3 <> '';
        END;
        CREATE TRIGGER event_removed AFTER DELETE ON events BEGIN
            DELETE FROM event_subjects WHERE time_ms = OLD.time_ms AND id = OLD.id
                AND term IN (SELECT '#' || (value->>1) FROM json_each(OLD.subjects));
            DELETE FROM event_subjects WHERE time_ms = OLD.time_ms AND id = OLD.id
                AND term = '=' || lower(OLD.subjects->>'$[0][3]');
        END;
        CREATE TABLE events_cursors (
            kind TEXT NOT NULL, peer TEXT NOT NULL, position BIGINT NOT NULL, PRIMARY KEY (kind, peer));",
    postgres: r#"
        CREATE TABLE events (
            source TEXT NOT NULL,
            id TEXT COLLATE "C" PRIMARY KEY, time_ms BIGINT NOT NULL, kind TEXT NOT NULL, is_failure BIGINT NOT NULL,
            principal TEXT NOT NULL, owner TEXT NOT NULL, summary TEXT COLLATE "C" NOT NULL, subjects TEXT NOT NULL,
            details TEXT NOT NULL, output TEXT NOT NULL);
        CREATE INDEX events_by_time ON events (time_ms, id);
        CREATE INDEX events_failed ON events (time_ms, id) WHERE is_failure = 1;
        CREATE INDEX events_rare ON events (time_ms, id) WHERE kind <> 'task_ended' AND kind <> 'task_output';
        CREATE TABLE event_subjects (
            term TEXT COLLATE "C" NOT NULL, time_ms BIGINT NOT NULL,
            id TEXT COLLATE "C" NOT NULL REFERENCES events ON DELETE CASCADE, kind TEXT NOT NULL,
            framework TEXT NOT NULL, PRIMARY KEY (term, time_ms, id, kind));
        CREATE INDEX event_subjects_by_id ON event_subjects (id);"#,
}];

impl Record for Event {
    const SINGULAR: &'static str = "event";
    const PLURAL: &'static str = "events";
    const SCHEMA: Schema = Schema { table: "events_store", without_primary_key: &[], migrations: MIGRATIONS };
    const TABLE: &'static str = "events";
    const COLUMNS: &'static str = "id, time_ms, kind, is_failure, principal, owner, summary, subjects, details, output";
    const TRANSACTION_PAUSE: Duration = Duration::from_millis(100);
    const SIZE: &'static str = "SELECT (page_count - freelist_count) * page_size
        FROM pragma_page_count(), pragma_freelist_count(), pragma_page_size()";
    const USUAL_SIZE: u64 = 2048;
    const GROWTH: Option<&'static str> = None;
    // By time, because a peer may send old events again. The plus sign makes SQLite use the index by time.
    const EVICTION_ORDER: &'static str = "SELECT position FROM events WHERE +position <= $1 ORDER BY time_ms LIMIT $2";
    const SHARES: Option<Shares> = Some(super::shares::SHARES);

    fn postgres_insertion(rows: &str) -> String {
        let insertion = format!(
            "INSERT INTO events ({}, source)
             SELECT value->>0, CAST(value->>1 AS BIGINT), value->>2, CAST(value->>3 AS BIGINT), value->>4, value->>5,
                    value->>6, value->>7, value->>8, value->>9, $1
             FROM {rows} ON CONFLICT (id) DO NOTHING",
            Self::COLUMNS
        );
        format!(
            r#"WITH added AS ({insertion} RETURNING id, time_ms, CAST(subjects AS jsonb) AS subjects)
            INSERT INTO event_subjects
            SELECT ('#' || (value->>1)) COLLATE "C", time_ms, id, value->>0, value->>2
            FROM added, jsonb_array_elements(subjects)
            UNION ALL
            SELECT '=' || lower((subjects->0->>3) COLLATE "C"), time_ms, id, subjects->0->>0, subjects->0->>2
            FROM added WHERE subjects->0->>3 <> ''
            ON CONFLICT DO NOTHING"#
        )
    }

    fn to_row(&self) -> Vec<Field<'_>> {
        let Self { id, time_ms, kind, subjects, summary, is_failure, principal, owner, details, output } = self;
        let subjects: Vec<_> = subjects.iter().map(Subject::texts).collect();
        let [subjects, details] = [serde_json::to_string(&subjects), serde_json::to_string(details)];
        let [subjects, details] = [subjects, details].map(|json| Field::Text(json.unwrap_or_default().into()));
        let [time_ms, is_failure] = [signed(*time_ms), i64::from(*is_failure)].map(Field::Number);
        let [id, kind, principal, owner, summary, output] =
            [id, kind, principal, owner, summary, output].map(Field::from);
        vec![id, time_ms, kind, is_failure, principal, owner, summary, subjects, details, output]
    }

    fn from_row(row: &impl Row) -> Result<Self, RowError> {
        let subjects: Vec<[String; 4]> = parsed(row, "subjects")?;
        let subject = |[kind, id, framework, name]: [String; 4]| Subject { kind, id, framework, name };
        Ok(Self {
            id: row.text("id")?,
            time_ms: row.number("time_ms")?.unsigned_abs(),
            kind: row.text("kind")?,
            subjects: subjects.into_iter().map(subject).collect(),
            summary: row.text("summary")?,
            is_failure: row.number("is_failure")? != 0,
            principal: row.text("principal")?,
            owner: row.text("owner")?,
            details: parsed(row, "details")?,
            output: row.text("output")?,
        })
    }

    fn time_ms(&self) -> u64 {
        self.time_ms
    }

    fn stamp(&mut self) -> (&mut String, &mut u64) {
        (&mut self.id, &mut self.time_ms)
    }

    fn normalized(self) -> Self {
        self.truncated()
    }

    fn bytes(&self) -> usize {
        let own = [&self.id, &self.kind, &self.summary, &self.principal, &self.owner, &self.output];
        let subjects = self.subjects.iter().flat_map(Subject::texts);
        own.into_iter().chain(subjects).chain(self.details.keys()).chain(self.details.values()).map(String::len).sum()
    }

    fn loss(_: Option<&Self>, summary: String) -> Self {
        Self { kind: "events_lost".into(), summary, is_failure: true, ..Self::default() }
    }
}

/// Reads a column that holds JSON.
pub(super) fn parsed<T: DeserializeOwned>(row: &impl Row, column: &str) -> Result<T, RowError> {
    let text = row.text(column)?;
    serde_json::from_str(&text).map_err(RowError::Json)
}
