//! How the audit log is stored.

use std::time::Duration;

use super::{Entry, MESSAGE_BYTES_MAX, OBJECT_BYTES_MAX, TEXT_BYTES_MAX};
use crate::sql::{
    record::{Field, Record, Row, RowError, fit, signed},
    schema::{Migration, Schema},
};

const MIGRATIONS: &[Migration] = &[Migration {
    // AUTOINCREMENT never reuses a position, so cursors stay valid after entries are removed.
    sqlite: "
        CREATE TABLE audit (
            position INTEGER PRIMARY KEY AUTOINCREMENT, source TEXT NOT NULL,
            id TEXT NOT NULL UNIQUE, time_ms BIGINT NOT NULL, server TEXT NOT NULL,
            principal TEXT NOT NULL, principal_name TEXT, address TEXT NOT NULL, action TEXT NOT NULL,
            object TEXT NOT NULL, result TEXT NOT NULL, message TEXT NOT NULL, reporter TEXT NOT NULL);
        CREATE INDEX audit_by_time ON audit (time_ms, id);
        CREATE INDEX audit_by_principal ON audit (principal, time_ms, id);
        CREATE INDEX audit_by_principal_name ON audit (principal_name, time_ms, id);
        CREATE TABLE audit_size (entries BIGINT NOT NULL);
        INSERT INTO audit_size VALUES (0);
        CREATE TABLE audit_cursors (
            kind TEXT NOT NULL, peer TEXT NOT NULL, position BIGINT NOT NULL, PRIMARY KEY (kind, peer));",
    // The collation "C" sorts ids and folds case as SQLite does.
    postgres: r#"
        CREATE TABLE audit (
            source TEXT NOT NULL,
            id TEXT COLLATE "C" PRIMARY KEY, time_ms BIGINT NOT NULL, server TEXT NOT NULL,
            principal TEXT NOT NULL, principal_name TEXT, address TEXT NOT NULL, action TEXT COLLATE "C" NOT NULL,
            object TEXT NOT NULL, result TEXT NOT NULL, message TEXT NOT NULL, reporter TEXT NOT NULL);
        CREATE INDEX audit_by_time ON audit (time_ms, id);
        CREATE INDEX audit_by_principal ON audit (principal, time_ms, id);
        CREATE INDEX audit_by_principal_name ON audit (principal_name, time_ms, id);"#,
}];

impl Record for Entry {
    const SINGULAR: &'static str = "audit entry";
    const PLURAL: &'static str = "audit entries";
    const SCHEMA: Schema = Schema { table: "history_store", without_primary_key: &[], migrations: MIGRATIONS };
    const TABLE: &'static str = "audit";
    const COLUMNS: &'static str = "id, time_ms, server, principal, address, action, object, result, message, reporter";
    const STORED_COLUMNS: &'static str =
        "id, time_ms, server, principal, address, action, object, result, message, reporter, principal_name";
    const TRANSACTION_PAUSE: Duration = Duration::from_millis(50);
    const SIZE: &'static str = "SELECT entries FROM audit_size";
    const USUAL_SIZE: u64 = 1;
    const GROWTH: Option<&'static str> = Some("UPDATE audit_size SET entries = entries + $1");
    const EVICTION_ORDER: &'static str = "SELECT position FROM audit WHERE position <= $1 ORDER BY position LIMIT $2";

    fn postgres_insertion(rows: &str) -> String {
        format!(
            "INSERT INTO audit ({}, source)
             SELECT value->>0, CAST(value->>1 AS BIGINT), value->>2, value->>3, value->>4, value->>5, value->>6,
                    value->>7, value->>8, value->>9, value->>10, $1
             FROM {rows} ON CONFLICT (id) DO NOTHING",
            Self::STORED_COLUMNS
        )
    }

    fn to_row(&self) -> Vec<Field<'_>> {
        let Self { id, time_ms, server, principal, address, action, object, result, message, reporter } = self;
        let principal_name = principal.split_once(':').map_or(Field::Null, |(_, name)| Field::Text(name.into()));
        let texts = [server, principal, address, action, object, result, message, reporter].map(Field::from);
        [id.into(), Field::Number(signed(*time_ms))].into_iter().chain(texts).chain([principal_name]).collect()
    }

    fn from_row(row: &impl Row) -> Result<Self, RowError> {
        Ok(Self {
            id: row.text("id")?,
            time_ms: row.number("time_ms")?.unsigned_abs(),
            server: row.text("server")?,
            principal: row.text("principal")?,
            address: row.text("address")?,
            action: row.text("action")?,
            object: row.text("object")?,
            result: row.text("result")?,
            message: row.text("message")?,
            reporter: row.text("reporter")?,
        })
    }

    fn time_ms(&self) -> u64 {
        self.time_ms
    }

    fn stamp(&mut self) -> (&mut String, &mut u64) {
        (&mut self.id, &mut self.time_ms)
    }

    fn normalized(self) -> Self {
        Self {
            id: fit(self.id, TEXT_BYTES_MAX),
            time_ms: signed(self.time_ms).unsigned_abs(),
            server: fit(self.server, TEXT_BYTES_MAX),
            principal: fit(self.principal, TEXT_BYTES_MAX),
            address: fit(self.address, TEXT_BYTES_MAX),
            action: fit(self.action, TEXT_BYTES_MAX),
            object: fit(self.object, OBJECT_BYTES_MAX),
            result: fit(self.result, TEXT_BYTES_MAX),
            message: fit(self.message, MESSAGE_BYTES_MAX),
            reporter: fit(self.reporter, TEXT_BYTES_MAX),
        }
    }

    fn bytes(&self) -> usize {
        let Self { id, time_ms: _, server, principal, address, action, object, result, message, reporter } = self;
        [id, server, principal, address, action, object, result, message, reporter].map(String::len).iter().sum()
    }

    fn loss(latest: Option<&Self>, message: String) -> Self {
        let server = latest.map(|entry| entry.server.clone()).unwrap_or_default();
        let action = "record".into();
        let object = "audit log".into();
        let result = "failed".into();
        Self { server, action, object, result, message, ..Self::default() }
    }
}
