//! Runs all rows at the same time, so that they share one fault.

use super::rows::Row;
use anyhow::{Context, Result, ensure};
use e2e::{process::Process, wait::until};
use std::{
    fs,
    path::{Path, PathBuf},
};

const PRELUDE: &str = include_str!("prelude.sh");

const WORK: &str = "
end() { echo last-line; exit 7; }
trap end TERM
[ ! -e ${GO%/go}/busy ] || TICK=echo
echo begun
: >${1:-/dev/null}
until [ -e $GO ]; do sleep 0.3; ${TICK:-:} begun; done
end";

pub(super) struct Round {
    name: String,
    pub(super) directory: PathBuf,
    running: Vec<(&'static str, Process)>,
}

impl Round {
    pub(super) fn new(parent: &Path, name: &str) -> Result<Self> {
        let directory = parent.join(name);
        fs::create_dir(&directory)?;
        fs::write(directory.join("work.sh"), format!("GO={}/go{WORK}", directory.display()))?;
        Ok(Self { name: name.to_owned(), directory, running: Vec::new() })
    }

    /// A round in which data keeps flowing until the fault is over.
    pub(super) fn busy(parent: &Path, name: &str) -> Result<Self> {
        let round = Self::new(parent, name)?;
        fs::write(round.directory.join("busy"), "")?;
        Ok(round)
    }

    /// Waits until these rows are in the middle of their work. `start` gets a name and the path of a bash script.
    pub(super) async fn begin(&mut self, rows: &[Row], start: impl Fn(&str, &Path) -> Result<Process>) -> Result<()> {
        for (row, command, check) in rows {
            let name = format!("{}-{row}-row", self.name);
            let script = self.directory.join(format!("{row}.sh"));
            let text = format!(
                "NAME={name} ROUND={}\n{PRELUDE}\nmkdir -m 777 $ROUND/{row}; cd $ROUND/{row}\n\
                 (set -eo pipefail; {command}) >out 2>&1 </dev/null\n\
                 code=$?; echo $code >code; [ $code != 0 ] || {{ {check}; }} >check 2>&1",
                self.directory.display()
            );
            fs::write(&script, text)?;
            self.running.push((row, start(&name, &script)?));
        }
        let has_ended = |row: &str| self.directory.join(row).join("code").exists();
        for (row, ..) in rows {
            let has_begun = async || (self.output(row).contains("begun") || has_ended(row)).then_some(());
            until("the command has begun", has_begun).await.with_context(|| self.output(row))?;
        }
        let early: Vec<_> = rows.iter().filter(|(row, ..)| has_ended(row)).map(|(row, ..)| self.output(row)).collect();
        ensure!(early.is_empty(), "these ended before the fault:\n{}", early.join("\n"));
        Ok(())
    }

    /// Lets the work end. Returns the outputs of the commands that exited with 0 although their work was not done.
    pub(super) async fn false_successes(self) -> Result<Vec<String>> {
        self.end(|_, _, _| true).await
    }

    /// The same, and those that did not fail with their `cause`, or failed without having one.
    pub(super) async fn wrong_ends(self, cause: fn(&str) -> Option<&'static str>) -> Result<Vec<String>> {
        self.end(|row, has_failed, output| {
            cause(row).map_or(!has_failed, |cause| has_failed && cause.split('|').any(|one| output.contains(one)))
        })
        .await
    }

    async fn end(mut self, is_expected: impl Fn(&str, bool, &str) -> bool) -> Result<Vec<String>> {
        fs::write(self.directory.join("go"), "")?;
        let mut found = Vec::new();
        for (row, mut process) in std::mem::take(&mut self.running) {
            let is_honest = process.ended().await.with_context(|| self.output(row))?.success();
            let has_failed = fs::read_to_string(self.directory.join(row).join("code"))?.trim() != "0";
            if !is_honest || !is_expected(row, has_failed, &self.output(row)) {
                found.push(self.output(row));
            }
        }
        Ok(found)
    }

    fn output(&self, row: &str) -> String {
        let read = |file| fs::read_to_string(self.directory.join(row).join(file)).unwrap_or_default();
        format!("--- {}, {row}:\n{}{}", self.name, read("out"), read("check"))
    }
}
