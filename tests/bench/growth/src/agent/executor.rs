//! Operations of the built-in executor's core.

use super::{NOW, tasks};
use crate::Cost;
use anyhow::{Result, ensure};
use executor_core::{Effect, Executor, Exit, Identity, Input};
use proto_types::{
    ExecutorId, Now, TaskInfo,
    executor_messages::{TaskLaunch, ToExecutor},
    status::ContainerStatus,
};
use std::{path::PathBuf, sync::Arc};

/// Tasks reach their time limits one by one, and end at the first signal.
pub(super) fn time_limits(count: usize) -> Result<Cost> {
    let mut executor = running(&tasks(count)?, false)?;
    let cost = Cost::time(|| {
        while let Some(monotonic) = executor.next_deadline() {
            end_signalled(&mut executor, Now { monotonic, ..NOW }, Input::Tick);
        }
    });
    ensure!(executor.runs_nothing(), "tasks are left");
    Ok(cost)
}

/// One task of a group fails, which ends all others.
pub(super) fn group_fails(count: usize) -> Result<Cost> {
    let tasks = tasks(count)?;
    let mut executor = running(&tasks, true)?;
    let failure = Input::Exited { task: tasks[0].id.clone(), exit: Exit::Code(1) };
    let cost = Cost::time(|| end_signalled(&mut executor, NOW, failure));
    ensure!(executor.runs_nothing(), "tasks are left");
    Ok(cost)
}

/// Gives an input, and then the end of each task that it signalled. Like the real driver, it adds a tick each time.
fn end_signalled(executor: &mut Executor, now: Now, input: Input) {
    let mut effects = Vec::new();
    executor.handle(now, [input, Input::Tick], &mut effects);
    for effect in effects {
        if let Effect::Signal { task, .. } = effect {
            executor.handle(now, [Input::Exited { task, exit: Exit::Signal(15) }, Input::Tick], &mut Vec::new());
        }
    }
}

fn running(tasks: &[Arc<TaskInfo>], group: bool) -> Result<Executor> {
    let identity = Identity { framework: "f".parse()?, executor: ExecutorId::built_in(), token: String::new(), pid: 1 };
    let launch = |task| TaskLaunch { task, sandbox: PathBuf::new(), user: None, adopt: false, gpus: Vec::new() };
    let launch = ToExecutor::Launch { tasks: tasks.iter().cloned().map(launch).collect(), group };
    let starts =
        tasks.iter().map(|task| Input::Started { task: task.id.clone(), container: ContainerStatus::default() });
    let mut executor = Executor::new(identity, NOW);
    executor.handle(NOW, [Input::Connected, Input::FromAgent(launch)].into_iter().chain(starts), &mut Vec::new());
    ensure!(!executor.runs_nothing(), "nothing was launched");
    Ok(executor)
}
