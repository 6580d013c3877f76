//! Versions of the format of task descriptions. An agent that only knows an earlier format ignores a launch that uses
//! newer features.

use crate::{
    TaskInfo,
    container::{Container, EngineOption},
    limits::ResourceLimits,
};

/// The newest format of task descriptions that the agents of this release can read. Agents of Proffer's first release
/// report no format, which counts as format 0.
pub const TASK_FORMAT: u32 = 5;

/// The container options that were added in format 1 of task descriptions.
const NEW_OPTIONS: [&str; 14] = [
    "blkio-weight",
    "cgroup-parent",
    "cgroupns",
    "cpu-period",
    "cpu-quota",
    "cpuset-mems",
    "device-cgroup-rule",
    "domainname",
    "link",
    "memory-reservation",
    "oom-kill-disable",
    "storage-opt",
    "volume-driver",
    "volumes-from",
];

impl TaskInfo {
    /// Checks whether an agent can read this task. `format` is the newest task format that the agent knows, and
    /// `own_executor` says whether the task has a custom executor.
    ///
    /// Returns `None` if the agent can read the task. Otherwise, returns a feature of the task that is too new, as text
    /// for users, such as "secret files".
    #[must_use]
    pub fn unreadable(&self, format: u32, own_executor: bool) -> Option<String> {
        let of_first = (format < 1).then(|| self.new_in_format_1(own_executor)).flatten();
        let of_second = || (format < 2).then(|| self.new_in_format_2(own_executor)).flatten();
        let of_third = || (format < 3 && self.successor_of().is_some()).then(|| "successors".to_owned());
        let has_secret_files = || self.command.secret_files().next().is_some();
        let of_fourth = || (format < 4 && has_secret_files()).then(|| "secret files".to_owned());
        let has_limits = || !own_executor && self.limits() != Ok(ResourceLimits::default());
        let of_fifth = || (format < 5 && has_limits()).then(|| "resource limits".to_owned());
        of_first.or_else(of_second).or_else(of_third).or_else(of_fourth).or_else(of_fifth)
    }

    fn new_in_format_2(&self, own_executor: bool) -> Option<String> {
        match &self.container {
            Some(Container::Docker(docker)) => {
                let name = docker.options.iter().find_map(EngineOption::seccomp_profile)?;
                Some(format!("named seccomp profiles such as {name}"))
            }
            None if own_executor => None,
            None => (self.private_ipc() != Ok(None)).then(|| "private IPC for processes".to_owned()),
        }
    }

    fn new_in_format_1(&self, own_executor: bool) -> Option<String> {
        match &self.container {
            Some(Container::Docker(docker)) => {
                let new = docker.options.iter().find(|option| NEW_OPTIONS.contains(&option.name.as_str()))?;
                Some(format!("the option {} of containers", new.name))
            }
            None if own_executor => None,
            None => {
                let new = self.command.directories.iter().find(|directory| directory.path.starts_with('/'))?;
                Some(format!("the directory {} outside the sandbox", new.path))
            }
        }
    }
}
