//! Tells the failed starts that a machine causes from those that a task causes.
//!
//! A machine's fault keeps work away from the agent, and the task is launched again without a limit. So an error only
//! counts as one if no description of a task can provoke it.

use crate::{docker, host::users, process, process::launcher::StartError, sandbox};
use executor_core::Input;
use nix::{
    errno::Errno,
    unistd::{AccessFlags, eaccess},
};
use proffer_client::exit::chain;
use proto_types::{ConditionKind, TaskId};
use std::{io, path::Path};

pub(crate) trait StartFailure: std::error::Error + Sized + 'static {
    /// What may be wrong with the machine. None: it is the task's fault.
    fn condition(&self) -> Option<ConditionKind>;

    fn to_input(&self, task: TaskId) -> Input {
        input(task, self.condition(), chain(self))
    }
}

pub(crate) fn input(task: TaskId, condition: Option<ConditionKind>, message: String) -> Input {
    match condition {
        Some(kind) => Input::MachineFailed { task, kind, message },
        None => Input::StartFailed { task, message },
    }
}

/// For errors in the agent's own directories.
fn of_disk(error: &io::Error) -> Option<ConditionKind> {
    let errno = Errno::from_raw(error.raw_os_error()?);
    matches!(errno, Errno::ENOSPC | Errno::EROFS | Errno::EIO | Errno::ENFILE).then_some(ConditionKind::CannotLaunch)
}

/// A refused permission may also be that to give a directory to the task's user, so this asks about the parent alone.
fn of_parent(path: &Path) -> Option<ConditionKind> {
    let parent = path.ancestors().skip(1).find(|parent| parent.exists())?;
    eaccess(parent, AccessFlags::W_OK).is_err().then_some(ConditionKind::CannotLaunch)
}

impl StartFailure for users::Error {
    fn condition(&self) -> Option<ConditionKind> {
        self.is_failed_lookup().then_some(ConditionKind::UnknownUser)
    }
}

impl StartFailure for sandbox::Error {
    fn condition(&self) -> Option<ConditionKind> {
        match self {
            Self::Create { path, source } => of_disk(source).or_else(|| of_parent(path)),
            Self::User(error) => error.condition(),
            _ => None,
        }
    }
}

impl StartFailure for process::Error {
    fn condition(&self) -> Option<ConditionKind> {
        match self {
            Self::CreatePrivateTmp(error) => of_disk(error),
            Self::User(error) => error.condition(),
            _ => None,
        }
    }
}

impl StartFailure for StartError {
    fn condition(&self) -> Option<ConditionKind> {
        match self {
            Self::Record(_) | Self::Input(_) => Some(ConditionKind::CannotLaunch),
            Self::Cgroup(error) | Self::Pipes(error) | Self::Output { source: error, .. } => of_disk(error),
            Self::Sandbox(error) => error.condition(),
            _ => None,
        }
    }
}

impl StartFailure for docker::Error {
    fn condition(&self) -> Option<ConditionKind> {
        match self {
            Self::Unreachable(_) => Some(ConditionKind::NoEngine),
            Self::Output { source, .. } => of_disk(source),
            other => other.lacks_space().then_some(ConditionKind::NoRoomForImage),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_that_no_task_can_provoke_count_against_the_machine() {
        let read_only = || io::Error::from(Errno::EROFS);
        let own = sandbox::Error::Create { path: "sandbox".into(), source: read_only() };
        let of_task = sandbox::Error::Directories { path: "sandbox".into(), source: read_only() };
        assert_eq!((own.condition(), of_task.condition()), (Some(ConditionKind::CannotLaunch), None));
        let refused = |path: &Path| sandbox::Error::Create { path: path.join("f/t"), source: Errno::EPERM.into() };
        assert_eq!(refused(Path::new("/proc/sys")).condition(), Some(ConditionKind::CannotLaunch));
        assert_eq!(refused(&std::env::temp_dir()).condition(), None);
        assert_eq!(StartError::Cgroup(Errno::EINVAL.into()).condition(), None);
        assert_eq!(StartError::Fork(Errno::EAGAIN).condition(), None, "a task sets its own limit of processes");
        assert_eq!(docker::Error::MayHaveRun(Box::new(docker::Error::Unreachable(String::new()))).condition(), None);
        let pull = |reason: &str| docker::Error::MissingImage { image: "a".into(), reason: reason.into() }.condition();
        assert_eq!(pull("manifest unknown"), None);
        assert_eq!(pull("write /layer: no space left on device"), Some(ConditionKind::NoRoomForImage));
    }
}
