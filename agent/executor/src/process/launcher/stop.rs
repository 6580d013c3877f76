//! Which processes of a task have been asked to end.

use crate::host::processes::Process;
use nix::{sys::signal::Signal, unistd::Pid};

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Asked {
    Nobody,
    /// All have got the signal of a preemption. SIGTERM follows after its grace time.
    ByOtherSignal,
    /// These have got SIGTERM. The rest gets it after their end.
    MainPrograms(Vec<Process>),
    All,
}

impl Asked {
    /// Sends SIGTERM to the main programs of the task with this first process, unless it has been asked before.
    pub(crate) fn ask_main_programs(&mut self, first: Pid, members: &[i32]) {
        if !matches!(self, Self::Nobody | Self::ByOtherSignal) {
            return;
        }
        let first = Process::of(first.as_raw());
        let programs = first.map(|first| first.main_programs(members, Signal::SIGTERM)).unwrap_or_default();
        for program in &programs {
            program.send(Signal::SIGTERM);
        }
        *self = Self::MainPrograms(programs);
    }

    /// Notes that all processes get this signal.
    pub(crate) fn on_signal(&mut self, signal: Signal) {
        match signal {
            Signal::SIGTERM => *self = Self::All,
            Signal::SIGSTOP | Signal::SIGCONT | Signal::SIGKILL => {}
            _ if *self == Self::Nobody => *self = Self::ByOtherSignal,
            _ => {}
        }
    }

    /// Whether the main programs have ended, and the rest has not been asked yet.
    pub(crate) fn is_rest_due(&self) -> bool {
        matches!(self, Self::MainPrograms(programs) if !programs.iter().any(|program| program.is_alive()))
    }
}
