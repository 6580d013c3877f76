//! Opens and resizes the terminals of exec sessions.

use bollard::{Docker, query_parameters::ResizeExecOptionsBuilder};
use nix::{
    fcntl::OFlag,
    libc,
    pty::{Winsize, grantpt, posix_openpt, ptsname_r, unlockpt},
};
use proffer_proto::v1::TerminalSize;
use std::{
    fs::File,
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::OpenOptionsExt,
    },
    time::Duration,
};

/// How long the engine may take to resize a terminal. Input waits meanwhile.
const RESIZE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub enum Window {
    /// The outer end of a terminal of this machine.
    Own(OwnedFd),
    /// The terminal of the engine's command with this id.
    Engine(Docker, String),
}

impl Window {
    /// Changes the size. It can only fail for a command that has just ended, which needs no size.
    pub async fn resize(&self, size: TerminalSize) {
        match self {
            Self::Own(outer) => set_size(outer, size),
            Self::Engine(docker, id) => {
                let options = ResizeExecOptionsBuilder::default().h(short(size.rows).into());
                let resizing = docker.resize_exec(id, options.w(short(size.columns).into()).build());
                let _ = tokio::time::timeout(RESIZE_TIMEOUT, resizing).await;
            }
        }
    }
}

/// A new terminal: its outer end, which does not block, and the end for the command. Unlike those of `openpty`, they are
/// not inherited by programs that other threads start.
pub(super) fn open(size: TerminalSize) -> io::Result<(OwnedFd, File)> {
    let outer = posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC | OFlag::O_NONBLOCK)?;
    grantpt(&outer)?;
    unlockpt(&outer)?;
    let inner = File::options().read(true).write(true).custom_flags(libc::O_NOCTTY).open(ptsname_r(&outer)?)?;
    let outer = OwnedFd::from(outer);
    set_size(&outer, size);
    Ok((outer, inner))
}

fn set_size(outer: &OwnedFd, size: TerminalSize) {
    let size = Winsize { ws_row: short(size.rows), ws_col: short(size.columns), ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: the kernel reads a size from a place of that type.
    #[expect(unsafe_code, reason = "there is no safe form of this call")]
    unsafe {
        libc::ioctl(outer.as_raw_fd(), libc::TIOCSWINSZ, &raw const size);
    }
}

fn short(count: u32) -> u16 {
    u16::try_from(count).unwrap_or(u16::MAX)
}
