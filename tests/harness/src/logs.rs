//! Finds and shortens the logs of a failed test.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The number of lines that a failure shows of each log.
const LINES: usize = 30;

/// Logs of servers are at most this many levels below the test's directory. Deeper files belong to tasks.
const DEPTH: usize = 3;

/// The ends of all logs below a directory, each with its path.
pub(crate) fn report(directory: &Path) -> String {
    let mut logs = find(directory, DEPTH);
    logs.sort();
    let tails = logs.iter().map(|log| (log.display(), tail(log))).filter(|(_, tail)| !tail.is_empty());
    tails.map(|(log, tail)| format!("--- last lines of {log}:\n{tail}\n")).collect()
}

pub(crate) fn tail(log: &Path) -> String {
    let text = read(log);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}

pub(crate) fn read(log: &Path) -> String {
    String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned()
}

fn find(directory: &Path, depth: usize) -> Vec<PathBuf> {
    let mut logs = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        let Ok(kind) = entry.file_type() else { continue };
        // The files of an agent's journal also end in `.log`, but are not text.
        if kind.is_dir() && depth > 0 && entry.file_name() != "journal" {
            logs.extend(find(&path, depth - 1));
        } else if kind.is_file() && path.extension().is_some_and(|extension| extension == "log") {
            logs.push(path);
        }
    }
    logs
}
