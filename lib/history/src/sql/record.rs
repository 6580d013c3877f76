//! What the log needs to know about the records that it stores, and the limits that all records share.

use std::{
    borrow::Cow,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use serde::{Serialize, Serializer};
use sqlx::any::AnyRow;

use super::schema::Schema;

/// Why a column cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RowError {
    #[error(transparent)]
    Sqlite(sqlx::Error),
    #[error("error occurred while decoding: {0}")]
    Postgres(tokio_postgres::Error),
    #[error("error occurred while decoding: {0}")]
    Json(serde_json::Error),
}

/// A row of a result, in either database.
pub(crate) trait Row {
    fn text(&self, column: &str) -> Result<String, RowError>;

    fn number(&self, column: &str) -> Result<i64, RowError>;
}

impl Row for AnyRow {
    fn text(&self, column: &str) -> Result<String, RowError> {
        sqlx::Row::try_get(self, column).map_err(RowError::Sqlite)
    }

    fn number(&self, column: &str) -> Result<i64, RowError> {
        sqlx::Row::try_get(self, column).map_err(RowError::Sqlite)
    }
}

/// The value of one column, on its way to either database.
pub(crate) enum Field<'a> {
    Number(i64),
    Text(Cow<'a, str>),
    Null,
}

impl<'a> From<&'a String> for Field<'a> {
    fn from(text: &'a String) -> Self {
        Self::Text(text.into())
    }
}

impl Serialize for Field<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Number(number) => serializer.serialize_i64(*number),
            Self::Text(text) => serializer.serialize_str(text),
            Self::Null => serializer.serialize_none(),
        }
    }
}

/// The statements that limit each object's share of a full file.
pub(crate) struct Shares {
    /// Creates the index for the selection. It is no step of the schema, because earlier releases refuse a newer schema,
    /// and a file that is never full needs no such index.
    pub(crate) index: &'static str,
    /// Like [`Record::EVICTION_ORDER`], but selects only records of the object that exceeds its share the most.
    pub(crate) eviction_order: &'static str,
}

/// A sort of record, and its table. Every table has the columns `source`, `id` and `time_ms`, and in SQLite `position`.
pub(crate) trait Record: Clone + Default + Send + Sync + 'static {
    /// Its name in messages.
    const SINGULAR: &'static str;
    /// The same for several.
    const PLURAL: &'static str;
    const SCHEMA: Schema;
    const TABLE: &'static str;
    /// The columns that [`Record::from_row`] reads.
    const COLUMNS: &'static str;
    /// The columns of [`Record::to_row`].
    const STORED_COLUMNS: &'static str = Self::COLUMNS;
    /// Every transaction waits for the disk, so records share transactions.
    const TRANSACTION_PAUSE: Duration;
    /// Selects the size of the local file, in the unit of [`Settings::size_max`](crate::Settings::size_max).
    const SIZE: &'static str;
    /// Roughly the size of one record, in the same unit.
    const USUAL_SIZE: u64;
    /// Adds `$1` to the stored number of records, if [`Record::SIZE`] needs that number.
    const GROWTH: Option<&'static str>;
    /// Selects the positions of the `$2` records that go first when the file is too large, up to the position `$1`.
    const EVICTION_ORDER: &'static str;
    /// None: objects have no shares.
    const SHARES: Option<Shares> = None;

    /// Inserts new records with the source `$1`. `rows` is a table whose column `value` has their [`Record::to_row`]
    /// as JSON.
    fn postgres_insertion(rows: &str) -> String;

    fn to_row(&self) -> Vec<Field<'_>>;

    fn from_row(row: &impl Row) -> Result<Self, RowError>;

    fn time_ms(&self) -> u64;

    /// The id and the time, which the log sets if they are missing.
    fn stamp(&mut self) -> (&mut String, &mut u64);

    /// Makes the record fit both databases.
    fn normalized(self) -> Self;

    /// Total size of the texts, in bytes.
    fn bytes(&self) -> usize;

    /// A record that reports a gap in the log. `latest` is the last record before the gap, if that is known.
    fn loss(latest: Option<&Self>, message: String) -> Self;
}

/// Cuts a text that is too long, and replaces NUL.
pub(crate) fn fit(mut text: String, bytes_max: usize) -> String {
    if text.contains('\0') {
        text = without_nul(&text);
    }
    if text.len() > bytes_max {
        text.truncate(text.floor_char_boundary(bytes_max - '…'.len_utf8()));
        text.push('…');
        text.shrink_to_fit();
    }
    text
}

/// PostgreSQL cannot store NUL in a text.
pub(crate) fn without_nul(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

/// Both databases have only signed integers.
pub(crate) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

pub(crate) fn now_ms() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}

pub(crate) fn unsigned(row: &dyn Row, column: &str) -> Result<u64, RowError> {
    row.number(column).map(i64::unsigned_abs)
}
