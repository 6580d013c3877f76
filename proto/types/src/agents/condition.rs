//! Conditions, with which an agent reports what is wrong with its machine.
//!
//! Most conditions keep tasks off the agent. For example, an agent with a full disk takes no new tasks. The other
//! conditions are only warnings.

use crate::{
    TaskInfo, TaskStatus,
    container::Container,
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    time::Wall,
    weight::shortened,
};

/// The label that holds [`TaskStatus::machine_fault`] in memory. The label is never sent, because protocol messages
/// have a field for the fault.
///
/// `TaskStatus` cannot get such a field. The SDK exports the struct, so a new field would break the code of users.
const LABEL: &str = "proffer.machine_fault";

/// Something that is wrong with an agent's machine.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentCondition {
    /// The kind of fault. The kind also decides which tasks are affected.
    pub kind: ConditionKind,
    /// The affected user, image or volume. This is empty if the kind of fault concerns none of these.
    pub subject: String,
    /// The cause, in whole sentences.
    pub message: String,
}

/// The kind of an [`AgentCondition`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ConditionKind {
    /// The disk of the work directory has no bytes or no inodes left.
    DiskFull,
    /// The work directory cannot be written.
    Unwritable,
    /// The machine no longer has the address that the agent announces.
    AddressLost,
    /// A launch has failed for a reason that would stop any task.
    CannotLaunch,
    /// The Docker engine does not answer.
    NoEngine,
    /// The Docker engine has a setting that prevents it from running the containers of tasks.
    UnsuitableEngine,
    /// The Docker engine's disk has no bytes or no inodes left.
    EngineDiskFull,
    /// The Docker engine had too little disk space for one particular image.
    NoRoomForImage,
    /// The Docker engine had too little disk space for one particular image, even after the agent had removed other
    /// images.
    ImageTooLarge,
    /// The machine cannot look up a Unix user that other agents know.
    UnknownUser,
    /// The disk of the work directory is nearly full. The agent therefore removes the sandboxes of ended tasks earlier
    /// than usual.
    DiskPressure,
    /// The data in a persistent volume is larger than the size that was reserved for the volume.
    VolumeOverSize,
    /// Another machine tries to register with the agent's id.
    HasCopy,
}

/// Says which new tasks a condition keeps off its agent. `Image` and `User` mean the tasks whose image or Unix user is
/// the condition's `subject`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    Everything,
    Containers,
    Image,
    User,
    Nothing,
}

impl ConditionKind {
    /// Every kind, the worst first.
    pub const ALL: &[Self] = &[
        Self::DiskFull,
        Self::Unwritable,
        Self::AddressLost,
        Self::CannotLaunch,
        Self::NoEngine,
        Self::UnsuitableEngine,
        Self::EngineDiskFull,
        Self::NoRoomForImage,
        Self::ImageTooLarge,
        Self::UnknownUser,
        Self::DiskPressure,
        Self::VolumeOverSize,
        Self::HasCopy,
    ];

    const fn properties(self) -> (&'static str, Scope, &'static str) {
        match self {
            Self::DiskFull => ("disk_full", Scope::Everything, "has a full disk"),
            Self::Unwritable => ("unwritable", Scope::Everything, "cannot write to its disk"),
            Self::AddressLost => ("address_lost", Scope::Everything, "has lost its address"),
            Self::CannotLaunch => ("cannot_launch", Scope::Everything, "cannot start tasks"),
            Self::NoEngine => ("no_engine", Scope::Containers, "cannot reach its Docker engine"),
            Self::UnsuitableEngine => ("unsuitable_engine", Scope::Containers, "cannot use its Docker engine"),
            Self::EngineDiskFull => ("engine_disk_full", Scope::Containers, "has a full disk for containers"),
            Self::NoRoomForImage => ("no_room_for_image", Scope::Image, "has no room for an image"),
            Self::ImageTooLarge => ("image_too_large", Scope::Image, "cannot make room for an image"),
            Self::UnknownUser => ("unknown_user", Scope::User, "cannot look up a user"),
            Self::DiskPressure => ("disk_pressure", Scope::Nothing, "is short of disk space"),
            Self::VolumeOverSize => ("volume_over_size", Scope::Nothing, "has a volume above its size"),
            Self::HasCopy => ("has_copy", Scope::Nothing, "has a copy on another machine"),
        }
    }

