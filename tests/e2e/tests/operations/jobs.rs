//! Job arrays whose elements write their own evidence, and a backlog that keeps the cluster full.

use crate::operations::{
    cluster::PROGRAMS,
    record::{Record, Run},
};
use anyhow::{Context, Result, bail, ensure};
use e2e::site::Shell;
use harness::wait::eventually;
use std::{collections::BTreeMap, fs, path::PathBuf};

/// Elements per array. Three run at a time, for three seconds each.
const ELEMENTS: usize = 15;

pub(crate) struct Jobs {
    user: Shell,
    evidence: PathBuf,
    arrays: usize,
    /// Every job number that was given out.
    numbers: Vec<String>,
}

impl Jobs {
    pub(crate) fn new(user: &Shell, evidence: PathBuf) -> Self {
        Self { user: user.clone(), evidence, arrays: 0, numbers: Vec::new() }
    }

    /// Submits an array that takes all room which other work leaves. One of an agent's twenty elements ends every two
    /// seconds or so.
    pub(crate) async fn submit_backlog(&mut self) -> Result<()> {
        let command = "sh -c 'exec sleep $((10 + PROFFER_ARRAY_TASK_ID * 8 % 41))'";
        self.submit(&format!("--job-name backlog --nice=100 --array 1-100000 -- {command}")).await
    }

    /// `action` is `hold`, `release` or `cancel`.
    pub(crate) async fn change_backlog(&self, action: &str) -> Result<()> {
        self.user.run(&format!("proffer job {action} backlog")).await.map(drop)
    }

    /// Submits another array, unless many elements are still waiting.
    pub(crate) async fn keep_busy(&mut self) -> Result<()> {
        if self.arrays * ELEMENTS - self.runs()?.len() <= ELEMENTS / 2 {
            let command = format!("sh {PROGRAMS}/element {PROGRAMS}/elements {}", self.arrays);
            // Elements fail when their machine reboots.
            self.submit(&format!("--array 1-{ELEMENTS}%3 --retries 3 -- {command}")).await?;
            self.arrays += 1;
        }
        Ok(())
    }

    /// Submits a small job, and checks that its number is new.
    pub(crate) async fn submit(&mut self, arguments: &str) -> Result<()> {
        let number = self.user.run(&format!("proffer job submit -c 0.1 --mem 16 --time 1m {arguments}")).await?;
        ensure!(!self.numbers.contains(&number), "the job number {number} was given out twice");
        self.numbers.push(number);
        Ok(())
    }

    /// The runs of each element that has started, in their order.
    fn runs(&self) -> Result<BTreeMap<String, Vec<Run>>> {
        let mut runs: BTreeMap<String, Vec<Run>> = BTreeMap::new();
        let text = fs::read_to_string(&self.evidence).unwrap_or_default();
        for line in text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
            let [what, element, machine, start] = line.split(' ').collect::<Vec<_>>()[..] else { bail!("{line:?}") };
            let own = runs.entry(element.to_owned()).or_default();
            let start = start.parse()?;
            match what {
                "start" => own.push(Run { machine: machine.parse()?, start, is_finished: false }),
                _ => {
                    own.iter_mut().find(|run| run.start == start).context("an end without a start")?.is_finished = true
                }
            }
        }
        Ok(runs)
    }

    pub(crate) async fn wait_for_all(&self) -> Result<()> {
        eventually(async || {
            let listed = self.user.run("proffer job list --json").await?;
            ensure!(serde_json::from_str::<Vec<serde_json::Value>>(&listed)?.is_empty(), "jobs are left: {listed}");
            Ok(())
        })
        .await
    }

    /// Checks the runs after the last job has ended. Returns the number of elements.
    pub(crate) fn check(&self, record: &Record) -> Result<usize> {
        let runs = self.runs()?;
        for element in (0..self.arrays).flat_map(|array| (1..=ELEMENTS).map(move |index| format!("{array}_{index}"))) {
            if let Some(violation) = record.element_violation(runs.get(&element).map_or(&[], Vec::as_slice)) {
                bail!("element {element} {violation}; see {}", self.evidence.display());
            }
        }
        Ok(runs.len())
    }
}
