//! Decides which mail a job causes, and writes it.

pub(crate) mod spool;
mod turns;

use crate::{
    Batch, Cancelled, Element, Job, Phase,
    node_states::one_line,
    store::{self, Key},
};
use batch_api::{
    ElementId, End, Outcome,
    slurm::{CLUSTER, hostlist},
    spec::MailType,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parts of the time limit about which a job can be warned, in per cent.
const WARNINGS: [(MailType, u64); 3] =
    [(MailType::TimeLimit50, 50), (MailType::TimeLimit80, 80), (MailType::TimeLimit90, 90)];

/// One mail. No text in it has a control character, except for the line ends of the body.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MailMessage {
    /// Counts the mail of a store. After a restore, numbers are used again.
    pub number: u64,
    /// When it was written, in milliseconds since 1970.
    pub written_ms: u64,
    /// The owner of the job.
    pub owner: String,
    /// Addresses or user names. Each starts with a letter or a digit.
    pub recipients: Vec<String>,
    pub subject: String,
    pub body: String,
    /// The variables for the mail program, with Slurm's names.
    pub variables: Vec<(String, String)>,
}

impl MailMessage {
    /// Tells this mail from all others of its store. It is the same for all attempts and all leaders.
    #[must_use]
    pub fn id(&self) -> String {
        format!("{}.{}", self.written_ms, self.number)
    }
}

/// The running elements that want a warning about their time limit, and until when they were looked at.
#[derive(Debug, Default)]
pub(crate) struct TimeWarnings {
    checked_ms: BTreeMap<ElementId, u64>,
    /// Whether those that an earlier leader started are included.
    is_complete: bool,
}

/// What a mail is about: an element, or the whole job.
struct Topic<'a> {
    job: &'a Job,
    element: Option<(u32, &'a Element)>,
    state: &'a str,
    end: Option<&'a End>,
    now_ms: u64,
}

impl Job {
    fn wants(&self, kind: MailType) -> bool {
        self.spec.mail.as_ref().is_some_and(|mail| mail.types.contains(&kind))
    }

    /// Whether its mail is about single elements. Otherwise an array only causes mail at its start and its end.
    fn mails_elements(&self) -> bool {
        self.spec.mail.is_some() && (self.spec.array.is_none() || self.wants(MailType::ArrayTasks))
    }

    fn wants_warnings(&self) -> bool {
        self.mails_elements() && WARNINGS.iter().any(|(kind, _)| self.wants(*kind))
    }

    /// The word for an end that is worth a mail.
    fn end_event(&self, outcome: Outcome) -> Option<&'static str> {
        let has_failed = !matches!(outcome, Outcome::Completed | Outcome::Cancelled);
        let is_at_limit = outcome == Outcome::Timeout && self.wants(MailType::TimeLimit);
        let is_wanted = self.wants(MailType::End) || (has_failed && self.wants(MailType::Fail)) || is_at_limit;
        is_wanted.then_some(if has_failed { "Failed" } else { "Ended" })
    }
}

impl Batch {
    /// Sends the mail about an element that is about to be stored like this.
    pub(crate) fn notify(&mut self, id: ElementId, element: &Element) {
        let Some(job) = self.job(id.job).filter(|job| job.spec.mail.is_some()).cloned() else { return };
        let before = job.elements.get(&id.index).map(|before| before.phase);
        let was_active = matches!(before, Some(Phase::Active { .. }));
        let whole = Topic { job: &job, element: None, state: "RUNNING", end: None, now_ms: self.now.wall.0 };
        if !job.mails_elements() {
            if element.is_active() && job.begun_ms.is_none() && job.wants(MailType::Begin) {
                self.send_mail("Began", &whole);
            }
            return;
        }
        let event = match element.phase {
            Phase::Active { .. } => None,
            Phase::Waiting { .. } if job.wants(MailType::Requeue) => {
                let has_run = job.elements.get(&id.index).is_some_and(|before| before.unstarted == element.unstarted);
                ((was_active && has_run) || before == Some(Phase::Over)).then_some("Requeued")
            }
            Phase::Over if job.spec.array.is_some() && before != Some(Phase::Over) => {
                element.outcome().and_then(|outcome| job.end_event(outcome))
            }
            Phase::Waiting { .. } | Phase::Over => None,
        };
        if !element.is_active() {
            self.time_warnings.checked_ms.remove(&id);
        } else if job.wants_warnings() {
            self.time_warnings.checked_ms.entry(id).or_insert(self.now.wall.0);
        }
        if let Some(event) = event {
            let state = element.state();
            let end = element.end.as_ref();
            self.send_mail(event, &Topic { element: Some((id.index, element)), state, end, ..whole });
        }
    }

