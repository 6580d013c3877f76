//! The signals of programs that are started.
//!
//! A program inherits which signals are ignored and blocked. `nohup` ignores SIGHUP, and a shell ignores SIGINT and
//! SIGQUIT for what it runs in the background. A shell script cannot trap a signal that was ignored when it started.

use nix::libc;
use std::{io, ptr};

pub trait UsualSignals {
    /// Gives every signal its default effect, and unblocks all, before the program runs.
    fn usual_signals(&mut self) -> &mut Self;
}

impl UsualSignals for std::process::Command {
    fn usual_signals(&mut self) -> &mut Self {
        // SAFETY: it only makes system calls, which is all that is allowed between fork and exec.
        #[expect(unsafe_code, reason = "no safe form changes the signals of a program that is started")]
        unsafe {
            std::os::unix::process::CommandExt::pre_exec(self, reset)
        }
    }
}

impl UsualSignals for tokio::process::Command {
    fn usual_signals(&mut self) -> &mut Self {
        self.as_std_mut().usual_signals();
        self
    }
}

/// Gives every signal of this process its default effect, and unblocks all. It may be called between fork and exec.
///
/// # Errors
/// None: the form is that of what is called before a program runs.
pub fn reset() -> io::Result<()> {
    /// The kernel's description of the default effect, whose fields are all zero. It is shorter on every machine.
    const USUAL: [u64; 8] = [0; 8];
    /// The length of the kernel's set of signals in bytes.
    const SET_LENGTH: libc::c_long = 8;
    // SAFETY: plain system calls with pointers to places that live through them.
    #[expect(unsafe_code, reason = "the safe forms know neither real-time signals nor a place without an allocator")]
    unsafe {
        for signal in 1..=libc::SIGRTMAX() {
            // The kernel's own call, because that of the C library leaves out the signals that the library uses. SIGKILL and
            // SIGSTOP cannot be changed.
            libc::syscall(libc::SYS_rt_sigaction, signal, USUAL.as_ptr(), ptr::null_mut::<u64>(), SET_LENGTH);
        }
        let mut none = std::mem::zeroed::<libc::sigset_t>();
        libc::sigemptyset(&raw mut none);
        libc::sigprocmask(libc::SIG_SETMASK, &raw const none, ptr::null_mut());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::signal::{SigSet, Signal};
    use std::process::Command;

    /// The signal settings of a program that the shell starts.
    fn signals(command: &mut Command) -> Vec<String> {
        let said = command.args(["-E", "SigBlk|SigIgn", "/proc/self/status"]).output().unwrap();
        String::from_utf8(said.stdout).unwrap().lines().map(str::to_owned).collect()
    }

    #[test]
    fn a_program_has_the_usual_signals_whoever_starts_it() {
        let ignored = SigSet::from_iter([Signal::SIGHUP, Signal::SIGINT, Signal::SIGQUIT]);
        for signal in &ignored {
            // SAFETY: to ignore a signal runs no code.
            #[expect(unsafe_code, reason = "what a shell does before it starts something in the background")]
            unsafe { nix::sys::signal::signal(signal, nix::sys::signal::SigHandler::SigIgn) }.unwrap();
        }
        // SAFETY: a real-time signal, which the safe form does not know.
        #[expect(unsafe_code, reason = "as above")]
        unsafe {
            libc::signal(libc::SIGRTMIN() + 5, libc::SIG_IGN);
        }
        assert_ne!(signals(&mut Command::new("grep"))[1], "SigIgn:\t0000000000000000", "signals are inherited");
        let usual = ["SigBlk:\t0000000000000000", "SigIgn:\t0000000000000000"];
        assert_eq!(signals(Command::new("grep").usual_signals()), usual);
    }
}
