//! Searches for records.

use std::ops::RangeInclusive;

use super::{
    JobRecord, JobStore,
    table::{self, COLUMNS, HOUR_MS, SPAN_HOURS},
};
use crate::sql::database::Access;
use crate::{
    Error,
    sql::{dialect::Dialect, search::Parameters},
};

/// With more users than this, a search reads the whole period, and the caller filters.
const OWNERS_MAX: usize = 100;

/// A search may return more records than it asks for, so the caller checks its own conditions again.
#[derive(Debug, Clone)]
pub struct JobFilter {
    /// If it names any, the other conditions are ignored.
    pub numbers: Vec<JobNumber>,
    /// Empty: all.
    pub owners: Vec<String>,
    /// A record must overlap this time between its submission and its end, in milliseconds since 1970.
    pub period: RangeInclusive<u64>,
    /// The most records in the answer.
    pub limit: usize,
}

/// The number of a job or of one element.
#[derive(Debug, Clone)]
pub struct JobNumber {
    pub number: u64,
    /// The wanted indices of the job's array.
    pub elements: RangeInclusive<u32>,
}

impl JobStore {
    /// The matching records, in no particular order.
    pub async fn query(&self, filter: &JobFilter) -> Result<Vec<JobRecord>, Error> {
        let mut transaction = self.begin(Access::Read).await?;
        let dialect = transaction.dialect();
        let mut searches: Vec<Option<&JobNumber>> = filter.numbers.iter().map(Some).collect();
        if searches.is_empty() {
            searches.push(None);
        }
        let mut records = Vec::new();
        for number in searches {
            let mut values = Parameters::default();
            let framework = values.text(&self.framework);
            let conditions = match number {
                Some(number) => by_number(number, &framework, &mut values),
                None => by_period(filter, dialect, &framework, &mut values),
            };
            let select =
                |condition: &String| format!("SELECT {COLUMNS} FROM job_records WHERE {condition} AND job <> 0");
            let selections: Vec<String> = conditions.iter().map(select).collect();
            let limit = values.number(filter.limit.saturating_sub(records.len()) as u64);
            let statement = format!("{} LIMIT {limit}", selections.join(" UNION ALL "));
            records.extend(transaction.rows(statement, values, JobRecord::from_row).await?);
        }
        if filter.numbers.len() > 1 {
            records.sort_by_key(JobRecord::key);
            records.dedup_by_key(|record| record.key());
        }
        transaction.commit().await.map(|()| records)
    }
}

fn by_number(wanted: &JobNumber, framework: &str, values: &mut Parameters) -> Vec<String> {
    let number = values.number(wanted.number);
    let [first, last] = [wanted.elements.start(), wanted.elements.end()].map(|index| values.number((*index).into()));
    // The elements of an array have the numbers that follow their job's.
    let array = format!("(SELECT max(job) FROM job_records WHERE framework = {framework} AND job <= {number})");
    [
        format!("job = {number} AND element BETWEEN {first} AND {last}"),
        format!("job = {number} AND element = -1"),
        format!("job = {array} AND number = {number} AND number <> job"),
    ]
    .map(|condition| format!("framework = {framework} AND {condition}"))
    .into()
}

fn by_period(filter: &JobFilter, dialect: Dialect, framework: &str, values: &mut Parameters) -> Vec<String> {
    // The plus keeps SQLite from choosing the index that starts with the framework.
    let mut common = format!("{}framework = {framework}", if dialect == Dialect::Sqlite { "+" } else { "" });
    if (1..=OWNERS_MAX).contains(&filter.owners.len()) {
        let owners: Vec<String> = filter.owners.iter().map(|owner| values.text(&table::name(owner))).collect();
        common += &format!(" AND owner IN ({})", owners.join(", "));
    }
    let from = values.number(*filter.period.start());
    let to = values.number(*filter.period.end());
    let spans = SPAN_HOURS.iter().map(|hours| hours * HOUR_MS).chain([u64::MAX]);
    let condition = |(span, span_ms): (usize, u64)| {
        let last = values.number(filter.period.end().saturating_add(span_ms));
        format!("{common} AND span = {span} AND end_ms BETWEEN {from} AND {last} AND submitted_ms <= {to}")
    };
    spans.enumerate().map(condition).collect()
}
