//! Keeps what a framework has changed about its running tasks, and carries it out.

use crate::{docker::tasks::Containers, process::Client};
use executor_core::ControlAction;
use nix::sys::signal::Signal;
use proto_types::{TaskId, control::TaskControl, old_forms};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

/// The stored controls. The next start of the executor needs them, or it would enforce old time limits.
pub(super) struct Controls {
    directory: PathBuf,
    stored: BTreeSet<TaskId>,
}

impl Controls {
    pub(super) fn new(executor_directory: &Path) -> Self {
        Self { directory: executor_directory.join("controls"), stored: BTreeSet::new() }
    }

    /// Also puts a copy into the sandbox, which is never read back: the task can change it.
    pub(super) fn store(&mut self, control: &TaskControl, sandbox: &Path) {
        self.stored.insert(control.task.clone());
        let text = old_forms::control_text(control);
        let own = fs::create_dir_all(&self.directory).and_then(|()| replace(&self.path(&control.task), &text));
        if let Err(error) = own.and(replace(&sandbox.join(TaskControl::FILE), &text)) {
            tracing::warn!(%error, task = %control.task, "cannot store the change of a task");
        }
    }

    /// The message that an earlier start of this executor has stored.
    pub(super) fn read(&self, task: &TaskId) -> Option<Vec<u8>> {
        fs::read(self.path(task)).ok()
    }

    pub(super) fn remove(&mut self, task: &TaskId) {
        if self.stored.remove(task) {
            let _ = fs::remove_file(self.path(task));
        }
    }

    fn path(&self, task: &TaskId) -> PathBuf {
        self.directory.join(format!("{task}.control"))
    }
}

/// Writes a file at once, and follows no link that a task has put in its place.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let draft = path.with_extension("draft");
    let _ = fs::remove_file(&draft);
    File::options().write(true).create_new(true).mode(0o644).open(&draft)?.write_all(text.as_bytes())?;
    fs::rename(draft, path)
}

pub(super) fn signal_process(client: Client, task: TaskId, action: &ControlAction) {
    let signal = match action {
        ControlAction::Store(_) => return,
        ControlAction::Suspend => Signal::SIGSTOP as i32,
        ControlAction::Resume => Signal::SIGCONT as i32,
        ControlAction::Signal(signal) => *signal,
    };
    tokio::spawn(async move { client.signal(&task, signal).await });
}

pub(super) fn signal_container(containers: &Containers, task: TaskId, action: ControlAction) {
    let Some((engine, id)) = containers.find(&task) else { return };
    tokio::spawn(async move {
        let done = match action {
            ControlAction::Store(_) => Ok(()),
            ControlAction::Suspend => engine.set_paused(&id, true).await,
            ControlAction::Resume => engine.set_paused(&id, false).await,
            ControlAction::Signal(signal) => engine.signal(&id, &signal.to_string()).await,
        };
        if let Err(error) = done {
            tracing::warn!(%error, %task, "cannot signal a container");
        }
    });
}
