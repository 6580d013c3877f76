//! Parses HAProxy's responses to commands: nothing if a command succeeded, or a sentence.

use super::{Batch, Command};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("HAProxy rejected \"{command}\": {answer}")]
pub struct Failed {
    pub command: String,
    pub answer: String,
    /// Whether it is only too early: the server still has connections. The next plan tries again.
    pub early: bool,
}

/// A question after each command, whose answer shows where that of the command ends. Versions of HAProxy differ in the empty
/// lines between answers, and some answers have none.
pub(super) const MARK: &str = "show cli level";

/// The answers to [`MARK`].
const MARKED: [&str; 3] = ["admin", "operator", "user"];

/// How HAProxy begins to say that it cannot remove a server yet.
const STILL_CONNECTED: &str = "Server still has connections";

/// How HAProxy begins to say what became of a server's address and port.
const ADDRESS_SET: [&str; 4] = ["IP changed", "port changed", "no need to change", "nothing changed"];

/// The text of commands as one line, with a mark after each.
pub(super) fn marked(commands: impl IntoIterator<Item = String>) -> String {
    commands.into_iter().map(|command| format!("{command};{MARK}")).collect::<Vec<_>>().join(";")
}

/// The answers to [`marked`] commands. If HAProxy ended before it had answered all of them, the last ones are missing.
pub(super) fn divide(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let mut end = 0;
        for line in rest.split_inclusive('\n') {
            let next = end + line.len();
            if MARKED.contains(&line.trim_end()) {
                let answer = &rest[..end];
                rest = &rest[next..];
                return Some(answer);
            }
            end = next;
        }
        None
    })
}

/// Reads the answers to an exchange and says which commands failed.
#[must_use]
pub fn answers(batch: &Batch, text: &str) -> Vec<Failed> {
    let mut answers = divide(text);
    let mut failed = Vec::new();
    for command in &batch.commands {
        let answer = answers.next().map_or_else(|| "no answer".to_owned(), one_line);
        if !is_success(command, &answer) {
            let early = answer.starts_with(STILL_CONNECTED);
            failed.push(Failed { command: command.to_string(), answer, early });
        }
    }
    failed
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn is_success(command: &Command, answer: &str) -> bool {
    match command {
        // Warnings may come before it.
        Command::AddServer { .. } => answer.contains("New server registered."),
        Command::DeleteServer(_) => answer.contains("Server deleted."),
        Command::SetAddress(..) => answer.is_empty() || ADDRESS_SET.iter().any(|words| answer.starts_with(words)),
        _ => answer.is_empty(),
    }
}
