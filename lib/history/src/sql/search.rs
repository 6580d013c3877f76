//! Builds and runs searches in either database.

use sqlx::{AnyConnection, AssertSqlSafe, any::AnyRow};

use super::{
    dialect::Dialect,
    record::{Row, RowError, signed, without_nul},
};

/// A filter for records of the sort `R`.
pub(crate) trait Search<R>: Sync {
    fn statement(&self, dialect: Dialect, parameters: &mut Parameters) -> String;

    /// Reads one row of the statement's result.
    fn found(row: &impl Row) -> Result<R, RowError>;
}

pub(crate) enum Parameter {
    Number(i64),
    Text(String),
}

/// The values of a statement. Adding a value returns its placeholder, so no value becomes part of the SQL.
#[derive(Default)]
pub(crate) struct Parameters(pub(crate) Vec<Parameter>);

impl Parameters {
    pub(crate) fn number(&mut self, number: u64) -> String {
        self.add(Parameter::Number(signed(number)))
    }

    pub(crate) fn text(&mut self, text: &str) -> String {
        self.add(Parameter::Text(without_nul(text)))
    }

    /// The condition that an expression contains a plain text.
    pub(crate) fn contains(&mut self, dialect: Dialect, expression: &str, text: &str) -> String {
        let find = if dialect == Dialect::Sqlite { "instr" } else { "strpos" };
        format!("{find}({expression}, {}) > 0", self.text(text))
    }

    fn add(&mut self, parameter: Parameter) -> String {
        self.0.push(parameter);
        format!("${}", self.0.len())
    }
}

/// Searches a SQLite file, and returns the rows for [`Search::found`].
pub(crate) async fn select<R, S: Search<R>>(connection: &mut AnyConnection, search: &S) -> sqlx::Result<Vec<AnyRow>> {
    let mut parameters = Parameters::default();
    let statement = search.statement(Dialect::Sqlite, &mut parameters);
    rows(connection, statement, parameters).await
}

/// Runs a statement in a SQLite file.
pub(crate) async fn rows(
    connection: &mut AnyConnection,
    statement: String,
    parameters: Parameters,
) -> sqlx::Result<Vec<AnyRow>> {
    let mut query = sqlx::query(AssertSqlSafe(statement));
    for parameter in parameters.0 {
        query = match parameter {
            Parameter::Number(number) => query.bind(number),
            Parameter::Text(text) => query.bind(text),
        };
    }
    query.fetch_all(connection).await
}