    /// The kind's name in the API and in metrics, such as `disk_full`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.properties().0
    }

    /// The kind with this [`Self::name`].
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    /// A short phrase that follows the agent's name, such as `has a full disk`.
    #[must_use]
    pub const fn title(self) -> &'static str {
        self.properties().2
    }

    /// Whether an agent with this kind of condition takes no new tasks at all.
    #[must_use]
    pub const fn stops_all_work(self) -> bool {
        matches!(self.properties().1, Scope::Everything)
    }

    /// Whether this is only a warning, so that the agent still takes all work.
    #[must_use]
    pub const fn is_warning(self) -> bool {
        matches!(self.properties().1, Scope::Nothing)
    }
}

impl AgentCondition {
    /// The maximum number of conditions of one agent.
    pub const COUNT_MAX: usize = 32;

    /// The maximum length of [`Self::message`], in bytes. The length is limited because the master repeats an agent's
    /// conditions in the offers for that agent.
    const MESSAGE_BYTES_MAX: usize = 1024;

    /// The maximum length of [`Self::subject`], in bytes.
    pub const SUBJECT_BYTES_MAX: usize = 512;

    /// Describes a condition.
    #[must_use]
    pub fn new(kind: ConditionKind, subject: &str, message: &str) -> Self {
        let line = |text: &str| text.replace(char::is_control, " ");
        let subject = line(&subject[..subject.floor_char_boundary(Self::SUBJECT_BYTES_MAX)]);
        // `shortened` inserts a remark such as `[900 bytes left out]`, so leave 64 bytes for that remark. The result is
        // then within the limit, and stays unchanged if it passes through `new` again.
        let is_short = message.len() <= Self::MESSAGE_BYTES_MAX;
        let message = if is_short { line(message) } else { shortened(line(message), Self::MESSAGE_BYTES_MAX - 64) };
        Self { kind, subject, message }
    }

    /// Creates the condition for a fault that made a launch fail with `error`.
    #[doc(hidden)]
    #[must_use]
    pub fn of_launch(kind: ConditionKind, subject: &str, error: &str) -> Self {
        Self::new(kind, subject, &format!("A launch has failed: {error}."))
    }

    /// Whether the condition keeps a task off the agent. `image` is the task's container image, and `user` is its Unix
    /// user.
    #[must_use]
    pub fn affects(&self, image: Option<&str>, user: Option<&str>) -> bool {
        match self.kind.properties().1 {
            Scope::Everything => true,
            Scope::Containers => image.is_some(),
            Scope::Image => image == Some(&self.subject),
            Scope::User => user == Some(&self.subject),
            Scope::Nothing => false,
        }
    }

