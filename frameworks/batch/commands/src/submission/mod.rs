//! Turns options and a script into a job, and submits it.

mod agents;
mod amounts;
pub(crate) mod distribution;
mod environment;
mod files;
mod labels;
mod names;
mod policy;
mod settings;
pub(crate) mod warnings;

pub(crate) use agents::hosts;
pub(crate) use amounts::GpuRequest;
pub(crate) use distribution::Order;
pub(crate) use environment::{enter_job, exported};
pub(crate) use settings::{directory, time_limit};

use crate::{
    BatchClient, Failure, JobOptions, OptionName, Refusal,
    options::{Tool, directives},
    outage::Call,
    report::{arguments::plain_failure, format::notation::moment},
};
use batch_api::{
    ANONYMOUS, CallerIdentity, JobId, SECRET_VARIABLES, Spec, StartEstimate, Starts, Submitted,
    slurm::{PARTITION, Variables, hostlist, is_credential},
};
use batch_steps::process::inherited;
use nix::unistd::{Uid, User};
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use serde_json::Value;
use std::{collections::BTreeSet, path::Path};

/// The most characters of the master's explanation, which contains the names of frameworks.
const REASON_CHARACTERS_MAX: usize = 1000;

#[derive(Debug)]
pub struct Submission {
    /// All its options, with those of its script.
    pub options: JobOptions,
    pub(crate) spec: Spec,
    hosts: BTreeSet<String>,
    notes: Vec<String>,
}

/// The name of the user who runs this.
pub(crate) fn whoami() -> Option<String> {
    User::from_uid(Uid::current()).ok().flatten().map(|user| user.name)
}

impl Submission {
    /// The job of `proffer job submit`. `words` are a program or the path of `script`, and arguments.
    pub fn of_proffer(options: JobOptions, words: Vec<String>, script: Option<String>) -> Result<Self, Failure> {
        Self::new(Tool::Submit, options, words, script, &inherited::variables())
    }

    /// The job of any tool, for a submitter with these variables.
    pub(crate) fn new(
        tool: Tool,
        line: JobOptions,
        words: Vec<String>,
        script: Option<String>,
        own: &Variables,
    ) -> Result<Self, Failure> {
        let is_wrapped = line.text(OptionName::Wrap).is_some();
        let (words, script) = match line.text(OptionName::Wrap) {
            Some(_) if !words.is_empty() => {
                return Err(Failure::Other("Script arguments not permitted with --wrap option".to_owned()));
            }
            Some(command) => (vec!["wrap".to_owned()], Some(format!("#!/bin/sh\n{command}\n"))),
            None => (words, script),
        };
        let head = script.as_deref().map(directives::read).transpose()?.unwrap_or_default();
        let is_for_slurm = tool != Tool::Submit || head.is_for_slurm;
        head.options.clone().overridden_by(line.clone()).check_conflicts()?;
        let of_variables = if is_for_slurm { JobOptions::of_job_variables(tool, own) } else { JobOptions::default() };
        let options = head.options.overridden_by(of_variables).overridden_by(line);
        let options = if is_for_slurm { distribution::complete(options, own)? } else { options };
        options.check()?;
        let mut spec = Spec { script: script.map(Into::into), ..settings::general(&options)? };
        // A container has neither the submitter's files nor a supervisor.
        if is_for_slurm && spec.docker.is_none() && !options.has(OptionName::Sandbox) {
            settings::add_slurm(&mut spec, &options, words.first())?;
        }
        amounts::add(&mut spec, &options)?;
        let mail_note = policy::add(&mut spec, &options)?;
        spec.environment = environment::of_job(&spec, &options, own)?.into();
        if spec.slurm.is_some() && options.has(OptionName::Overcommit) {
            // The job has the cpus of one task per agent. Its variables keep the number of tasks for `srun`.
            spec.tasks = None;
            spec.tasks_per_node = None;
        }
        add_command(&mut spec, words);
        let mut notes = warnings::of_job(&spec, &options, is_wrapped)?;
        notes.extend((is_for_slurm && spec.docker.is_some()).then(|| warnings::IN_CONTAINER.to_owned()));
        notes.extend(mail_note);
        spec.environment.remove(SECRET_VARIABLES);
        for name in own.get(SECRET_VARIABLES).into_iter().flat_map(|names| names.split(',')) {
            if spec.environment.get(name) == own.get(name) && spec.environment.remove(name).is_some() {
                notes.push(format!("{name} is not passed to the job, because it comes from a secret"));
            }
        }
        let tokens = spec.environment.extract_if(.., |name, _| is_credential(name));
        notes.extend(
            tokens.map(|(name, _)| format!("{name} is not passed to the job, because credentials must not be stored")),
        );
        notes.extend(
            head.foreign.iter().map(|mark| format!("{mark} lines are ignored; write their options in #SBATCH lines")),
        );
        let hosts = &hosts(&options, OptionName::Nodelist)? | &hosts(&options, OptionName::Exclude)?;
        Ok(Self { options, spec, hosts, notes })
    }

