//! Sums by hour, so that a report over a year reads no records.

use std::{collections::BTreeMap, ops::Range};

use super::{
    JobRecord, JobStore,
    database::{Access, Transaction},
    table::{self, HOUR_MS, unsigned},
};
use crate::{
    Error,
    sql::{
        record::{Field, signed},
        search::Parameters,
    },
};

/// Only the end of a longer attempt counts. Such a record comes from a wrong clock.
const RUN_MS_MAX: u64 = 5 * 366 * 24 * HOUR_MS;

/// The most sums in one statement.
const SUMS_MAX: usize = 5000;

/// What the jobs of one user, account and partition have held.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobUsage {
    pub owner: String,
    pub account: String,
    pub partition: String,
    /// The attempts that have started.
    pub jobs: u64,
    pub cpu_ms: u64,
    /// MiB times seconds.
    pub mem_seconds: u64,
    pub gpu_ms: u64,
}

impl JobStore {
    /// The usage in the hours that start within a period, in milliseconds since 1970.
    pub async fn usage(&self, period: Range<u64>) -> Result<Vec<JobUsage>, Error> {
        let mut values = Parameters::default();
        let framework = values.text(&self.framework);
        let [first, end] = [period.start, period.end].map(|time_ms| values.number(time_ms.div_ceil(HOUR_MS)));
        let sums =
            ["jobs", "cpu_ms", "mem_seconds", "gpu_ms"].map(|name| format!("CAST(sum({name}) AS BIGINT) AS {name}"));
        let statement = format!(
            "SELECT owner, account, partition_name, {} FROM job_usage
             WHERE framework = {framework} AND hour >= {first} AND hour < {end} GROUP BY 1, 2, 3 ORDER BY 1, 2, 3",
            sums.join(", ")
        );
        let mut transaction = self.database.begin(Access::Read).await?;
        let usage = transaction.rows(statement, values, |row| {
            Ok(JobUsage {
                owner: row.text("owner")?,
                account: row.text("account")?,
                partition: row.text("partition_name")?,
                jobs: unsigned(row, "jobs")?,
                cpu_ms: unsigned(row, "cpu_ms")?,
                mem_seconds: unsigned(row, "mem_seconds")?,
                gpu_ms: unsigned(row, "gpu_ms")?,
            })
        });
        let usage = usage.await?;
        transaction.commit().await.map(|()| usage)
    }
}

/// Adds records to the sums. They must be new in this transaction.
pub(super) async fn add(
    transaction: &mut Transaction<'_>,
    framework: &str,
    records: &[&JobRecord],
) -> Result<(), Error> {
    let mut sums = BTreeMap::<([String; 3], u64), [u64; 4]>::new();
    for record in records.iter().filter(|record| record.start_ms > 0) {
        let names = [&record.owner, &record.account, &record.partition].map(|text| table::name(text));
        let start_ms = record.start_ms.clamp(record.end_ms.saturating_sub(RUN_MS_MAX), record.end_ms);
        for hour in start_ms / HOUR_MS..=record.end_ms / HOUR_MS {
            let held_ms = record.end_ms.min((hour + 1) * HOUR_MS) - start_ms.max(hour * HOUR_MS);
            let [cpus, mem, gpus] = [record.cpus, record.mem, record.gpus].map(|amount| amount.saturating_mul(held_ms));
            let parts = [(hour == start_ms / HOUR_MS).into(), cpus, mem / 1000, gpus];
            for (sum, part) in sums.entry((names.clone(), hour)).or_default().iter_mut().zip(parts) {
                *sum = sum.saturating_add(part);
            }
        }
    }
    let mut rows: Vec<Vec<Field<'_>>> = Vec::new();
    for ((names, hour), amounts) in &sums {
        let numbers = [hour].into_iter().chain(amounts).map(|number| Field::Number(signed(*number)));
        rows.push(names.iter().map(Field::from).chain(numbers).collect());
    }
    for rows in rows.chunks(SUMS_MAX) {
        let mut values = Parameters::default();
        let statement = format!(
            "INSERT INTO job_usage AS known (framework, owner, account, partition_name, hour, jobs, cpu_ms, mem_seconds, gpu_ms)
             {} ON CONFLICT (framework, hour, owner, account, partition_name) DO UPDATE SET
                jobs = known.jobs + excluded.jobs, cpu_ms = known.cpu_ms + excluded.cpu_ms,
                mem_seconds = known.mem_seconds + excluded.mem_seconds, gpu_ms = known.gpu_ms + excluded.gpu_ms",
            table::selection(transaction.dialect(), framework, rows, &mut values)
        );
        transaction.execute(statement, values).await?;
    }
    Ok(())
}
