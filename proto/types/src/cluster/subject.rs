//! A reference to one object of the cluster. Problems, the history and usage reports use such references.

use crate::{AgentId, FrameworkId, TaskKey, TaskOptions};

/// What sort of object a [`Subject`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SubjectKind {
    /// An agent.
    Agent,
    /// A framework.
    Framework,
    /// A task.
    Task,
    /// An executor.
    Executor,
    /// A role.
    Role,
    /// A master or another server, by its address.
    Server,
    /// An app or a pod, by its path.
    App,
    /// A deployment.
    Deployment,
    /// A job, by its number.
    Job,
}

/// One object of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subject {
    /// The kind of object.
    pub kind: SubjectKind,
    /// The object's id.
    pub id: String,
    /// The framework of a task, executor, app, deployment or job, if that is known.
    pub framework: Option<FrameworkId>,
    /// The name to show to users. If it is empty, the id is shown.
    pub name: String,
}

impl SubjectKind {
    const ALL: [Self; 9] = [
        Self::Agent,
        Self::Framework,
        Self::Task,
        Self::Executor,
        Self::Role,
        Self::Server,
        Self::App,
        Self::Deployment,
        Self::Job,
    ];

    /// The kind's name in the API.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::Framework => "framework",
            Self::Task => "task",
            Self::Executor => "executor",
            Self::Role => "role",
            Self::Server => "server",
            Self::App => "app",
            Self::Deployment => "deployment",
            Self::Job => "job",
        }
    }

    /// Returns the kind that has this name. Letter case does not matter.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name))
    }
}

impl Subject {
    /// Creates a subject that has only a kind and an id.
    #[must_use]
    pub fn new(kind: SubjectKind, id: impl ToString) -> Self {
        Self { kind, id: id.to_string(), framework: None, name: String::new() }
    }

    /// An agent, which people know by its hostname.
    #[must_use]
    pub fn agent(id: &AgentId, hostname: &str) -> Self {
        Self::new(SubjectKind::Agent, id).named(hostname)
    }

    /// A task.
    #[must_use]
    pub fn task(key: &TaskKey) -> Self {
        Self::new(SubjectKind::Task, &key.task).of(&key.framework)
    }

    /// The app or job that a task with these options is part of.
    #[must_use]
    pub fn parent(framework: &FrameworkId, options: &TaskOptions) -> Option<Self> {
        let app = options.app_id.as_ref().map(|id| Self::new(SubjectKind::App, id));
        let job = || options.job_id.map(|id| Self::new(SubjectKind::Job, id));
        Some(app.or_else(job)?.of(framework))
    }

    /// Sets the object's framework.
    #[must_use]
    pub fn of(self, framework: &FrameworkId) -> Self {
        Self { framework: Some(framework.clone()), ..self }
    }

    /// Sets the name to show to users.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: name.to_owned(), ..self }
    }
}