    /// Prints when and where the job would start, and the notes, as `command`. Returns false if it can never start.
    pub async fn test(&self, client: &BatchClient, user: Option<String>, command: &str) -> Result<bool, Refusal> {
        self.spec.check().map_err(|invalid| Refusal::new(RefusalCode::Invalid, invalid.to_string()))?;
        let unchecked = names::check(client, &self.hosts, &self.spec).await?;
        let (user, mut body) = self.request(client, user).await?;
        let query = [("user", user)];
        let mut answer = client.ask(Method::POST, &["test"], &query, Some(&body)).await;
        while remove_new_fields(&answer, &mut body, &mut Vec::new()) {
            answer = client.ask(Method::POST, &["test"], &query, Some(&body)).await;
        }
        let policy = client.policy().await?.policy;
        let waits = match &answer {
            Ok(StartEstimate::Starts { why: Some(why), .. }) => {
                Some(format!("it would wait: {}", proffer_client::printable::line(why, REASON_CHARACTERS_MAX)))
            }
            _ => None,
        };
        let verdict = match answer {
            Ok(StartEstimate::Starts { id, start_ms, hosts, cpus, .. }) => format!(
                "Job {id} to start at {} using {cpus} processors on nodes {} in partition {}",
                moment(start_ms, "Unknown"),
                hostlist::compress(&hosts),
                self.spec.partition().or(policy.default_partition()).unwrap_or(PARTITION)
            ),
            Ok(StartEstimate::Never { why }) => {
                self.print_notes(command, unchecked);
                eprintln!("allocation failure: Requested node configuration is not available. {why}");
                return Ok(false);
            }
            Err(Refusal::Refused { code: RefusalCode::UnknownRoute, .. }) => {
                "the options are valid, but the batch framework is too old to say whether the job can start".to_owned()
            }
            Err(refusal) => return Err(refusal),
        };
        self.print_notes(command, unchecked.into_iter().chain([verdict]).chain(waits));
        Ok(true)
    }

    /// Tests the job as Slurm's commands do, and returns their exit code.
    pub(crate) async fn test_as(&self, command: &str) -> Result<i32, Failure> {
        match self.test(&BatchClient::from_environment()?, None, command).await {
            Ok(can_start) => Ok((!can_start).into()),
            Err(refusal) => Err(match Failure::from(refusal) {
                outage @ Failure::Outage(_) => outage.during(Call::Test),
                failure => plain_failure(format!("allocation failure: {failure}")),
            }),
        }
    }

    /// The job's owner and description as the framework gets them.
    async fn request(&self, client: &BatchClient, user: Option<String>) -> Result<(String, Value), Refusal> {
        let (user, body) = match client.caller_identity().await? {
            CallerIdentity::Known { owner, unix_user, .. } => {
                if let Some(note) = self.other_user_note(&owner, unix_user.as_deref()) {
                    eprintln!("proffer: {note}");
                }
                (user.or(Some(owner)), serde_json::to_value(self.mapped_to(unix_user)))
            }
            // The framework knows the owner of the job that submits.
            CallerIdentity::Task => (user, serde_json::to_value(&self.spec)),
            _ => (user.or_else(whoami), serde_json::to_value(&self.spec)),
        };
        let mut body = body.unwrap_or_default();
        // An owner's id and a container have no login.
        if body["run_as"] != access::OWNER && self.spec.docker.is_none() {
            body["login"] = serde_json::json!(batch_api::Login::from(proffer_framework::own_login()));
        }
        Ok((user.unwrap_or_else(|| ANONYMOUS.to_owned()), body))
    }

