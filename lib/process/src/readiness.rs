//! Tells systemd, or the supervisor of a control machine, how far this server has come.
//!
//! This is systemd's protocol for `Type=notify`: datagrams to the socket that a variable names. A server has started
//! without its cluster, because machines boot in any order. It has joined once the cluster has accepted it.

use std::{
    ffi::OsStr,
    io,
    os::unix::{
        ffi::OsStrExt,
        net::{SocketAddr, UnixDatagram},
    },
    sync::{Mutex, PoisonError},
};

/// The variable that names the socket.
pub const VARIABLE: &str = "NOTIFY_SOCKET";

static REPORTER: Mutex<Reporter> = Mutex::new(Reporter { socket: None, has_started: false, has_joined: false });

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Progress {
    #[default]
    Starting,
    /// It has read its settings, and holds its ports.
    Started,
    /// It has started, and the cluster has accepted it.
    Joined,
}

impl Progress {
    /// What `systemctl status` shows. `proffer machine wait` compares it, so later releases have to keep these texts.
    #[must_use]
    pub const fn status(self) -> &'static str {
        match self {
            Self::Starting => "Starting",
            Self::Started => "Waiting for the cluster",
            Self::Joined => "Joined the cluster",
        }
    }

    fn message(self) -> String {
        let ready = if self == Self::Starting { "" } else { "READY=1\n" };
        format!("{ready}STATUS={}", self.status())
    }
}

struct Reporter {
    socket: Option<SocketAddr>,
    has_started: bool,
    has_joined: bool,
}

impl Reporter {
    const fn progress(&self) -> Progress {
        match (self.has_started, self.has_joined) {
            (false, _) => Progress::Starting,
            (true, false) => Progress::Started,
            (true, true) => Progress::Joined,
        }
    }

    fn record(&mut self, fact: impl FnOnce(&mut Self)) {
        let before = self.progress();
        fact(self);
        if let Some(socket) = &self.socket
            && self.progress() != before
        {
            let message = self.progress().message();
            let sent = UnixDatagram::unbound().and_then(|own| own.send_to_addr(message.as_bytes(), socket));
            if let Err(error) = sent {
                tracing::warn!(%error, "cannot report to the socket in {VARIABLE}");
            }
        }
    }
}

fn record(fact: impl FnOnce(&mut Reporter)) {
    REPORTER.lock().unwrap_or_else(PoisonError::into_inner).record(fact);
}

/// Sends this process's reports to the socket with this name, which is a value of [`VARIABLE`].
pub fn report_to(name: &OsStr) {
    record(|reporter| reporter.socket = address(name).ok());
}

fn address(name: &OsStr) -> io::Result<SocketAddr> {
    match name.as_bytes().strip_prefix(b"@") {
        Some(name) => abstract_address(name),
        None => SocketAddr::from_pathname(name),
    }
}

#[cfg(target_os = "linux")]
fn abstract_address(name: &[u8]) -> io::Result<SocketAddr> {
    use std::os::linux::net::SocketAddrExt;
    SocketAddr::from_abstract_name(name)
}

#[cfg(not(target_os = "linux"))]
fn abstract_address(_name: &[u8]) -> io::Result<SocketAddr> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux has abstract sockets"))
}

/// Records that this server has read its settings, and holds its ports.
pub fn set_started() {
    record(|reporter| reporter.has_started = true);
}

/// Records whether the cluster has accepted this server. That is only reported once it has started too.
pub fn set_joined(has_joined: bool) {
    record(|reporter| reporter.has_joined = has_joined);
}

/// Receives the reports of one child process.
#[derive(Debug)]
pub struct Receiver {
    name: String,
    socket: UnixDatagram,
    progress: Progress,
}

impl Receiver {
    pub fn new() -> io::Result<Self> {
        let random = proffer_client::secrets::hash(proffer_client::secrets::random::<32>());
        let name = format!("@proffer-{random}");
        let socket = UnixDatagram::bind_addr(&address(name.as_ref())?)?;
        socket.set_nonblocking(true)?;
        Ok(Self { name, socket, progress: Progress::Starting })
    }

    /// The child's value of [`VARIABLE`].
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// What the child has reported last. It does not wait.
    pub fn progress(&mut self) -> Progress {
        let mut buffer = [0; 128];
        while let Ok(length) = self.socket.recv(&mut buffer) {
            let is_meant = |progress: &Progress| progress.message().as_bytes() == &buffer[..length];
            self.progress = [Progress::Started, Progress::Joined].into_iter().find(is_meant).unwrap_or(self.progress);
        }
        self.progress
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_joins_first_is_only_ready_once_it_has_started() {
        let mut receiver = Receiver::new().unwrap();
        let socket = Some(address(receiver.name().as_ref()).unwrap());
        let mut reporter = Reporter { socket, has_started: false, has_joined: false };
        reporter.record(|reporter| reporter.has_joined = true);
        assert_eq!(receiver.progress(), Progress::Starting);
        reporter.record(|reporter| reporter.has_started = true);
        assert_eq!(receiver.progress(), Progress::Joined);
        reporter.record(|reporter| reporter.has_joined = false);
        assert_eq!(receiver.progress(), Progress::Started);
    }
}
