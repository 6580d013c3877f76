//! Compares what the tasks have written with the jobs and rows that users were promised.

use super::{
    History,
    model::{Job, Outcome, Owner},
    plan::Round,
};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::fs;

impl History {
    pub(super) async fn check_evidence(&self, round: &Round) -> Result<()> {
        check_rows(&fs::read_to_string(self.evidence.join("rows"))?)?;
        let listed = self.repeat(async || self.json("job list --all").await).await?;
        let work = fs::read_to_string(self.evidence.join("work.log"))?;
        let jobs = std::mem::take(&mut self.model.borrow_mut().jobs);
        for job in jobs {
            let context = || format!("{job:?}");
            if let Some(found) = find_job(&job, &listed, round).with_context(context)? {
                check_job(&job, found, &work, round).with_context(context)?;
                self.check_name(&job, found).await.with_context(context)?;
            }
        }
        Ok(())
    }

    /// A job's name means that job for its owner, whatever the jobs of others are called.
    async fn check_name(&self, job: &Job, found: &Value) -> Result<()> {
        let shell = if job.owner == Owner::User { &self.user } else { &self.admin };
        let shown = self.repeat(async || shell.run(&format!("proffer job show {}", job.name)).await).await?;
        ensure!(shown.starts_with(&format!("job {} ", found["id"])), "its owner is shown another job: {shown}");
        Ok(())
    }
}

/// The database never has fewer rows than before, and only its latest instance writes.
fn check_rows(evidence: &str) -> Result<()> {
    let mut writer = "";
    let mut rows = 0;
    for line in evidence.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
        let [what, task, count] = line.split(' ').collect::<Vec<_>>()[..] else { bail!("the row {line:?} is broken") };
        let count: u64 = count.parse().with_context(|| line.to_owned())?;
        ensure!(count >= rows, "{task} finds {count} of {rows} rows");
        ensure!(what == "open" || task == writer, "{task} writes after {writer} has opened the volume");
        writer = task;
        rows = count;
    }
    Ok(())
}

/// Returns None if the job is missing, and the history explains that.
fn find_job<'a>(job: &Job, listed: &'a [Value], round: &Round) -> Result<Option<&'a Value>> {
    let has_owner = |found: &Value| (found["user"] == "ann") == (job.owner == Owner::User);
    let found: Vec<&Value> = listed.iter().filter(|found| found["name"] == job.name && has_owner(found)).collect();
    match found[..] {
        [found] => Ok(Some(found)),
        [] if job.outcome != Outcome::Done || round.has_restore() => Ok(None),
        _ => bail!("its owner has {} jobs of this name", found.len()),
    }
}

fn check_job(job: &Job, found: &Value, work: &str, round: &Round) -> Result<()> {
    let count =
        |what: &str, index: u64| work.lines().filter(|line| *line == format!("{what} {} {index}", job.mark)).count();
    let ended = (0..job.elements).filter(|index| count("end", *index) > 0).count() as u64;
    let completed = found["elements"]["completed"].as_u64().unwrap_or(0);
    ensure!(completed <= ended, "only {ended} elements have done their work: {found}");
    // A job fails if its own disk is full, or if somebody kills its process.
    ensure!(completed == job.elements || job.is_cancelled || round.has_agent_fault(), "it has not completed: {found}");
    let repeated = (0..job.elements).find(|index| count("start", *index) > 1);
    ensure!(repeated.is_none() || round.may_repeat_work(), "element {repeated:?} has run twice without a cause");
    Ok(())
}

#[harness::test]
fn lost_rows_and_a_second_writer_are_noticed() {
    check_rows("open a 0\nrow a 1\nopen b 1\nrow b 2\nrow b").unwrap();
    assert!(check_rows("open a 0\nrow a 1\nopen b 0\n").unwrap_err().to_string().contains("0 of 1 rows"));
    assert!(check_rows("open a 0\nopen b 0\nrow a 1\n").unwrap_err().to_string().contains("writes after b"));
}
