//! Sums by hour, so that a report over a year reads no records.

use std::{collections::BTreeMap, ops::Range};

use super::{
    JobRecord, JobStore,
    table::{self, HOUR_MS},
};
use crate::sql::database::{Access, Transaction};
use crate::sql::record::unsigned;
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
             WHERE framework = {framework} AND hour >= {first} AND hour < {end} GROUP BY 1, 2, 3
             HAVING sum(jobs) + sum(cpu_ms) + sum(mem_seconds) + sum(gpu_ms) > 0 ORDER BY 1, 2, 3",
            sums.join(", ")
        );
        let mut transaction = self.begin(Access::Read).await?;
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

/// Changes of the sums, by owner, account, partition and hour.
#[derive(Default)]
pub(super) struct Sums(BTreeMap<([String; 3], u64), [i64; 4]>);

impl Sums {
    pub(super) fn add(&mut self, record: &JobRecord) {
        self.change(record, record.suspended_ms(), 1);
    }

    pub(super) fn remove(&mut self, record: &JobRecord) {
        self.change(record, record.suspended_ms(), -1);
    }

    /// Takes back what 0.3 has added for a record. That included its suspensions.
    pub(super) fn remove_old(&mut self, record: &JobRecord) {
        self.change(record, 0, -1);
    }

    fn change(&mut self, record: &JobRecord, suspended_ms: u64, sign: i64) {
        if record.start_ms == 0 {
            return;
        }
        let names = [&record.owner, &record.account, &record.partition].map(|text| table::name(text));
        let start_ms = record.start_ms.clamp(record.end_ms.saturating_sub(RUN_MS_MAX), record.end_ms);
        let whole_ms = record.end_ms - start_ms;
        for hour in start_ms / HOUR_MS..=record.end_ms / HOUR_MS {
            let held_ms = record.end_ms.min((hour + 1) * HOUR_MS) - start_ms.max(hour * HOUR_MS);
            // A record does not say when it was suspended, so each hour loses the same share.
            let ran_ms = held_ms * whole_ms.saturating_sub(suspended_ms) / whole_ms.max(1);
            let [cpus, mem, gpus] = [record.cpus, record.mem, record.gpus].map(|amount| amount.saturating_mul(ran_ms));
            let parts = [(hour == start_ms / HOUR_MS && record.job > 0).into(), cpus, mem / 1000, gpus];
            for (sum, part) in self.0.entry((names.clone(), hour)).or_default().iter_mut().zip(parts) {
                *sum = sum.saturating_add(sign * signed(part));
            }
        }
    }

    /// Call it in the transaction that changes the records.
    pub(super) async fn store(&self, transaction: &mut Transaction<'_>, framework: &str) -> Result<(), Error> {
        let mut rows: Vec<Vec<Field<'_>>> = Vec::new();
        for ((names, hour), amounts) in &self.0 {
            let numbers = [signed(*hour)].into_iter().chain(*amounts).map(Field::Number);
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
}
