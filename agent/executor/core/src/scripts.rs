//! Runs the operator's prolog before a task of a job, and the epilog after it.
//!
//! A task holds its resources until its epilog has ended. A kill interrupts neither script, so that a job's owner
//! cannot make them fail.

use crate::{
    Effect, Executor,
    status_updates::status,
    task::{Phase, is_job},
};
use proto_types::{ConditionKind, TaskId, TaskState, TaskStatus, executor_messages::TaskLaunch, status::Reason};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Script {
    Prolog,
    Epilog,
}

/// Why a script did not succeed, as text for users.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptError {
    /// The machine is at fault.
    Failed(String),
    /// The script was not run, because the job names a user whom this machine does not have.
    UnknownUser(String),
}

impl Executor {
    /// Sets which scripts the agent has.
    pub fn set_scripts(&mut self, scripts: Vec<Script>) {
        self.scripts = scripts;
    }

    pub(crate) fn needs(&self, script: Script, launch: &TaskLaunch) -> bool {
        self.scripts.contains(&script) && is_job(&launch.task)
    }

    /// Starts the epilog of a task that ends with this status. Returns the status if there is no epilog to wait for.
    pub(crate) fn start_epilog(&mut self, id: &TaskId, status: TaskStatus) -> Option<TaskStatus> {
        if !self.tasks.get(id).is_some_and(|task| self.needs(Script::Epilog, &task.launch)) {
            return Some(status);
        }
        let task = self.tasks.get_mut(id)?;
        // The machine may die during the epilog, so the framework learns the program's own exit first.
        let has_own_exit = task.kill.is_none() && (status.exit_code.is_some() || status.signal.is_some());
        let exit = has_own_exit.then(|| TaskStatus {
            state: TaskState::Running,
            data: task.termination_report.clone(),
            ..status.clone()
        });
        task.phase = Phase::Epilog(Box::new(status));
        self.effects.push(Effect::RunScript(Script::Epilog, Arc::clone(&task.launch)));
        if let Some(exit) = exit {
            self.report(id, exit);
        }
        None
    }

    pub(crate) fn on_script_ended(&mut self, id: &TaskId, result: Result<(), ScriptError>) {
        let Some(task) = self.tasks.get(id) else { return };
        match (&task.phase, result) {
            (Phase::Prolog, Err(ScriptError::Failed(why))) => {
                let why = format!("Prolog error: {why}");
                let dropped = status(task, TaskState::Dropped, self.now.wall);
                let mut status = dropped.because(Reason::ContainerLaunchFailed, why.clone());
                status.add_node_failure(why);
                self.end(id, status);
            }
            (Phase::Prolog, _) if task.kill.is_some() => self.end_killed(id, None),
            (Phase::Prolog, Err(ScriptError::UnknownUser(why))) => {
                self.on_machine_failed(id, ConditionKind::UnknownUser, why)
            }
            (Phase::Prolog, Ok(())) => self.begin(id),
            (Phase::Epilog(status), result) => {
                let mut status = TaskStatus::clone(status);
                if let Err(ScriptError::Failed(why)) = result {
                    status.add_node_failure(format!("Epilog error: {why}"));
                }
                self.report_end(id, status);
            }
            _ => {}
        }
    }
}
