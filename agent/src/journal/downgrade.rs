//! Rewrites the journal of a stopped agent, so that version 0.1 can read it. Later releases need no such step.

use super::{Journal, JournalError, newest, snapshot::Snapshot};
use crate::{
    clock::Clock,
    work_directory::{WorkDirectory, WorkDirectoryError},
};
use agent_core::{Agent, Config, Fact, Recovered};
use agent_executor::layout::Layout;
use clap::Args;
use nix::unistd::Uid;
use proto_types::{TaskInfo, TaskOptions};
use std::{fs, os::unix::fs::MetadataExt, path::PathBuf};

/// The only version that cannot read an encrypted journal.
pub(super) const PREVIOUS_VERSION: &str = "0.1.0";

/// The format of its journals, which are not encrypted.
pub(super) const PREVIOUS_FORMAT: u32 = 1;

/// The options of `proffer agent downgrade`.
#[derive(Debug, Args)]
pub struct Downgrade {
    /// Work directory of the stopped agent. The downgrade leaves the secrets of running tasks unencrypted in the
    /// journal.
    #[arg(long, value_name = "DIR")]
    pub dir: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub enum DowngradeError {
    #[error("{} has no journal. Name an agent's work directory with --dir", .0.display())]
    NoJournal(PathBuf),
    /// The agent could not read files that this user creates.
    #[error("the journal belongs to the user with id {0}. Run this command as that user")]
    Owner(u32),
    #[error("an agent is running in {}. Stop it first, without --stop-tasks", .0.display())]
    Running(PathBuf),
    /// Version 0.1 would lose a running task.
    #[error(
        "version {PREVIOUS_VERSION} cannot read task {task}, because it uses {feature}. Start the agent again, and stop \
         the task or drain the agent first"
    )]
    Task { task: String, feature: String },
    #[error(transparent)]
    WorkDirectory(WorkDirectoryError),
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl Downgrade {
    /// Replaces the journal with one of the previous format that has only the present state. Returns a report for the
    /// operator. This version encrypts the journal again when it opens it.
    pub fn run(&self) -> Result<String, DowngradeError> {
        let work = self.take()?;
        let directory = work.layout().journal();
        let (mut journal, opened) = Journal::open(&directory, "")?;
        if opened.incomplete {
            // Opening has cut off a torn record. The next agent must learn of that even if the downgrade is refused.
            journal.boot_id.clone_from(&opened.boot_id);
            journal.rotate(&opened.facts)?;
        }
        let recovered = Recovered { facts: opened.facts, rebooted: false, incomplete: false };
        let snapshot = Agent::recover(Config::default(), recovered, Clock::start().now()).0.snapshot();
        snapshot.iter().try_for_each(check_readable)?;
        // The next agent handles a reboot and missing records, so the new file passes both on.
        let generation = journal.generation + 1;
        let boot_id = opened.boot_id;
        let incomplete = opened.incomplete;
        let plain = Snapshot { generation, boot_id, incomplete, facts: &snapshot, cipher: None };
        plain.draft(&directory)?;
        plain.publish(&directory).map_err(|error| JournalError::Write(directory.clone(), error))?;
        // Only the newest file counts.
        let _ = fs::remove_file(&journal.path);
        let done = format!("decrypted the journal in {}. Start version {PREVIOUS_VERSION} now", directory.display());
        Ok([opened.reports, vec![done]].concat().join("\n"))
    }

    /// Locks the work directory, but creates none.
    fn take(&self) -> Result<WorkDirectory, DowngradeError> {
        let directory = Layout::new(&self.dir).journal();
        let no_journal = || DowngradeError::NoJournal(self.dir.clone());
        let owner = fs::metadata(&directory).map_err(|_| no_journal())?.uid();
        if owner != Uid::effective().as_raw() {
            return Err(DowngradeError::Owner(owner));
        }
        newest(&directory)?.ok_or_else(no_journal)?;
        WorkDirectory::take(&self.dir).map_err(|error| match error {
            WorkDirectoryError::Locked { path, .. } => DowngradeError::Running(path),
            other => DowngradeError::WorkDirectory(other),
        })
    }
}

fn check_readable(fact: &Fact) -> Result<(), DowngradeError> {
    let Fact::TaskLaunched(launch) = fact else { return Ok(()) };
    for task in &launch.tasks {
        // A successor that has started is an ordinary task, and its limits are in force already.
        let options = TaskOptions { private_ipc: task.options.private_ipc.clone(), ..TaskOptions::default() };
        let started = TaskInfo { labels: proto_types::Labels::new(), options, ..TaskInfo::clone(task) };
        if let Some(feature) = started.unreadable(0, !launch.executor.is_built_in()) {
            return Err(DowngradeError::Task { task: task.id.to_string(), feature });
        }
    }
    Ok(())
}
