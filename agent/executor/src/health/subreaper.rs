//! Runs a health check's command so that none of its processes is left afterwards.
//!
//! A small subreaper process between this one and the command adopts everything that the command starts. When the command
//! has ended, the subreaper kills the rest and exits as the command did. It does the same when it gets a SIGTERM, or when
//! this process dies.

use nix::{errno::Errno, libc};
use proffer_os::{descendants, descriptors};
use std::{io, ptr};

/// Runs the command under a subreaper, whose process id becomes the child's. Later settings apply only to the command,
/// which leads its own process group.
pub(crate) fn run_under_subreaper(command: &mut tokio::process::Command) {
    let parent = nix::unistd::getpid().as_raw();
    // SAFETY: the subreaper only makes system calls and allocates no memory.
    #[expect(unsafe_code, reason = "a process between this one and the command has no safe form")]
    unsafe {
        command.pre_exec(move || fork_command(parent));
    }
}

/// Forks: returns in the new process, which becomes the command, and stays in the old one.
fn fork_command(parent: libc::pid_t) -> io::Result<()> {
    // SAFETY: plain system calls with pointers to places that live through them.
    #[expect(unsafe_code, reason = "between fork and exec only plain system calls are allowed")]
    unsafe {
        if libc::prctl(libc::PR_SET_CHILD_SUBREAPER, 1) < 0 || libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGTERM) < 0 {
            return Err(io::Error::last_os_error());
        }
        if libc::getppid() != parent {
            return Err(Errno::ESRCH.into());
        }
        let mut awaited = std::mem::zeroed::<libc::sigset_t>();
        libc::sigemptyset(&raw mut awaited);
        libc::sigaddset(&raw mut awaited, libc::SIGCHLD);
        libc::sigaddset(&raw mut awaited, libc::SIGTERM);
        libc::sigprocmask(libc::SIG_BLOCK, &raw const awaited, ptr::null_mut());
        // The C library's fork runs handlers that may take locks.
        match libc::syscall(libc::SYS_clone, libc::SIGCHLD, 0, 0, 0, 0) {
            0 => {
                libc::setpgid(0, 0);
                proffer_os::signals::reset()
            }
            -1 => Err(io::Error::last_os_error()),
            command => {
                // The process that starts the command waits until nobody holds a certain descriptor any more.
                descriptors::close_from(0);
                let status = watch(command, &awaited);
                descendants::end_all();
                exit_with_same_status(status)
            }
        }
    }
}

/// Waits for the end of the command or a SIGTERM; gives the command's status, or that of a process that was killed.
fn watch(command: libc::c_long, awaited: &libc::sigset_t) -> libc::c_int {
    // SAFETY: plain system calls with pointers to places that live through them.
    #[expect(unsafe_code, reason = "the safe forms do not know real-time signals, by which a command may end")]
    unsafe {
        loop {
            if libc::sigwaitinfo(awaited, ptr::null_mut()) == libc::SIGTERM {
                return libc::SIGKILL;
            }
            let mut status = 0;
            loop {
                match libc::waitpid(-1, &raw mut status, libc::WNOHANG) {
                    ended if libc::c_long::from(ended) == command => return status,
                    1.. => {}
                    _ => break,
                }
            }
        }
    }
}

/// Ends the calling process as a process with this status did.
fn exit_with_same_status(status: libc::c_int) -> ! {
    // SAFETY: plain system calls; nothing of this process is needed any more.
    #[expect(unsafe_code, reason = "this process is a copy, of which nothing may be dropped")]
    unsafe {
        if libc::WIFSIGNALED(status) {
            // The command has left its memory behind, if it was to.
            let none = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
            libc::setrlimit(libc::RLIMIT_CORE, &raw const none);
            let _ = proffer_os::signals::reset();
            libc::kill(libc::getpid(), libc::WTERMSIG(status));
        }
        libc::_exit(libc::WEXITSTATUS(status))
    }
}
