//! Where things lie in an agent's work directory. The agent and its executors of any version agree on this.
//!
//! ```text
//! lock                                  held by the agent that runs
//! origin                                tells the directory from copies of it
//! generation                            grows while the agent has volumes, so that a master recognises an old copy
//! agent.sock                            where executors connect (or a short link to it elsewhere)
//! agent.raw                             beside it: the same for built-in executors, without HTTP/2
//! secured                               there while the cluster has users, whose tasks are kept apart more strictly
//! private-tmp, shared-user              there while the agent has the flag of this name
//! sole-owner                            of an agent without root: a link whose text is the one user that it serves
//! security/, history/                   the agent's credentials and its audit log
//! gpus                                  the GPUs of the machine, for executors; missing if it has none
//! journal/                              the agent's journal
//! sandboxes/FRAMEWORK/TASK/             a task's files: what people list and read
//! staged-sandboxes/FRAMEWORK/TASK/      the same, until a container that mounts a directory of it has started
//! secrets/FRAMEWORK/TASK/N              a task's secret files, until it has ended
//! shared/FRAMEWORK/NAME/                a directory that tasks have in common:
//!     files                             leads to what they have in it
//!     members/TASK                      who; it goes with the last of their sandboxes
//! shared-files/RANDOM/                  that; whoever does not know its name does not find it
//! user-caches/NUMBER/                   what the tasks of one Unix user keep for their next tasks
//! executors/FRAMEWORK/EXECUTOR/         a custom executor's own sandbox
//! run/FRAMEWORK/EXECUTOR/               an executor's process, output, and handles of its tasks: not for people;
//!     private/USER/                     the /tmp, /var/tmp, passwd and group of one user's tasks
//!     draft-N, previous                 a custom executor's next sandbox while it is made, and its last one
//! removed/                              what is just being removed
//! past                                  tasks that are over and whose sandboxes are still here
//! proffer-job-tools/                    links to this binary under the names of Slurm's commands, for batch jobs
//! cache/                                fetched files that are kept
//! images/pulled/, images/kept/          notes on the images that executors have pulled, and on those that apps need
//! own-address                           the agent's host name, once it has led to this machine
//! ```

use proto_types::{ExecutorId, FrameworkId, TaskId};
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    root: PathBuf,
}

impl Layout {
    #[must_use]
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// The work directory around a sandbox or an executor's directory, which are three levels below it.
    #[must_use]
    pub fn around(directory: &Path) -> Self {
        Self::new(directory.ancestors().nth(3).unwrap_or(directory))
    }

    /// The file by which the agent tells its executors, which outlive it, that the cluster has users.
    #[must_use]
    pub fn secured(&self) -> PathBuf {
        self.root.join("secured")
    }

    /// Whether the cluster has users who may not trust each other.
    #[must_use]
    pub fn is_secured(&self) -> bool {
        self.secured().exists()
    }

    /// The file that says that the tasks of real accounts get their own `/tmp` too.
    #[must_use]
    pub fn private_tmp(&self) -> PathBuf {
        self.root.join("private-tmp")
    }

    /// The file that says that an agent without root may run the tasks of different owners as its own user.
    #[must_use]
    pub fn shared_user(&self) -> PathBuf {
        self.root.join("shared-user")
    }

    /// The directory of the agent's proxy and resolver.
    #[must_use]
    pub fn network(&self) -> PathBuf {
        self.root.join("network")
    }

    /// The directory of the proxy's HAProxy.
    #[must_use]
    pub fn proxy(&self) -> PathBuf {
        self.network().join("proxy")
    }

    /// The file with the address of the name server for containers. Missing: they get the engine's.
    #[must_use]
    pub fn resolver(&self) -> PathBuf {
        self.network().join("resolver")
    }

    /// The link with which an agent without root remembers whose tasks it runs.
    #[must_use]
    pub fn sole_owner(&self) -> PathBuf {
        self.root.join("sole-owner")
    }