    /// Submits the job for a user, by default the current one, and prints the notes as `command`.
    pub async fn submit(&self, client: &BatchClient, user: Option<String>, command: &str) -> Result<JobId, Refusal> {
        let unchecked = names::check(client, &self.hosts, &self.spec).await?;
        let (user, mut body) = self.request(client, user).await?;
        let mut answer = client.submit(user.clone(), &body).await;
        let mut removed = Vec::new();
        while remove_new_fields(&answer, &mut body, &mut removed) {
            answer = client.submit(user.clone(), &body).await;
        }
        let too_old = (!removed.is_empty()).then(|| {
            format!("the batch framework is too old for these settings, so they have no effect: {}", removed.join(", "))
        });
        let Submitted { id, warning, hosts } = answer?;
        let directory = self.spec.directory.as_deref().filter(|_| self.spec.slurm.is_some());
        let unshared = directory.and_then(|directory| files::warning(Path::new(directory), &hosts));
        self.print_notes(command, unchecked.into_iter().chain(too_old).chain(warning).chain(unshared));
        Ok(id)
    }

    /// A job of Slurm's commands writes into the submitter's directories, where another Unix id locks the submitter out.
    fn other_user_note(&self, owner: &str, unix_user: Option<&str>) -> Option<String> {
        let has_own_id = unix_user == Some(access::OWNER) && !self.options.has(OptionName::RunAs);
        let is_affected = has_own_id && self.spec.slurm.is_some() && !Uid::current().is_root();
        (is_affected && !self.options.has(OptionName::Quiet) && whoami().as_deref() == Some(owner)).then(|| {
            format!(
                "the job does not run as your Unix user {owner}, so you may be unable to use its files. If the agents \
                 have your account, ask an operator for `proffer user change {owner} --unix-user {owner}`"
            )
        })
    }

    /// The job of a submitter whom a secured cluster maps to this Unix user.
    fn mapped_to(&self, unix_user: Option<String>) -> Spec {
        let mut spec = self.spec.clone();
        if self.options.text(OptionName::RunAs).is_none() && spec.run_as != unix_user {
            if spec.slurm.is_some() {
                spec.environment.retain(|name, _| !environment::OF_THE_USER.contains(&name.as_str()));
            }
            spec.run_as = unix_user;
        }
        spec
    }

    fn print_notes(&self, command: &str, more: impl IntoIterator<Item = String>) {
        if !self.options.has(OptionName::Quiet) {
            self.notes.iter().cloned().chain(more).for_each(|note| eprintln!("{command}: {note}"));
        }
    }
}

/// Removes the fields for which a framework of an earlier release has refused a job, and adds those to `removed` that
/// the user has chosen. Returns whether the job is worth another try.
fn remove_new_fields<T>(answer: &Result<T, Refusal>, body: &mut Value, removed: &mut Vec<&str>) -> bool {
    let (Err(refusal), Some(fields)) = (answer, body.as_object_mut()) else {
        return false;
    };
    let is_unknown = |name: &str| refusal.is_unknown_field(name);
    let before = fields.len();
    if is_unknown("login") {
        removed.extend(fields.remove("login").filter(|login| login.get("gid").is_some()).map(|_| "your group"));
    } else if policy::NEW_FIELDS.into_iter().any(is_unknown) {
        removed.extend(policy::NEW_FIELDS.into_iter().filter(|name| fields.remove(*name).is_some()));
    }
    fields.len() < before
}

fn add_command(spec: &mut Spec, words: Vec<String>) {
    if spec.script.is_none() && spec.slurm.is_none() {
        spec.command = words;
        return;
    }
    let mut words = words.into_iter();
    if let Some(path) = words.next().filter(|_| spec.name.is_empty()) {
        path.rsplit('/').next().unwrap_or_default().clone_into(&mut spec.name);
    }
    if spec.script.is_some() {
        spec.command = words.collect();
        // A script in a container cannot start tasks on other agents, so each task runs it.
        spec.starts = spec.docker.as_ref().map(|_| Starts::All);
    }
}

#[cfg(test)]
mod tests;
