//! Keeps the signals of a job away from the processes that serve PMIx for `srun`.
//!
//! Every process of a job gets the signal that ends it. If `mpirun`, one of its daemons or a placeholder ended then, Open
//! MPI would abort the ranks before they have written their checkpoints. These processes end after the ranks instead.

use crate::process::JOB_SIGNALS;
use batch_api::slurm::Variables;
use nix::sys::signal::{SigHandler, SigSet, signal};

/// The variable that marks such a process. All that `mpirun` starts inherits it, but the ranks do not.
pub(crate) const MARK: &str = "PROFFER_SERVES_PMIX";

/// The signals that a program with these variables starts with blocked. Open MPI would handle ignored ones.
pub(crate) fn blocked(variables: &Variables) -> Option<SigSet> {
    variables.contains_key(MARK).then(|| SigSet::from_iter(JOB_SIGNALS))
}

pub(crate) fn is_marked() -> bool {
    std::env::var_os(MARK).is_some()
}

/// Protects this process if it is marked. Open MPI unblocks all signals for the programs that it starts.
pub(crate) fn ignore_if_marked() {
    if is_marked() {
        for ignored in JOB_SIGNALS {
            // SAFETY: to ignore a signal runs no code.
            let _ = unsafe { signal(ignored, SigHandler::SigIgn) };
        }
    }
}

/// The line that starts a marked daemon, changed so that the daemon keeps its blocked signals. dash unblocks all for a
/// command that it forks.
pub(crate) fn keep_blocked(line: &str) -> String {
    let mut is_quoted = false;
    let mut last = 0;
    for (position, letter) in line.char_indices() {
        is_quoted ^= letter == '"';
        if letter == ';' && !is_quoted {
            last = position + 1;
        }
    }
    let (settings, daemon) = line.split_at(last);
    let ignored = JOB_SIGNALS.map(|signal| (signal as i32).to_string()).join(" ");
    format!("trap '' {ignored}; {settings} exec env {daemon}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{protocol::messages::Task, supervisor::command};

    #[tokio::test]
    async fn a_daemon_that_a_shell_starts_has_its_signals_blocked() {
        let variables = Variables::from([(MARK.to_owned(), "1".to_owned())]);
        let daemon = r#"/bin/grep -e "a;b" -e SigBlk /proc/self/status"#;
        for line in [daemon.to_owned(), format!("A=1 ; export A ; {daemon}"), format!("( test -r x || A=1; {daemon} )")]
        {
            let task = Task::new(["/bin/sh", "-c", &keep_blocked(&line)].map(str::to_owned).into());
            let output = command(&task, &variables).output().await.unwrap();
            assert_eq!(String::from_utf8_lossy(&output.stdout), "SigBlk:\t0000000000004a03\n", "{line}");
        }
    }
}
