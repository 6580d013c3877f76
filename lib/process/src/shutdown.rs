//! The end of a process on request.

use nix::libc;
use std::{mem, ptr, time::Duration};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::Instant,
};
pub use tokio_util::sync::CancellationToken;

/// How long a role may take to end in order before Ctrl-C, pressed again, ends it at once.
pub const GRACE: Duration = Duration::from_secs(10);

/// The exit code of what Ctrl-C ended at once.
const INTERRUPTED: i32 = 130;

/// The same Ctrl-C may arrive twice: from the terminal, and from the program that started this one.
const DUPLICATE_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    Interrupt,
    Terminate,
    /// SIGHUP: the terminal is closed.
    Hangup,
}

/// Effect of a second Ctrl-C.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SecondInterrupt {
    /// The user doesn't want to wait.
    EndsAtOnce,
    /// Nothing, until [`GRACE`] is over.
    Waits,
}

/// Listens for signals that ask this process to end. From the first listener on, they end nothing by themselves.
#[derive(Debug)]
pub struct Requests {
    interrupt: Signal,
    terminate: Signal,
    /// None if the process was started to survive its terminal, as `nohup` does, or if it reloads on SIGHUP.
    hangup: Option<Signal>,
    second: SecondInterrupt,
    first: Option<Instant>,
}

impl Requests {
    /// For a command that a user waits for: a second Ctrl-C means that the user doesn't want to wait any more.
    pub fn of_user() -> std::io::Result<Self> {
        Self::listen(SecondInterrupt::EndsAtOnce)
    }

    /// For a role of the cluster, which others rely on.
    fn of_role() -> std::io::Result<Self> {
        Self::listen(SecondInterrupt::Waits)
    }

    fn listen(second: SecondInterrupt) -> std::io::Result<Self> {
        let hangup = if is_ignored(SignalKind::hangup()) { None } else { Some(signal(SignalKind::hangup())?) };
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        Ok(Self { interrupt, terminate, hangup, second, first: None })
    }

    /// Waits for the next request that counts: the first asks the process to end, a second Ctrl-C to end at once. Other
    /// signals change nothing when they come again, since supervisors and closing terminals often send them twice. Safe to
    /// cancel.
    pub async fn next(&mut self) -> Request {
        loop {
            let request = tokio::select! {
                _ = self.interrupt.recv() => Request::Interrupt,
                _ = self.terminate.recv() => Request::Terminate,
                _ = hung_up(&mut self.hangup) => Request::Hangup,
            };
            match self.first {
                None => self.first = Some(Instant::now()),
                Some(first) if !counts(request, self.second, first.elapsed()) => continue,
                Some(_) => {}
            }
            return request;
        }
    }
}

/// Whether a repeated request counts this long after the first.
fn counts(request: Request, second: SecondInterrupt, since: Duration) -> bool {
    let time_limit = if second == SecondInterrupt::EndsAtOnce { DUPLICATE_INTERVAL } else { GRACE };
    request == Request::Interrupt && since >= time_limit
}

async fn hung_up(hangup: &mut Option<Signal>) {
    match hangup {
        Some(hangup) => drop(hangup.recv().await),
        None => std::future::pending().await,
    }
}

/// Whether this process was started with the signal ignored.
#[expect(unsafe_code, reason = "the safe form cannot read a signal's action without changing it")]
fn is_ignored(signal: SignalKind) -> bool {
    // SAFETY: all fields of the structure may be zero.
    let mut action: libc::sigaction = unsafe { mem::zeroed() };
    // SAFETY: without a new action, the call only writes the present one to `action`.
    let result = unsafe { libc::sigaction(signal.as_raw_value(), ptr::null(), &raw mut action) };
    result == 0 && action.sa_sigaction == libc::SIG_IGN
}

/// A token that is cancelled by the first SIGINT, SIGTERM or SIGHUP. Further signals change nothing, except Ctrl-C after
/// [`GRACE`]: it ends the process at once.
pub fn on_signal() -> std::io::Result<CancellationToken> {
    Requests::of_role().map(cancel_on)
}

/// The same for a role that reloads on SIGHUP. That signal ends nothing, even before the role listens for it.
pub fn on_signal_except_hangup() -> std::io::Result<CancellationToken> {
    // The signal's handler stays when its listener is dropped.
    Requests::of_role().map(|requests| cancel_on(Requests { hangup: None, ..requests }))
}

fn cancel_on(mut requests: Requests) -> CancellationToken {
    let token = CancellationToken::new();
    let cancelled = token.clone();
    tokio::spawn(async move {
        requests.next().await;
        cancelled.cancel();
        requests.next().await;
        std::process::exit(INTERRUPTED);
    });
    token
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::signal::{Signal as Number, raise};

    #[test]
    fn only_a_second_interrupt_hurries_and_a_role_only_when_it_had_time() {
        let soon = Duration::from_secs(1);
        let later = GRACE;
        for second in [SecondInterrupt::EndsAtOnce, SecondInterrupt::Waits] {
            for request in [Request::Terminate, Request::Hangup] {
                assert!(!counts(request, second, later * 100), "{request:?}");
            }
            assert!(counts(Request::Interrupt, second, later));
            assert_eq!(counts(Request::Interrupt, second, soon), second == SecondInterrupt::EndsAtOnce);
        }
        assert!(!counts(Request::Interrupt, SecondInterrupt::EndsAtOnce, Duration::ZERO), "it is the same one");
    }

    #[tokio::test]
    async fn a_second_signal_changes_nothing() {
        let stop = on_signal().unwrap();
        // Told of the same signals, and after the other listener.
        let mut seen = signal(SignalKind::terminate()).unwrap();
        raise(Number::SIGTERM).unwrap();
        stop.cancelled().await;
        seen.recv().await;
        for _ in 0..3 {
            raise(Number::SIGTERM).unwrap();
            seen.recv().await;
            // The other listener has its turn, and would end this process.
            tokio::task::yield_now().await;
        }
        assert!(stop.is_cancelled());
    }
}
