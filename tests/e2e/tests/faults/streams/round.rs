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

    /// Waits until these rows are in the middle of their work. `start` gets a name and the path of a bash script.
    pub(super) async fn begin(&mut self, rows: &[Row], start: impl Fn(&str, &Path) -> Result<Process>) -> Result<()> {
        for (row, command, check) in rows {
            let (name, script) = (format!("{}-{row}-row", self.name), self.directory.join(format!("{row}.sh")));
            let text = format!(
                "NAME={name} ROUND={}\n{PRELUDE}\nmkdir $ROUND/{row}; cd $ROUND/{row}\n\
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
    pub(super) async fn false_successes(mut self) -> Result<Vec<String>> {
        fs::write(self.directory.join("go"), "")?;
        let mut found = Vec::new();
        for (row, mut process) in std::mem::take(&mut self.running) {
            if !process.ended().await.with_context(|| self.output(row))?.success() {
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
