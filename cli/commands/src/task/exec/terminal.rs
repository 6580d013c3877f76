//! The user's terminal during a session.

use super::session::Sender;
use nix::{
    libc,
    pty::Winsize,
    sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr},
};
use proffer_proto::v1::TerminalSize;
use std::io;
use tokio::signal::unix::{SignalKind, signal};

/// While this exists, every key goes to the command unchanged, also Ctrl-C.
pub(super) struct RawMode(Termios);

impl RawMode {
    /// None: standard input is no terminal.
    pub(super) fn begin() -> Option<Self> {
        let before = tcgetattr(io::stdin()).ok()?;
        let mut raw = before.clone();
        cfmakeraw(&mut raw);
        tcsetattr(io::stdin(), SetArg::TCSANOW, &raw).ok()?;
        Some(Self(before))
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // It only fails if the terminal is gone.
        let _ = tcsetattr(io::stdin(), SetArg::TCSANOW, &self.0);
    }
}

/// The size of the terminal, or the customary one if there is none.
pub(super) fn size() -> TerminalSize {
    let of = |descriptor| {
        let mut size = Winsize { ws_row: 0, ws_col: 0, ws_xpixel: 0, ws_ypixel: 0 };
        // SAFETY: the kernel writes a size to a place of that type.
        #[expect(unsafe_code, reason = "there is no safe form of this call")]
        unsafe {
            libc::ioctl(descriptor, libc::TIOCGWINSZ, &raw mut size);
        }
        (size.ws_col > 0).then(|| TerminalSize { rows: size.ws_row.into(), columns: size.ws_col.into() })
    };
    of(libc::STDOUT_FILENO).or_else(|| of(libc::STDIN_FILENO)).unwrap_or(TerminalSize { rows: 24, columns: 80 })
}

/// Passes on the changes of the terminal's size, which was `sent` at the start of the session.
pub(super) fn follow_size(sender: Sender, mut sent: TerminalSize) -> io::Result<()> {
    let mut changes = signal(SignalKind::window_change())?;
    tokio::spawn(async move {
        loop {
            let now = size();
            if std::mem::replace(&mut sent, now) != now {
                sender.resize(now).await;
            }
            if changes.recv().await.is_none() {
                return;
            }
        }
    });
    Ok(())
}

/// From now on, the signals that ask a program to end do not end this one. The result waits for one and gives its number.
pub(super) fn catch_signals() -> io::Result<impl Future<Output = i32>> {
    let mut waits = Vec::new();
    for number in [libc::SIGHUP, libc::SIGINT, libc::SIGQUIT, libc::SIGTERM] {
        let mut caught = signal(SignalKind::from_raw(number))?;
        waits.push(Box::pin(async move { caught.recv().await.map_or(0, |()| number) }));
    }
    Ok(async { futures::future::select_all(waits).await.0 })
}