    #[must_use]
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Held by the agent that runs.
    #[must_use]
    pub fn lock(&self) -> PathBuf {
        self.root.join("lock")
    }

    /// Tells the directory from copies of it.
    #[must_use]
    pub fn origin(&self) -> PathBuf {
        self.root.join("origin")
    }

    #[must_use]
    pub fn generation(&self) -> PathBuf {
        self.root.join("generation")
    }

    /// The socket for executors, if its path is short enough for a socket.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.root.join("agent.sock")
    }

    /// The file in which the agent tells its executors the GPUs of the machine.
    #[must_use]
    pub fn gpus(&self) -> PathBuf {
        self.root.join("gpus")
    }

    #[must_use]
    pub fn journal(&self) -> PathBuf {
        self.root.join("journal")
    }

    #[must_use]
    pub fn sandboxes(&self) -> PathBuf {
        self.root.join("sandboxes")
    }

    #[must_use]
    pub fn sandbox(&self, framework: &FrameworkId, task: &TaskId) -> PathBuf {
        self.sandboxes().join(framework.as_str()).join(task.as_str())
    }

    /// Sandboxes that no user may reach yet.
    #[must_use]
    pub fn staged_sandboxes(&self) -> PathBuf {
        self.root.join("staged-sandboxes")
    }

    #[must_use]
    pub fn secrets(&self) -> PathBuf {
        self.root.join("secrets")
    }

    /// All directories that tasks have in common.
    #[must_use]
    pub fn shared(&self) -> PathBuf {
        self.root.join("shared")
    }

    /// What is in the directories that tasks have in common.
    #[must_use]
    pub fn shared_files(&self) -> PathBuf {
        self.root.join("shared-files")
    }

    /// The caches of Unix users.
    #[must_use]
    pub fn user_caches(&self) -> PathBuf {
        self.root.join("user-caches")
    }

    #[must_use]
    pub fn volumes(&self) -> PathBuf {
        self.root.join("volumes")
    }

    /// What is in persistent volumes.
    #[must_use]
    pub fn volume_files(&self) -> PathBuf {
        self.root.join("volume-files")
    }

    /// Where agents before 0.4 moved their volumes when they got a new id.
    #[must_use]
    pub fn former_volumes(&self) -> PathBuf {
        self.root.join("former-volumes")
    }

    #[must_use]
    pub fn executor_sandboxes(&self) -> PathBuf {
        self.root.join("executors")
    }

    #[must_use]
    pub fn executor_sandbox(&self, framework: &FrameworkId, executor: &ExecutorId) -> PathBuf {
        self.executor_sandboxes().join(framework.as_str()).join(executor.as_str())
    }

    #[must_use]
    pub fn runs(&self) -> PathBuf {
        self.root.join("run")
    }

    /// The directory of an executor: its process, its output and the handles of its tasks.
    #[must_use]
    pub fn run(&self, framework: &FrameworkId, executor: &ExecutorId) -> PathBuf {
        self.runs().join(framework.as_str()).join(executor.as_str())
    }

    /// Tasks that are over and whose sandboxes are still here.
    #[must_use]
    pub fn past(&self) -> PathBuf {
        self.root.join("past")
    }

    /// Notes on the images that executors have pulled.
    #[must_use]
    pub fn pulled_images(&self) -> PathBuf {
        self.root.join("images/pulled")
    }

    /// Notes on the images that apps need.
    #[must_use]
    pub fn kept_images(&self) -> PathBuf {
        self.root.join("images/kept")
    }

    /// The file with the agent's host name, once that has led to this machine.
    #[must_use]
    pub fn own_address(&self) -> PathBuf {
        self.root.join("own-address")
    }

    /// Fetched files that are kept for the next task.
    #[must_use]
    pub fn cache(&self) -> PathBuf {
        self.root.join("cache")
    }
}