    /// Whether both conditions are about the same fault. Messages are not compared, because they may change while a
    /// fault lasts.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.kind == other.kind && self.subject == other.subject
    }

    /// The message, followed by a sentence that says which work is affected.
    #[must_use]
    pub fn reason(&self) -> String {
        let message = &self.message;
        let subject = &self.subject;
        match self.kind.properties().1 {
            Scope::Everything => format!("{message} The agent takes no new work until this passes."),
            Scope::Containers => format!("{message} The agent takes no containers until this passes."),
            Scope::Image => format!("{message} For now, containers of {subject} go to other agents."),
            Scope::User => format!("{message} The tasks of {subject} go to other agents until this passes."),
            Scope::Nothing => message.clone(),
        }
    }

    /// Returns the problem that `proffer status` shows for this condition.
    ///
    /// The problem suggests a command, such as `proffer why AGENT`. `argument` is the text that stands for `AGENT` in
    /// that command.
    #[doc(hidden)]
    #[must_use]
    pub fn problem(&self, agent: Subject, argument: &str, since: Wall, has_tasks: bool) -> Problem {
        let remedy = match self.kind {
            ConditionKind::DiskFull | ConditionKind::DiskPressure => {
                format!("proffer top --agent {argument} --sort disk")
            }
            ConditionKind::VolumeOverSize => format!("proffer volume list --agent {argument}"),
            _ => format!("proffer why {argument}"),
        };
        // Faults that stop all new work also harm running tasks. The exception is `CannotLaunch`, which only affects
        // new tasks.
        let is_critical = has_tasks && self.kind.stops_all_work() && self.kind != ConditionKind::CannotLaunch;
        Problem {
            kind: if self.kind == ConditionKind::DiskFull {
                ProblemKind::DiskFull
            } else {
                ProblemKind::AgentCondition
            },
            severity: if is_critical { Severity::Critical } else { Severity::Warning },
            since,
            title: format!("Agent {} {}", agent.name, self.kind.title()),
            subjects: vec![agent],
            reason: self.reason(),
            remedy,
        }
    }
}

/// Whether one of these conditions is of this kind.
#[must_use]
pub fn has(conditions: &[AgentCondition], kind: ConditionKind) -> bool {
    conditions.iter().any(|condition| condition.kind == kind)
}

/// Returns the first condition in the list that keeps all new tasks off the agent.
#[must_use]
pub fn stopping_all_work(conditions: &[AgentCondition]) -> Option<&AgentCondition> {
    conditions.iter().find(|condition| condition.kind.stops_all_work())
}

impl TaskInfo {
    /// The image of the task's container, if it has one.
    #[must_use]
    pub fn image_name(&self) -> Option<&str> {
        self.container.as_ref().map(|Container::Docker(docker)| docker.image.as_str())
    }
}

impl TaskStatus {
    /// If the task could not start because of a fault of its agent's machine, returns that fault.
    ///
    /// The task's state is then DROPPED. The scheduler should launch the task again. The fault keeps the new task off
    /// that agent.
    #[must_use]
    pub fn machine_fault(&self) -> Option<AgentCondition> {
        let mut lines = self.labels.get(LABEL)?.split('\n');
        Some(AgentCondition::new(ConditionKind::named(lines.next()?)?, lines.next()?, lines.next()?))
    }

    /// Sets [`Self::machine_fault`].
    #[doc(hidden)]
    pub fn set_machine_fault(&mut self, fault: Option<&AgentCondition>) {
        self.labels.remove(LABEL);
        if let Some(AgentCondition { kind, subject, message }) = fault {
            self.labels.insert(LABEL.to_owned(), [kind.name(), subject, message].join("\n"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{TaskState, status::Source};

    #[test]
    fn a_condition_affects_only_its_own_kind_of_work() {
        let tasks = [(None, None), (None, Some("x")), (Some("x"), Some("y")), (Some("y"), Some("x"))];
        let affected =
            |kind| tasks.map(|(image, user)| u8::from(AgentCondition::new(kind, "x", "").affects(image, user)));
        assert_eq!(affected(ConditionKind::DiskFull), [1, 1, 1, 1]);
        assert_eq!(affected(ConditionKind::EngineDiskFull), [0, 0, 1, 1]);
        assert_eq!(affected(ConditionKind::NoRoomForImage), [0, 0, 1, 0]);
        assert_eq!(affected(ConditionKind::UnknownUser), [0, 1, 0, 1]);
        assert_eq!(affected(ConditionKind::DiskPressure), [0, 0, 0, 0]);
    }

    #[test]
    fn any_text_passes_through_a_status() {
        let fault = AgentCondition::new(ConditionKind::UnknownUser, "a\nb", &"é\n".repeat(5000));
        let mut status = TaskStatus::new("t".parse().unwrap(), TaskState::Dropped, Source::Agent, Wall(0));
        status.set_machine_fault(Some(&fault));
        assert_eq!(status.machine_fault(), Some(fault));
    }
}