    /// Sends the mail about an element all of whose tasks run. A new leader also learns that by reconciliation, which
    /// gives no start time.
    pub(crate) fn notify_start(&mut self, id: ElementId) {
        let is_wanted = self.job(id.job).is_some_and(|job| job.mails_elements() && job.wants(MailType::Begin));
        if is_wanted && self.attempts.get(&id).is_some_and(|attempt| attempt.started.is_some()) {
            self.notify_running(id, "Began");
            // The next leader may get the task's update again, and must know that the start has had its mail.
            if let Some(element) = self.element(id).filter(|_| self.config.sends_mail) {
                self.outbox.put(&Key::Element(id), store::element(element));
            }
        }
    }

    /// Sends the mail about a job that has ended.
    pub(crate) fn notify_end(&mut self, job: &Job) {
        let Some(outcome) = job.spec.mail.as_ref().and_then(|_| job.outcome()) else { return };
        // The elements have had their own mail, except for those that were cancelled together before their start.
        let is_told =
            job.spec.array.is_some() && job.mails_elements() && job.elements.len() >= job.tally.total as usize;
        let is_invalid = job.cancelled.as_ref().is_some_and(Cancelled::is_for_dependency);
        let invalid = (is_invalid && job.wants(MailType::InvalidDepend)).then_some("Invalid dependency");
        if let Some(event) = invalid.or_else(|| job.end_event(outcome)).filter(|_| !is_told) {
            let element = job.elements.get(&0).filter(|_| job.spec.array.is_none()).map(|element| (0, &**element));
            let end = job.worst_end().map(|(_, end)| end);
            self.send_mail(event, &Topic { job, element, state: outcome.name(), end, now_ms: self.now.wall.0 });
        }
    }

    /// Warns the jobs that have passed a part of their time limit since the last tick. The limit may have changed.
    pub(crate) fn notify_time_limits(&mut self) {
        let now_ms = self.now.wall.0;
        let mut checked_ms = std::mem::take(&mut self.time_warnings.checked_ms);
        if !std::mem::replace(&mut self.time_warnings.is_complete, true) {
            for id in self.attempts.keys().filter(|id| self.job(id.job).is_some_and(|job| job.wants_warnings())) {
                checked_ms.entry(*id).or_insert(now_ms);
            }
        }
        for (id, checked) in &mut checked_ms {
            let since = std::mem::replace(checked, now_ms.max(*checked));
            let Some((job, element)) = self.job(id.job).zip(self.element(*id)) else { continue };
            let Some(limit) = element.time_limit_seconds(&job.spec) else { continue };
            let is_due = |(kind, per_cent): &(MailType, u64)| {
                let at_ms = element.begun_ms.saturating_add(limit.saturating_mul(10 * per_cent));
                job.wants(*kind) && since < at_ms && at_ms <= now_ms
            };
            if let Some((_, per_cent)) = WARNINGS.into_iter().rfind(is_due) {
                self.notify_running(*id, &format!("Reached {per_cent}% of time limit"));
            }
        }
        self.time_warnings.checked_ms = checked_ms;
    }

    fn notify_running(&mut self, id: ElementId, event: &str) {
        let Some(job) = self.job(id.job).cloned() else { return };
        let element = job.elements.get(&id.index).map(|element| (id.index, &**element));
        self.send_mail(event, &Topic { job: &job, element, state: "RUNNING", end: None, now_ms: self.now.wall.0 });
    }

    fn send_mail(&mut self, event: &str, topic: &Topic<'_>) {
        let recipients = topic.job.spec.mail.iter().flat_map(|mail| mail.recipients(&topic.job.user)).collect();
        let message = topic.message(self.last_mail_number + 1, event, recipients);
        if !message.recipients.is_empty() {
            self.store_mail(message);
        }
    }
}

