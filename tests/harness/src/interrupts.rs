//! Delays the end of a test program after Ctrl-C or a timeout, until its supervisors have cleaned up.
//!
//! Both signal the whole process group, so the processes of the running tests end at once.

use nix::sys::signal::{SigHandler, Signal, signal};
use std::{
    os::unix::process::ExitStatusExt,
    process::ExitStatus,
    sync::atomic::{AtomicI32, AtomicUsize, Ordering::SeqCst},
};

/// The number of the signal that has arrived, or 0.
static RECEIVED: AtomicI32 = AtomicI32::new(0);
static DELAYS: AtomicUsize = AtomicUsize::new(0);

/// While one exists, SIGINT and SIGTERM do not end the program.
pub(crate) struct Delay(());

impl Delay {
    pub(crate) fn begin() -> Self {
        DELAYS.fetch_add(1, SeqCst);
        for kind in [Signal::SIGINT, Signal::SIGTERM] {
            // SAFETY: the handler uses only atomics and `_exit`.
            unsafe { signal(kind, SigHandler::Handler(on_signal)) }.expect("handle a signal");
        }
        Self(())
    }
}

impl Drop for Delay {
    fn drop(&mut self) {
        DELAYS.fetch_sub(1, SeqCst);
        // This thread must start no further test.
        while let Some(signal) = received() {
            on_signal(signal as i32);
            std::thread::park();
        }
    }
}

/// Whether Ctrl-C was pressed, after a test's process has ended with this status.
///
/// The handler runs in another thread, which a busy machine may not have resumed yet. So the status counts too, and
/// ends this program as the signal would.
pub(crate) fn detect_ctrl_c(status: ExitStatus) -> bool {
    if status.signal() == Some(Signal::SIGINT as i32) {
        RECEIVED.store(Signal::SIGINT as i32, SeqCst);
    }
    received() == Some(Signal::SIGINT)
}

fn received() -> Option<Signal> {
    Signal::try_from(RECEIVED.load(SeqCst)).ok()
}

extern "C" fn on_signal(number: i32) {
    RECEIVED.store(number, SeqCst);
    if DELAYS.load(SeqCst) == 0 {
        // SAFETY: `_exit` is async-signal-safe.
        unsafe { nix::libc::_exit(128 + number) }
    }
}
