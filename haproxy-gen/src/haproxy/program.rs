//! Runs the HAProxy executable to get its version or to check a configuration.

use proffer_os::signals::UsualSignals;
use proto_types::wording::span;
use std::{
    fmt, io,
    path::{Path, PathBuf},
    process::{Output, Stdio},
    time::Duration,
};
use tokio::{process::Command, time::timeout};

/// The first version whose servers come and go at run time.
const OLDEST: Version = Version(2, 6);

/// How long reading a configuration may take. One of ten thousand services takes a few seconds.
const CHECK_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version(u32, u32);

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("cannot run {}; install HAProxy {OLDEST} or later, or pass --haproxy PROGRAM", program.display())]
    Start {
        program: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{} did not exit within {}", .0.display(), span(CHECK_TIMEOUT))]
    Hung(PathBuf),
    #[error("{} does not report a HAProxy version", .0.display())]
    Unknown(PathBuf),
    #[error("{} is HAProxy {version}; {OLDEST} or later is needed", program.display())]
    Old { program: PathBuf, version: Version },
}

#[derive(Debug, Clone)]
pub(crate) struct Program(pub(crate) PathBuf);

impl Program {
    /// Its version, which is one that will do.
    pub(crate) async fn version(&self) -> Result<Version, Error> {
        let output = self.run(&["-v".as_ref()]).await?;
        let version =
            version_in(&String::from_utf8_lossy(&output.stdout)).ok_or_else(|| Error::Unknown(self.0.clone()))?;
        if version < OLDEST {
            return Err(Error::Old { program: self.0.clone(), version });
        }
        Ok(version)
    }

    /// Has it read a configuration; what it complains about, none if it takes it.
    pub(crate) async fn error_output(&self, config: &Path) -> Result<Option<String>, Error> {
        let output = self.run(&["-c".as_ref(), "-f".as_ref(), config]).await?;
        Ok((!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned()))
    }

    async fn run(&self, arguments: &[&Path]) -> Result<Output, Error> {
        let mut command = Command::new(&self.0);
        let command = command.args(arguments).stdin(Stdio::null()).kill_on_drop(true).usual_signals();
        let ended = timeout(CHECK_TIMEOUT, command.output()).await.map_err(|_| Error::Hung(self.0.clone()))?;
        ended.map_err(|source| Error::Start { program: self.0.clone(), source })
    }
}

/// The version in `HAProxy version 2.6.12-1+deb12u4 2026/10/17 - https://haproxy.org/`.
fn version_in(text: &str) -> Option<Version> {
    let (_, rest) = text.split_once("roxy version ")?;
    let mut numbers = rest.split(|letter: char| !letter.is_ascii_digit());
    Some(Version(numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_read() {
        assert_eq!(version_in("HAProxy version 2.6.12-1+deb12u4 2026/10/17 - x\nStatus: y"), Some(Version(2, 6)));
        assert_eq!(version_in("HA-Proxy version 1.8.4-1deb90d 2018/02/08"), Some(Version(1, 8)));
        assert_eq!(version_in("HAProxy version 3.3-dev0"), Some(Version(3, 3)));
        assert_eq!((version_in("nginx version: 1.2"), version_in("")), (None, None));
        assert!(Version(2, 10) > OLDEST && Version(3, 0) > OLDEST && Version(2, 5) < OLDEST);
    }

    #[tokio::test]
    async fn a_program_that_is_missing_or_another_is_named() {
        let error = Program("/no/such/haproxy".into()).version().await.unwrap_err();
        assert!(error.to_string().starts_with("cannot run /no/such/haproxy; install"), "{error}");
        let error = Program("/bin/true".into()).version().await.unwrap_err();
        assert_eq!(error.to_string(), "/bin/true does not report a HAProxy version");
    }
}