impl Topic<'_> {
    fn message(&self, number: u64, event: &str, recipients: Vec<String>) -> MailMessage {
        let Self { job, element, state, end, now_ms } = *self;
        let title = match element {
            Some((index, _)) => job.title(index),
            None if job.spec.array.is_some() => format!("{}_*", job.id),
            None => job.id.to_string(),
        };
        let begun_ms = element.map_or(job.begun_ms, |(_, one)| one.start_ms());
        let queued = clock(begun_ms.unwrap_or(now_ms).saturating_sub(job.submitted_ms));
        let ran = clock(now_ms.saturating_sub(begun_ms.unwrap_or(now_ms)));
        let mut hosts: Vec<&str> = element.iter().flat_map(|(_, one)| &one.ranks).map(|rank| &*rank.host).collect();
        hosts.dedup();
        let name = one_line(job.spec.title(), 200);
        let code = end.and_then(|end| end.exit_code);
        let rest = match (event, code) {
            ("Began", _) => format!("Queued time {queued}"),
            (_, Some(code)) => format!("Run time {ran}, {state}, ExitCode {code}"),
            (_, None) => format!("Run time {ran}, {state}"),
        };
        let index = element.filter(|_| job.spec.array.is_some()).map(|(index, _)| index);
        let spec = element.map_or_else(|| job.spec.clone(), |(_, element)| element.spec_for_attempt(&job.spec));
        let facts = [
            ("Job", "SLURM_JOB_ID", Some(index.map_or(job.id.0, |index| job.number(index)).to_string())),
            ("Array", "SLURM_ARRAY_JOB_ID", job.spec.array.as_ref().map(|_| job.id.to_string())),
            ("Index", "SLURM_ARRAY_TASK_ID", index.map(|index| index.to_string())),
            ("Name", "SLURM_JOB_NAME", Some(name.clone())),
            ("User", "SLURM_JOB_USER", Some(job.user.clone())),
            ("Cluster", "SLURM_CLUSTER_NAME", Some(CLUSTER.to_owned())),
            ("Account", "SLURM_JOB_ACCOUNT", spec.account().map(str::to_owned)),
            ("Partition", "SLURM_JOB_PARTITION", spec.partition().map(str::to_owned)),
            ("Nodes", "SLURM_JOB_NODELIST", (!hosts.is_empty()).then(|| hostlist::compress(&hosts))),
            ("Event", "SLURM_JOB_MAIL_TYPE", Some(event.to_owned())),
            ("State", "SLURM_JOB_STATE", Some(state.to_owned())),
            ("Queued time", "SLURM_JOB_QUEUED_TIME", Some(queued)),
            ("Run time", "SLURM_JOB_RUN_TIME", Some(ran)),
            ("Exit code", "SLURM_JOB_EXIT_CODE", code.map(|code| code.to_string())),
        ];
        let mut lines = Vec::new();
        let mut variables = Vec::new();
        for (label, variable, value) in facts {
            let Some(value) = value.map(|value| one_line(&value, 1000)) else { continue };
            // No line starts with a user's text: `mail` would take `~!` for a command.
            lines.push(format!("{label}: {value}\n"));
            variables.push((variable.to_owned(), value));
        }
        let why = end.map(|end| &end.message).or(job.cancelled.as_ref().map(|cancelled| &cancelled.why));
        lines.extend(why.filter(|why| !why.is_empty()).map(|why| format!("Reason: {}\n", one_line(why, 1000))));
        let subject = format!("Slurm Job_id={title} Name={name} {event}, {rest}");
        let owner = job.user.clone();
        MailMessage { number, written_ms: now_ms, owner, recipients, subject, body: lines.concat(), variables }
    }
}

/// A time as Slurm writes it, such as `01:30:00` or `2-00:00:00`.
fn clock(milliseconds: u64) -> String {
    let seconds = milliseconds / 1000;
    let time = format!("{:02}:{:02}:{:02}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    if seconds < 86_400 { time } else { format!("{}-{time}", seconds / 86_400) }
}
