//! The numbers of signals in requests and answers. They are those of Linux, and macOS numbers many signals differently.

use nix::sys::signal::Signal;

/// The signals with the numbers from 1 to 31. The real-time signals above them have no names.
const NAMES: [&str; 31] = [
    "SIGHUP",
    "SIGINT",
    "SIGQUIT",
    "SIGILL",
    "SIGTRAP",
    "SIGABRT",
    "SIGBUS",
    "SIGFPE",
    "SIGKILL",
    "SIGUSR1",
    "SIGSEGV",
    "SIGUSR2",
    "SIGPIPE",
    "SIGALRM",
    "SIGTERM",
    "SIGSTKFLT",
    "SIGCHLD",
    "SIGCONT",
    "SIGSTOP",
    "SIGTSTP",
    "SIGTTIN",
    "SIGTTOU",
    "SIGURG",
    "SIGXCPU",
    "SIGXFSZ",
    "SIGVTALRM",
    "SIGPROF",
    "SIGWINCH",
    "SIGIO",
    "SIGPWR",
    "SIGSYS",
];

/// The agents' number for a name such as `SIGUSR1`.
#[must_use]
pub fn number(name: &str) -> Option<i32> {
    (1..).zip(NAMES).find(|(_, known)| *known == name).map(|(number, _)| number)
}

/// The agents' number for a signal of this system.
pub(crate) fn from_local(local: i32) -> Option<i32> {
    number(Signal::try_from(local).ok()?.as_str())
}

/// This system's number for a signal of the agents. None: this system lacks that signal.
pub(crate) fn to_local(number: i32) -> Option<i32> {
    match (1..).zip(NAMES).find(|(known, _)| *known == number) {
        Some((_, name)) => name.parse::<Signal>().ok().map(|signal| signal as i32),
        None => Some(number),
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn linux_keeps_its_numbers() {
        for signal in Signal::iterator() {
            assert_eq!(from_local(signal as i32), Some(signal as i32), "{signal}");
        }
        for number in 1..=64 {
            assert_eq!(to_local(number), Some(number));
        }
    }
}
