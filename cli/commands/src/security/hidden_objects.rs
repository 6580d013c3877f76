//! Reports attempts on objects that the caller may not see. Lists omit those, so the master would not notice.

use super::call;
use anyhow::anyhow;
use clap::ArgMatches;
use proffer_framework::{
    Refusal,
    operator::{Operator, OperatorError, v1},
};

/// The commands with subcommands that act on objects.
const GROUPS: [&str; 7] = ["agent", "app", "deployment", "group", "job", "maintenance", "pod"];

/// Their subcommands that only look.
const READ_ONLY_SUBCOMMANDS: [&str; 6] = ["list", "reservations", "show", "versions", "wait", "why"];

/// What a command is about to do, in the words of the audit log. None: it only looks.
pub fn purpose(matches: &ArgMatches) -> Option<String> {
    let (command, arguments) = matches.subcommand()?;
    let purpose = match (command, arguments.subcommand()) {
        ("kill", _) => "kill task",
        ("logs" | "files", _) | ("job", Some(("logs", _))) => "read files of task",
        ("exec", _) => "run command in task",
        ("cp", _) => "copy files of task",
        ("teardown", _) => "remove framework",
        (group, Some((verb, flags))) if GROUPS.contains(&group) && !READ_ONLY_SUBCOMMANDS.contains(&verb) => {
            // A dry run of an app needs the same permission as the change.
            let is_dry = flags.try_get_one::<bool>("dry_run").is_ok_and(|given| given == Some(&true));
            let only_looks = is_dry && ["agent", "maintenance"].contains(&group);
            return (!only_looks).then(|| format!("{} {group}", verb.replace('-', " ")));
        }
        _ => return None,
    };
    Some(purpose.to_owned())
}

/// The error for a name that the caller's lists do not have: the master's refusal if they may hide it, else `message`.
/// `kind` is `agent`, `framework`, `task` for the tasks of apps and jobs too, or empty.
pub(crate) async fn missing(operator: &mut Operator, kind: &str, name: &str, message: String) -> anyhow::Error {
    let purpose = proffer_client::purpose::own().unwrap_or_default().to_owned();
    let request = v1::ExplainMissingRequest { kind: kind.to_owned(), name: name.to_owned(), purpose };
    match call!(operator, explain_missing, request) {
        Err(refusal @ OperatorError::Refused(Refusal::Unauthorized(_))) => refusal.into(),
        // The caller would see the object, or a master of an earlier release does not know the call.
        _ => anyhow!(message),
    }
}
