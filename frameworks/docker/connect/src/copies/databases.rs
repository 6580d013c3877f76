//! SQLite and DuckDB write their changes to a log beside the database, so the database itself looks untouched. Replacing
//! it would lose these changes, and the log would then corrupt the new file.

use super::{files::path_of, plan::States};
use std::{fs::File, io::Read, path::Path};

const LOG_ENDINGS: [&str; 3] = ["-wal", "-journal", ".wal"];

/// The logs that these files of a copy could have, each with its database.
pub(super) fn possible_logs<'a>(root: &Path, names: impl Iterator<Item = &'a String>) -> Vec<(String, &'a String)> {
    let databases = names.filter(|name| !name.is_empty() && may_be_database(&path_of(root, name)));
    databases.flat_map(|name| LOG_ENDINGS.map(|ending| (format!("{name}{ending}"), name))).collect()
}

/// Gives each database the state of its log, if a container has written to that.
pub(super) fn mark_changed(states: &mut States, logs: &[(String, &String)], found: &States) {
    for (log, database) in logs {
        let written = found.get(log).filter(|state| state.size > 0 && !state.is_directory && !state.is_as_sent(log));
        states.extend(written.map(|state| ((*database).clone(), *state)));
    }
}

fn may_be_database(path: &Path) -> bool {
    let mut start = [0; 12];
    let is_read = path.is_file() && File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok();
    // A deleted file only has its name.
    let ending = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    is_read && (start.starts_with(b"SQLite forma") || start.ends_with(b"DUCK"))
        || ending.contains("db")
        || ending.contains("sqlite")
}

#[cfg(test)]
mod tests {
    use super::*;
    use docker_front_api::copies::{FileState, sent_nanoseconds};

    #[test]
    fn a_database_counts_as_changed_while_its_log_has_a_containers_data() {
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("state"), "SQLite format 3\0").unwrap();
        std::fs::write(root.path().join("page"), "<html>a page</html>").unwrap();
        let names = ["state", "page", "deleted.sqlite3"].map(str::to_owned);
        let logs = possible_logs(root.path(), names.iter());
        assert_eq!(logs.iter().step_by(3).map(|(_, name)| *name).collect::<Vec<_>>(), [&names[0], &names[2]]);
        for (size, nanoseconds, changed) in [(9, 5, 1), (0, 5, 0), (9, sent_nanoseconds("state-wal", 9, 1), 0)] {
            let log = FileState { is_directory: false, size, seconds: 1, nanoseconds };
            let mut states = States::new();
            mark_changed(&mut states, &logs, &[("state-wal".to_owned(), log)].into());
            assert_eq!(states.len(), changed, "{log:?}");
        }
    }
}
