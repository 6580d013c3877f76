//! Closes the descriptors that a new process has inherited.

use nix::libc;
use std::os::fd::RawFd;

/// Linux before 5.9 cannot close a range. There, the descriptors below this number are closed one by one.
const DESCRIPTORS_MAX: RawFd = 4096;

/// Closes `first` and the higher descriptors, on old kernels only those below [`DESCRIPTORS_MAX`]. Allocates no memory, so
/// it may run between fork and exec.
///
/// # Safety
/// Nothing in the process may use or drop these descriptors afterwards.
#[expect(unsafe_code, reason = "the descriptors are closed without their owners")]
pub unsafe fn close_from(first: RawFd) {
    // SAFETY: plain system calls on descriptors that the caller has given up.
    unsafe {
        if libc::syscall(libc::SYS_close_range, first, libc::c_uint::MAX, 0) < 0 {
            for descriptor in first..DESCRIPTORS_MAX {
                libc::close(descriptor);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io, os::unix::process::CommandExt, process::Command};

    /// Makes `close_range` fail in this process, as it does on an old kernel.
    #[expect(unsafe_code, reason = "a seccomp filter has no safe form")]
    fn forget_close_range() -> io::Result<()> {
        let step = |code: u32, jf, k| libc::sock_filter { code: code as u16, jt: 0, jf, k };
        let mut steps = [
            step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
            step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, libc::SYS_close_range as u32),
            step(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
            step(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ALLOW),
        ];
        let filter = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
        nix::sys::prctl::set_no_new_privs()?;
        // SAFETY: the filter lives through the call, which copies it.
        let set = unsafe { libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const filter) };
        Ok(nix::errno::Errno::result(set).map(drop)?)
    }

    #[test]
    fn descriptors_are_closed_on_old_kernels_too() {
        let mut shell = Command::new("sh");
        shell.args(["-c", "test -e /proc/self/fd/200 && ! test -e /proc/self/fd/201"]);
        // SAFETY: the child only makes system calls before it becomes the shell.
        #[expect(unsafe_code, reason = "the descriptors are closed in a child, where the test does not need them")]
        unsafe {
            shell.pre_exec(|| {
                forget_close_range()?;
                libc::dup2(libc::STDERR_FILENO, 200);
                libc::dup2(libc::STDERR_FILENO, 201);
                close_from(201);
                Ok(())
            });
        }
        assert!(shell.status().unwrap().success());
    }
}
