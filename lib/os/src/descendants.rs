//! Kills all descendants of the calling process.
//!
//! A process that adopts orphans (a "subreaper") has all its descendants below it: whichever of them loses its parent
//! becomes its child. Neither a session of its own, nor forking twice, nor an empty environment changes that.
//!
//! Nothing here allocates memory: a process that was forked by one with several threads must not.

use nix::libc;
use std::{io::Write, ptr};

/// Bytes of directory entries that are read at once.
const ENTRIES_BYTES: usize = 4096;

/// Kills the children of the calling process, which adopts orphans, and waits for them until none is left.
pub fn end_all() {
    while are_left() {
        end_present();
    }
}

/// Kills those that are children now, and waits for as many ends. It looks at all processes of the machine, so it must not
/// be called anew for each child.
fn end_present() {
    let mut killed = 0;
    for_each_child(|child| {
        killed += 1;
        // SAFETY: a plain system call.
        #[expect(unsafe_code, reason = "the calls of this module stay below the safe forms")]
        unsafe {
            libc::kill(child, libc::SIGKILL);
        }
    });
    (0..killed.max(1)).for_each(|_| wait_for_one());
}

fn wait_for_one() {
    // SAFETY: a system call that is asked for no status.
    #[expect(unsafe_code, reason = "the safe form loses children that end by a signal that it does not know")]
    unsafe {
        libc::waitpid(-1, ptr::null_mut(), 0);
    }
}

/// Whether the calling process has children, ended ones that nobody waited for included.
#[must_use]
pub fn are_left() -> bool {
    // SAFETY: the pointer is to a place of the right type that lives through the call.
    #[expect(unsafe_code, reason = "the safe form does not know all signals by which a child may have ended")]
    unsafe {
        let mut child = std::mem::zeroed::<libc::siginfo_t>();
        let options = libc::WEXITED | libc::WNOHANG | libc::WNOWAIT;
        libc::waitid(libc::P_ALL, 0, &raw mut child, options) == 0
    }
}

fn for_each_child(mut each: impl FnMut(libc::pid_t)) {
    // The kernel writes structures here, which begin at multiples of eight.
    let mut entries = [0_u64; ENTRIES_BYTES / 8];
    // SAFETY: plain system calls; the kernel writes no more than there is room for.
    #[expect(unsafe_code, reason = "the safe forms of reading a directory allocate memory")]
    unsafe {
        let own = libc::getpid();
        let directory = libc::open(c"/proc".as_ptr(), libc::O_RDONLY | libc::O_DIRECTORY | libc::O_CLOEXEC);
        if directory < 0 {
            return;
        }
        loop {
            let length = libc::syscall(libc::SYS_getdents64, directory, entries.as_mut_ptr(), ENTRIES_BYTES);
            let Some(length) = usize::try_from(length).ok().filter(|length| *length > 0) else { break };
            let bytes = std::slice::from_raw_parts(entries.as_ptr().cast::<u8>(), length);
            names(bytes).filter_map(number).filter(|pid| parent_of(*pid) == Some(own)).for_each(&mut each);
        }
        libc::close(directory);
    }
}

/// The names in directory entries, each of which holds its length in bytes 16 and 17, and its name from byte 19 on.
fn names(mut entries: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = usize::from(u16::from_ne_bytes([*entries.get(16)?, *entries.get(17)?]));
        let (entry, rest) = entries.split_at_checked(length)?;
        entries = rest;
        entry.get(19..)?.split(|byte| *byte == 0).next()
    })
}

fn number(text: &[u8]) -> Option<i32> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// The parent of a process. None if the process does not exist.
#[must_use]
pub fn parent_of(pid: i32) -> Option<i32> {
    let mut path = [0_u8; 32];
    // The rest stays zero, which ends the path.
    write!(&mut path[..31], "/proc/{pid}/stat").ok()?;
    let mut stat = [0_u8; 512];
    // SAFETY: the path ends with a zero, and the kernel writes no more than there is room for.
    #[expect(unsafe_code, reason = "the safe forms of opening a file allocate memory for long paths")]
    let length = unsafe {
        let file = libc::open(path.as_ptr().cast(), libc::O_RDONLY | libc::O_CLOEXEC);
        if file < 0 {
            return None;
        }
        let length = libc::read(file, stat.as_mut_ptr().cast(), stat.len());
        libc::close(file);
        length
    };
    let stat = stat.get(..usize::try_from(length).ok()?)?;
    // The name in parentheses may contain anything. The state follows, and then the parent.
    let after_name = stat.iter().rposition(|byte| *byte == b')')? + 1;
    stat[after_name..].split(|byte| *byte == b' ').filter(|field| !field.is_empty()).nth(1).and_then(number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::{
        errno::Errno,
        sys::{prctl, wait::waitpid},
        unistd::{ForkResult, Pid, fork},
    };
    use std::{
        fs,
        process::{Command, Stdio},
    };

    #[test]
    fn the_parent_is_read_behind_any_name() {
        assert_eq!(parent_of(i32::try_from(std::process::id()).unwrap()), Some(nix::unistd::getppid().as_raw()));
        assert_eq!(parent_of(0), None);
    }

    #[test]
    fn many_children_end_after_one_look() {
        // SAFETY: the child starts programs and ends without returning to the test.
        #[expect(unsafe_code, reason = "a process with children of its own is what is tested")]
        match unsafe { fork() }.unwrap() {
            ForkResult::Child => {
                let started = (0..20).all(|_| Command::new("sleep").arg("1000").spawn().is_ok());
                end_present();
                let code = i32::from(!started || are_left());
                unsafe { libc::_exit(code) }
            }
            ForkResult::Parent { child } => {
                assert_eq!(waitpid(child, None), Ok(nix::sys::wait::WaitStatus::Exited(child, 0)));
            }
        }
    }

    /// In a process of its own, which has no children but those of the test.
    #[test]
    fn nothing_escapes() {
        let place = tempfile::tempdir().unwrap();
        // Each forks twice and leaves its session; the second has no environment either.
        let line = "(setsid sh -c 'echo $$ > one; exec sleep 1000' &) ; \
            (setsid env -i sh -c 'echo $$ > two; exec sleep 1000' &) ; \
            while ! test -s one || ! test -s two; do sleep 0.01; done";
        // SAFETY: the child starts programs and ends without returning to the test.
        #[expect(unsafe_code, reason = "a process with children of its own is what is tested")]
        match unsafe { fork() }.unwrap() {
            ForkResult::Child => {
                prctl::set_child_subreaper(true).unwrap();
                let mut command = Command::new("sh");
                command.args(["-c", line]).current_dir(place.path()).stdin(Stdio::null());
                let had = command.status().is_ok_and(|status| status.success()) && are_left();
                end_all();
                let code = i32::from(!had || are_left());
                unsafe { libc::_exit(code) }
            }
            ForkResult::Parent { child } => {
                assert_eq!(waitpid(child, None), Ok(nix::sys::wait::WaitStatus::Exited(child, 0)));
            }
        }
        for name in ["one", "two"] {
            let pid: i32 = fs::read_to_string(place.path().join(name)).unwrap().trim().parse().unwrap();
            assert_eq!(nix::sys::signal::kill(Pid::from_raw(pid), None), Err(Errno::ESRCH), "{name}");
        }
    }
}
