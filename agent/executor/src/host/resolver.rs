//! Gives processes the agent's resolver. They get their own `/etc/resolv.conf` in a mount namespace, so the machine's file
//! stays as it is.

use super::{
    file_mounts::{FileMounts, NSSWITCH_CONF, RESOLV_CONF, copy_of, write_in_place},
    private_tmp::on_own_thread,
};
use crate::process::ipc::separate_mounts;
use nix::mount::{MsFlags, mount};
use std::{
    fs::{self, File},
    io,
    net::Ipv4Addr,
    path::PathBuf,
};

/// The files that take the place of the machine's.
#[derive(Debug, Clone)]
pub struct ResolverFiles(PathBuf);

impl ResolverFiles {
    #[must_use]
    pub fn new(directory: PathBuf) -> Self {
        Self(directory)
    }

    /// Brings the files up to date with the machine's. Without a resolver, they name the machine's name servers.
    pub fn write(&self, resolver: Option<Ipv4Addr>) -> io::Result<()> {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        write_in_place(&copy_of(&self.0, RESOLV_CONF), with_resolver(&read(RESOLV_CONF), resolver).as_bytes())?;
        write_in_place(&copy_of(&self.0, NSSWITCH_CONF), with_plain_dns(&read(NSSWITCH_CONF)).as_bytes())
    }

    /// Runs work in a new namespace with the files.
    pub fn within<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        fs::symlink_metadata(RESOLV_CONF).map_err(|error| io::Error::other(format!("{RESOLV_CONF}: {error}")))?;
        on_own_thread(|| {
            separate_mounts()?;
            // A repair then also reaches the namespaces that are made from this one.
            mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_SHARED, None::<&str>)?;
            self.mounts().mount()?;
            work()
        })
    }

    pub fn namespace(&self) -> io::Result<File> {
        self.within(|| File::open("/proc/thread-self/ns/mnt"))
    }

    #[must_use]
    pub fn mounts(&self) -> FileMounts {
        let asks_systemd = fs::read_to_string(NSSWITCH_CONF).is_ok_and(|text| with_plain_dns(&text) != text);
        FileMounts::new(&self.0, if asks_systemd { &[RESOLV_CONF, NSSWITCH_CONF] } else { &[RESOLV_CONF] })
    }
}

/// The machine's servers are left out, because some libraries ask all servers and believe the first answer.
fn with_resolver(original: &str, resolver: Option<Ipv4Addr>) -> String {
    let Some(resolver) = resolver else { return original.to_owned() };
    let is_kept =
        |line: &&str| matches!(line.split_whitespace().next(), Some("search" | "domain" | "options" | "sortlist"));
    let kept: String = original.lines().filter(is_kept).map(|line| format!("{line}\n")).collect();
    format!("nameserver {resolver}\n{kept}")
}

/// Replaces the module of systemd-resolved, which does not read `resolv.conf`.
fn with_plain_dns(original: &str) -> String {
    let changed = |line: &str| {
        let (before, after) = line.split_once(" resolve").or_else(|| line.split_once("\tresolve"))?;
        let after = after
            .trim_start()
            .strip_prefix('[')
            .and_then(|action| action.split_once(']'))
            .map_or(after, |(_, rest)| rest);
        let dns = if line.split_whitespace().any(|word| word == "dns") { "" } else { " dns" };
        line.starts_with("hosts:").then(|| format!("{before}{}{dns}\n", after.trim_end()))
    };
    original.split_inclusive('\n').map(|line| changed(line).unwrap_or_else(|| line.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::{file_mounts::repair, private_tmp::mount_memory};
    use std::process::{Command, Stdio};

    /// Writes a new file and renames it, as the programs do that manage `resolv.conf`.
    fn replace(path: &str, server: &str) {
        fs::write("/etc/new", format!("nameserver {server}\n")).unwrap();
        fs::rename("/etc/new", path).unwrap();
    }

    #[harness::test]
    fn a_process_keeps_the_resolver_when_the_files_of_the_machine_are_replaced() {
        harness::require!(Root, Mounts);
        let directory = harness::directory("files").unwrap();
        let files = ResolverFiles::new(directory.path().to_owned());
        let with_own_etc = || {
            separate_mounts()?;
            mount_memory("/etc", "mode=755")?;
            replace_files_below_a_process(&files)
        };
        on_own_thread(with_own_etc).unwrap();
    }

    fn replace_files_below_a_process(files: &ResolverFiles) -> io::Result<()> {
        const OWN: &str = "nameserver 198.18.0.0\n";
        files.write(Some(Ipv4Addr::new(198, 18, 0, 0)))?;
        assert!(files.namespace().is_err(), "there is no file to cover");
        replace("/etc/stub", "127.0.0.53");
        std::os::unix::fs::symlink("stub", RESOLV_CONF)?;
        // It ends with its input, so a failed test does not leave it behind.
        let mut process = files.within(|| Command::new("cat").stdin(Stdio::piped()).spawn())?;
        let seen = format!("/proc/{}/root{RESOLV_CONF}", process.id());
        assert_eq!(fs::read_to_string(&seen)?, OWN);

        replace("/etc/stub", "127.0.0.54");
        assert_eq!(fs::read_to_string(&seen)?, OWN, "a new target of the link needs no repair");
        assert_eq!(fs::read_to_string(RESOLV_CONF)?, "nameserver 127.0.0.54\n");

        replace(RESOLV_CONF, "127.0.0.55");
        assert_ne!(fs::read_to_string(&seen)?, OWN, "the kernel has removed the mount");
        repair(&[files.mounts()])?;
        assert_eq!(fs::read_to_string(&seen)?, OWN);
        assert_eq!(fs::read_to_string(RESOLV_CONF)?, "nameserver 127.0.0.55\n");
        process.wait().map(drop)
    }

    #[test]
    fn the_resolver_replaces_only_the_name_servers() {
        let original = "# by systemd-resolved\nnameserver 127.0.0.53\r\noptions edns0\nsearch example.org";
        let expected = "nameserver 198.18.0.0\noptions edns0\nsearch example.org\n";
        assert_eq!(with_resolver(original, Some(Ipv4Addr::new(198, 18, 0, 0))), expected);
        assert_eq!(with_resolver(original, None), original);
    }

    #[test]
    fn names_do_not_go_to_systemd_resolved() {
        for (original, expected) in [
            ("hosts: files resolve [!UNAVAIL=return] dns\ngroup: files", "hosts: files dns\ngroup: files"),
            ("hosts:\tresolve myhostname\n", "hosts: myhostname dns\n"),
            ("# to resolve names\nhosts: files dns\n", "# to resolve names\nhosts: files dns\n"),
        ] {
            assert_eq!(with_plain_dns(original), expected);
        }
    }
}
