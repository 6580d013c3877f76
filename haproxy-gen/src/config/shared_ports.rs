//! Divides a machine's ports between its load balancer and its proxy for stable addresses.
//!
//! Only one of the two can listen on a port. Each lists its ports in a file, and leaves those of the other free. So the
//! app that had a port first keeps it, whichever HAProxy starts first after a reboot.

use crate::{
    driver::Binds,
    haproxy::files::{Error, Files},
};
use haproxy_gen_core::model::{is_in_use, parse_listener};
use nix::fcntl::OFlag;
use std::{
    fs::File,
    io::{self, ErrorKind, Read},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

const FILE: &str = "ports";

/// Enough for all ports.
const FILE_BYTES_MAX: u64 = 4 << 20;

#[derive(Debug)]
pub(super) struct SharedPorts {
    files: Files,
    own: Binds,
    other_file: Option<PathBuf>,
    other: Binds,
    is_unreadable: bool,
}

impl SharedPorts {
    pub(super) fn new(files: &Files, other_directory: Option<&Path>) -> Self {
        Self {
            files: files.clone(),
            own: read(&files.directory().join(FILE)).unwrap_or_default(),
            other_file: other_directory.map(|directory| directory.join(FILE)),
            other: Binds::new(),
            is_unreadable: false,
        }
    }

    /// The ports that only the other HAProxy lists. If both left a port that both list, nobody would serve it.
    pub(super) fn of_other(&mut self) -> Binds {
        let Some(file) = &self.other_file else { return Binds::new() };
        match read(file) {
            Ok(ports) => {
                self.other = ports;
                self.is_unreadable = false;
            }
            Err(_) if self.is_unreadable => {}
            Err(error) => {
                tracing::warn!(file = %file.display(), %error, "--other-haproxy-dir: cannot read the list of ports");
                self.is_unreadable = true;
            }
        }
        self.other.iter().copied().filter(|listener| !is_in_use(&self.own, *listener)).collect()
    }

    pub(super) fn list_own(&mut self, ports: &Binds) -> Result<(), Error> {
        self.files.write_for_all(
            FILE,
            &ports.iter().map(|(port, address)| format!("{address}:{port}\n")).collect::<String>(),
        )?;
        self.own.clone_from(ports);
        Ok(())
    }
}

/// A missing file lists no ports. The file may be another user's, so a link or a pipe must not mislead the reader.
fn read(path: &Path) -> io::Result<Binds> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let text = match File::options().read(true).custom_flags(flags.bits()).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        file => io::read_to_string(file?.take(FILE_BYTES_MAX))?,
    };
    Ok(text.split_whitespace().filter_map(|line| parse_listener(line).ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::MetadataExt};

    fn binds(list: &str) -> Binds {
        list.split(' ').map(|text| parse_listener(text).unwrap()).collect()
    }

    #[test]
    fn each_leaves_the_ports_that_only_the_other_lists_also_after_a_restart() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let open = |own: usize| {
            SharedPorts::new(&Files::open(directories[own].path()).unwrap(), Some(directories[1 - own].path()))
        };
        assert!(open(0).of_other().is_empty());
        open(0).list_own(&binds("[::1]:1 2")).unwrap();
        open(1).list_own(&binds("198.18.0.1:2 198.18.0.1:3")).unwrap();
        assert_eq!([open(0).of_other(), open(1).of_other()], [binds("198.18.0.1:3"), binds("[::1]:1")]);
        assert_eq!(fs::metadata(directories[0].path().join(FILE)).unwrap().mode() & 0o777, 0o644);
    }

    #[test]
    fn a_link_is_not_followed_and_the_last_list_stays() {
        let own = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let mut ports = SharedPorts::new(&Files::open(own.path()).unwrap(), Some(other.path()));
        fs::write(other.path().join(FILE), "1\n").unwrap();
        assert_eq!(ports.of_other(), binds("1"));
        fs::write(other.path().join("secret"), "2\n").unwrap();
        fs::remove_file(other.path().join(FILE)).unwrap();
        std::os::unix::fs::symlink("secret", other.path().join(FILE)).unwrap();
        assert_eq!(ports.of_other(), binds("1"));
    }
}
