//! The code that SQLite and PostgreSQL share: records, schemas and searches.

pub(crate) mod database;
pub(crate) mod dialect;
pub(crate) mod record;
pub(crate) mod schema;
pub(crate) mod search;
