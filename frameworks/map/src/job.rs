//! The definition of a job, and the tasks made from it.

use crate::{Environment, command::run_in};
use proffer_framework::{InvalidTask, TaskInfo, own_login, task};
use std::{num::NonZeroUsize, path::PathBuf};

/// Maximum length of a task's name, which is derived from its input.
const NAME_CHARS_MAX: usize = 60;

#[derive(Debug, Clone)]
pub struct Job {
    pub name: String,
    /// The framework's role. Default: `*`.
    pub role: Option<String>,
    /// The command. The input replaces `{}`, or is appended if the command has no `{}`.
    pub command: Vec<String>,
    pub inputs: Vec<Input>,
    /// The Docker image. Without one, tasks run as plain processes.
    pub docker: Option<String>,
    pub cpus: f64,
    /// Memory per task, in MiB.
    pub mem: f64,
    pub retries: u32,
    pub environment: Environment,
    /// The directory on a shared disk in which the tasks run. Default: their sandboxes.
    pub directory: Option<String>,
    /// The most inputs that run at once. Default: as many as fit.
    pub parallel: Option<NonZeroUsize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Input {
    /// The argument for the command.
    pub argument: String,
    /// The agent's file or directory to mount if the task runs in a container.
    pub mount: Option<Mount>,
}

/// A file or directory of the agent that is mounted read-only at the same path in the container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount(pub PathBuf);

impl Input {
    pub fn text(argument: impl Into<String>) -> Self {
        Self { argument: argument.into(), mount: None }
    }

    /// A file, which every agent must see under this absolute path.
    #[must_use]
    pub fn file(path: PathBuf) -> Self {
        Self { argument: path.to_string_lossy().into_owned(), mount: Some(Mount(path)) }
    }
}

impl Job {
    /// Validates the job without a cluster.
    pub fn check(&self) -> Result<(), InvalidTask> {
        if self.inputs.is_empty() { Ok(()) } else { self.task(0, 1).map(drop) }
    }

    /// The task for one attempt at one input.
    pub(crate) fn task(&self, index: usize, attempt: u32) -> Result<TaskInfo, InvalidTask> {
        let input = &self.inputs[index];
        let name: String = input.argument.chars().take(NAME_CHARS_MAX).collect();
        let mut built = task(format!("{index}.{attempt}"))
            .name(name)
            .command(fill(&self.command, &input.argument))
            .cpus(self.cpus)
            .mem(self.mem)
            .login(own_login())
            .report_output();
        for (name, value) in &self.environment {
            built = built.env(name, value);
        }
        if let Some(image) = &self.docker {
            built = built.docker(image);
            if let Some(Mount(path)) = &input.mount {
                let path = path.to_string_lossy();
                built = built.volume(&*path, &*path, true);
            }
        }
        let mut task = built.build()?;
        if let Some(directory) = &self.directory {
            run_in(&mut task, directory);
        }
        Ok(task)
    }
}

/// Replaces `{}` with the input, or appends the input.
fn fill(command: &[String], input: &str) -> Vec<String> {
    let mut filled: Vec<String> = command.iter().map(|part| part.replace("{}", input)).collect();
    if !command.iter().any(|part| part.contains("{}")) {
        filled.push(input.to_owned());
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_input_stands_where_it_is_wanted() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(fill(&words("gzip -c"), "a"), ["gzip", "-c", "a"]);
        assert_eq!(fill(&words("cp {} {}.old"), "a"), ["cp", "a", "a.old"]);
    }
}
