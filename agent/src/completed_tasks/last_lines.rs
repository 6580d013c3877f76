//! Sends the last output lines of ended tasks to the cluster's history, where they outlive sandbox and agent.

use agent_executor::{layout::Layout, output::segments};
use membership::{Member, wire};
use proffer_proto::v1;
use proto_types::{link::PastTask, subject::Subject};
use std::path::Path;

/// The most lines and bytes that are kept of each of the two outputs.
const LINES_MAX: usize = 10;
const BYTES_MAX: u64 = 2048;

#[derive(Debug)]
pub(super) struct LastLines {
    pub(super) layout: Layout,
    pub(super) member: Member,
}

impl LastLines {
    /// Reports what a task wrote last, if it wrote anything. The master joins it with the end that has this time.
    pub(super) fn report(&self, task: &PastTask) {
        let sandbox = self.layout.sandbox(&task.key.framework, &task.key.task);
        let [stdout, stderr] = ["stdout", "stderr"].map(|name| tail(&sandbox.join(name)).unwrap_or_default());
        let Some(agent) = task.latest.agent.as_ref().filter(|_| !stdout.is_empty() || !stderr.is_empty()) else {
            return;
        };
        self.member.record_event(v1::HistoryEvent {
            kind: wire::TASK_OUTPUT.to_owned(),
            time_ms: task.latest.timestamp.0,
            subjects: vec![Subject::task(&task.key).into(), Subject::agent(agent, "").into()],
            details: [(proto_types::reported_output::STDOUT_LINES.to_owned(), stdout.lines().count().to_string())]
                .into(),
            output: stdout + &stderr,
            ..v1::HistoryEvent::default()
        });
    }
}

/// The last lines of an output, each with its line feed. None: it cannot be read now.
///
/// It does not wait while parts are moved, because a task can make its output look like that for ever.
fn tail(path: &Path) -> Option<String> {
    if is_untouched(path) {
        return Some(String::new());
    }
    let (begin, end) = segments::extent(path).ok()??;
    let from = end.saturating_sub(BYTES_MAX).max(begin);
    let mut bytes = Vec::new();
    while let left @ 1.. = (end - from).saturating_sub(bytes.len() as u64) {
        let piece = segments::read(path, end - left, usize::try_from(left).ok()?).ok()??;
        if piece.bytes.is_empty() {
            break;
        }
        bytes.extend(piece.bytes);
    }
    let text = String::from_utf8_lossy(&bytes);
    let mut lines: Vec<String> = text.lines().map(|line| format!("{line}\n")).collect();
    if let Some(first) = lines.first_mut().filter(|_| from > 0) {
        // The cut may have gone through a character.
        *first = format!("…{}", first.trim_start_matches('\u{fffd}'));
    }
    Some(lines[lines.len().saturating_sub(LINES_MAX)..].concat())
}

/// Whether nothing was ever written to the file. Being empty is not enough, because rotation may have emptied it.
fn is_untouched(path: &Path) -> bool {
    let Ok(file) = path.symlink_metadata() else { return false };
    file.len() == 0 && file.created().is_ok_and(|created| file.modified().is_ok_and(|modified| modified == created))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn the_tail_is_bounded_and_spans_parts() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stdout");
        let of = |text: String| fs::write(&path, text).map(|()| tail(&path).unwrap()).unwrap();
        assert_eq!(of(String::new()), "");
        let numbers = |from| (from..1000).map(|number| format!("{number}\n")).collect::<String>();
        assert_eq!(of(numbers(0)), numbers(990));
        assert_eq!(of("ä".repeat(5_000_000) + "!"), format!("…{}!\n", "ä".repeat(1023)));
        fs::write(directory.path().join("stdout.1"), "one\ntw").unwrap();
        fs::write(directory.path().join(".stdout.parts"), "6 0\n").unwrap();
        assert_eq!(of("o".to_owned()), "one\ntwo\n");
        let emptied = fs::File::create(&path).unwrap();
        emptied.set_modified(std::time::SystemTime::UNIX_EPOCH).unwrap();
        assert_eq!(tail(&path).unwrap(), "one\ntw\n");
    }
}
