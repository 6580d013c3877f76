//! Moves executors into cgroups outside of the agent's own.
//!
//! Supervisors end a service by killing all processes of its control group, as systemd does by default. An executor
//! outlives its agent, so each gets a group of its own outside of the agent's. Its tasks start there.
//!
//! Supervisors find processes by the unified hierarchy or by one that only has a name, such as `name=systemd`. Those with
//! controllers are left alone, because the limits of the agent's service stay in force there.

use agent_executor::cgroup::{mounts::Tree, scope_in};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use tracing::{debug, warn};

/// The directory below which each executor has its group.
const PARENT_NAME: &str = "proffer-executors";

/// An empty group that is younger may belong to an executor that is just being started.
const EMPTY_AGE_MIN: Duration = Duration::from_secs(60);

/// Rounds of kills in a group: a process may start another one after it is listed and before it is killed.
const KILL_ROUNDS_MAX: usize = 8;

/// Where executors have their groups: one place in each hierarchy.
#[derive(Debug, Clone, Default)]
pub(crate) struct ExecutorCgroups(Vec<PathBuf>);

impl ExecutorCgroups {
    /// Finds out where executors can go, and says so if they must stay in the agent's group.
    pub(crate) fn find() -> Self {
        let mut parents = Vec::new();
        for tree in Tree::all().iter().filter(|tree| tree.finds_processes()) {
            match make_parent(tree.mount(), tree.own()) {
                Ok(parent) => parents.push(parent),
                // Nobody can end the group of the whole machine or container.
                Err(error) if tree.own().as_os_str().is_empty() => {
                    debug!(mount = %tree.mount().display(), %error, "executors get no control group here");
                }
                Err(error) => warn!(
                    group = %tree.mount().join(tree.own()).display(), %error,
                    "executors stay in the agent's control group, because the agent may not create control \
                     groups. If a supervisor stops this group, the tasks stop too. With systemd, set \
                     KillMode=process in the agent's unit"
                ),
            }
        }
        debug!(?parents, "executors get control groups of their own");
        let cgroups = Self(parents);
        cgroups.remove_empty();
        cgroups
    }

    /// The `cgroup.procs` files of a new group for this start of an executor: a process enters by writing `0` to each. None where no group
    /// can be made.
    pub(crate) fn procs_files(&self, token: &str) -> Vec<File> {
        let mut procs_files = Vec::new();
        for parent in &self.0 {
            let group = parent.join(group_name(token));
            let procs = fs::create_dir_all(&group).and_then(|()| open_procs(&group));
            match procs {
                Ok(procs) => procs_files.push(procs),
                Err(error) => warn!(
                    group = %group.display(), %error,
                    "cannot move an executor to its own control group, so it stays in the agent's"
                ),
            }
        }
        procs_files
    }

    pub(super) fn end(&self, token: &str) {
        self.0.iter().for_each(|parent| kill_all_in(&parent.join(group_name(token))));
    }

    /// Removes the group of an executor that has ended, and those that others left. One that has processes stays.
    pub(super) fn remove(&self, token: &str) {
        self.0.iter().for_each(|parent| drop(fs::remove_dir(parent.join(group_name(token)))));
        self.remove_empty();
    }

    fn remove_empty(&self) {
        for group in self.0.iter().filter_map(|parent| fs::read_dir(parent).ok()).flatten().flatten() {
            let age = group.metadata().and_then(|found| found.modified()).ok().and_then(|made| made.elapsed().ok());
            if age.is_some_and(|age| age > EMPTY_AGE_MIN) {
                // Files and groups with processes cannot be removed like this.
                let _ = fs::remove_dir(group.path());
            }
        }
    }
}

pub(super) fn kill_all_in(group: &Path) {
    for _ in 0..KILL_ROUNDS_MAX {
        let processes = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
        if processes.is_empty() {
            break;
        }
        for pid in processes.lines().filter_map(|line| line.parse().ok()).filter(|pid| *pid > 0) {
            // It may have ended meanwhile.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
}

/// The name of an executor's group. Every user can read it, so it must not give the token away.
pub(super) fn group_name(token: &str) -> String {
    // Executors that an earlier version started have such tokens, and groups of the same name.
    if token.contains('-') { token.to_owned() } else { proffer_client::secrets::hash(token)[..32].to_owned() }
}

/// Makes the place for executors outside of the agent's group: in systemd's scope for tasks, or as far up as the agent may.
fn make_parent(mount: &Path, own: &Path) -> io::Result<PathBuf> {
    let mut above: Vec<&Path> = own.ancestors().skip(1).collect();
    if above.is_empty() {
        above.push(Path::new(""));
    }
    let mut denied = io::Error::from(io::ErrorKind::NotFound);
    let places = scope_in(mount).into_iter().chain(above.into_iter().rev().map(|place| mount.join(place)));
    for parent in places.map(|place| place.join(PARENT_NAME)) {
        match fs::create_dir_all(&parent).and_then(|()| open_procs(&parent)) {
            Ok(_) => return Ok(parent),
            Err(error) => denied = error,
        }
    }
    Err(denied)
}

pub(super) fn open_procs(group: &Path) -> io::Result<File> {
    File::options().write(true).open(group.join("cgroup.procs"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_does_not_show_the_token() {
        assert!(!group_name("0123abcd").contains("0123abcd"));
        assert_eq!(group_name("earlier-1"), "earlier-1");
    }

    #[test]
    fn an_executor_goes_as_far_up_as_the_agent_may() {
        let directory = tempfile::tempdir().unwrap();
        let user = directory.path().join("user.slice/user@1000.service");
        fs::create_dir_all(user.join("app.slice/agent.service")).unwrap();
        // Plain directories have no `cgroup.procs`. These two do, as if they had been given to the agent's user.
        for place in [&user, &user.join("app.slice")] {
            fs::create_dir(place.join(PARENT_NAME)).unwrap();
            fs::write(place.join(PARENT_NAME).join("cgroup.procs"), "").unwrap();
        }
        let own = Path::new("user.slice/user@1000.service/app.slice/agent.service");
        assert_eq!(make_parent(directory.path(), own).unwrap(), user.join(PARENT_NAME));
    }
}
