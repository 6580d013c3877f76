//! Divides a machine's ports between its load balancer and its proxy for stable addresses.
//!
//! Only one of the two can listen on a port. Each lists its ports in a file, and leaves those of the other free. So the
//! app that had a port first keeps it, whichever HAProxy starts first after a reboot.

use crate::haproxy::files::{Error, Files};
use nix::fcntl::OFlag;
use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, ErrorKind, Read},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

const FILE: &str = "ports";

/// Enough for all ports.
const FILE_BYTES_MAX: u64 = 512 << 10;

#[derive(Debug)]
pub(super) struct SharedPorts {
    files: Files,
    own: BTreeSet<u16>,
    other_file: Option<PathBuf>,
    other: BTreeSet<u16>,
    is_unreadable: bool,
}

impl SharedPorts {
    pub(super) fn new(files: &Files, other_directory: Option<&Path>) -> Self {
        Self {
            files: files.clone(),
            own: read(&files.directory().join(FILE)).unwrap_or_default(),
            other_file: other_directory.map(|directory| directory.join(FILE)),
            other: BTreeSet::new(),
            is_unreadable: false,
        }
    }

    /// The ports that only the other HAProxy lists. If both left a port that both list, nobody would serve it.
    pub(super) fn of_other(&mut self) -> BTreeSet<u16> {
        let Some(file) = &self.other_file else { return BTreeSet::new() };
        match read(file) {
            Ok(ports) => (self.other, self.is_unreadable) = (ports, false),
            Err(_) if self.is_unreadable => {}
            Err(error) => {
                tracing::warn!(file = %file.display(), %error, "--other-haproxy-dir: cannot read the list of ports");
                self.is_unreadable = true;
            }
        }
        &self.other - &self.own
    }

    pub(super) fn list_own(&mut self, ports: BTreeSet<u16>) -> Result<(), Error> {
        self.files.write_for_all(FILE, &ports.iter().map(|port| format!("{port}\n")).collect::<String>())?;
        self.own = ports;
        Ok(())
    }
}

/// A missing file lists no ports. The file may be another user's, so a link or a pipe must not mislead the reader.
fn read(path: &Path) -> io::Result<BTreeSet<u16>> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let text = match File::options().read(true).custom_flags(flags.bits()).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        file => io::read_to_string(file?.take(FILE_BYTES_MAX))?,
    };
    Ok(text.split_whitespace().filter_map(|port| port.parse().ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::MetadataExt};

    #[test]
    fn each_leaves_the_ports_that_only_the_other_lists_also_after_a_restart() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let open = |own: usize| {
            SharedPorts::new(&Files::open(directories[own].path()).unwrap(), Some(directories[1 - own].path()))
        };
        assert!(open(0).of_other().is_empty());
        open(0).list_own([1, 2].into()).unwrap();
        open(1).list_own([2, 3].into()).unwrap();
        assert_eq!([open(0).of_other(), open(1).of_other()], [[3].into(), [1].into()]);
        assert_eq!(fs::metadata(directories[0].path().join(FILE)).unwrap().mode() & 0o777, 0o644);
    }

    #[test]
    fn a_link_is_not_followed_and_the_last_list_stays() {
        let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mut ports = SharedPorts::new(&Files::open(own.path()).unwrap(), Some(other.path()));
        fs::write(other.path().join(FILE), "1\n").unwrap();
        assert_eq!(ports.of_other(), [1].into());
        fs::write(other.path().join("secret"), "2\n").unwrap();
        fs::remove_file(other.path().join(FILE)).unwrap();
        std::os::unix::fs::symlink("secret", other.path().join(FILE)).unwrap();
        assert_eq!(ports.of_other(), [1].into());
    }
}
