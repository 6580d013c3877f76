//! Gives processes the agent's resolver. They get their own `/etc/resolv.conf` in a mount namespace, so the machine's file
//! stays as it is.

use super::{
    private_tmp::{NAME_CACHE, bind, enter, mount_memory, on_own_thread, path_of, refer},
    safe_path::Found,
};
use crate::process::ipc::separate_mounts;
use nix::{
    fcntl::{OFlag, open},
    mount::{MsFlags, mount},
    sched::{CloneFlags, unshare},
    sys::stat::Mode,
};
use std::{
    fs::{self, File, Permissions},
    io,
    net::Ipv4Addr,
    os::unix::fs::{FileExt, MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
};

const RESOLV_CONF: &str = "/etc/resolv.conf";
const NSSWITCH_CONF: &str = "/etc/nsswitch.conf";

/// The files that take the place of the machine's.
#[derive(Debug, Clone)]
pub struct ResolverFiles(PathBuf);

/// Tells files apart.
pub type FileId = Option<(u64, u64)>;

impl ResolverFiles {
    #[must_use]
    pub fn new(directory: PathBuf) -> Self {
        Self(directory)
    }

    fn own(&self, original: &str) -> PathBuf {
        self.0.join(Path::new(original).file_name().unwrap_or_default())
    }

    /// In the namespaces, this path shows the own `resolv.conf` too. That identifies them.
    fn marker(&self) -> PathBuf {
        self.0.join("mounted")
    }

    /// Brings the files up to date with the machine's. Without a resolver, they name the machine's name servers.
    pub fn write(&self, resolver: Option<Ipv4Addr>) -> io::Result<()> {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        write_in_place(&self.own(RESOLV_CONF), &with_resolver(&read(RESOLV_CONF), resolver))?;
        write_in_place(&self.own(NSSWITCH_CONF), &with_plain_dns(&read(NSSWITCH_CONF)))?;
        write_in_place(&self.marker(), "")
    }

    /// Runs work in a new namespace with the files.
    pub fn within<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        on_own_thread(|| {
            separate_mounts()?;
            // A repair then also reaches the namespaces that are made from this one.
            mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_SHARED, None::<&str>)?;
            bind(&refer(&self.own(RESOLV_CONF))?, &self.marker())?;
            if Path::new(NAME_CACHE).is_dir() {
                mount_memory(NAME_CACHE, "mode=755")?;
            }
            self.cover()?;
            work()
        })
    }

    pub fn namespace(&self) -> io::Result<File> {
        self.within(|| File::open("/proc/thread-self/ns/mnt"))
    }

    /// Changes when a program replaces the machine's files, as NetworkManager does. The kernel then removes the mounts.
    #[must_use]
    pub fn originals() -> [FileId; 2] {
        [RESOLV_CONF, NSSWITCH_CONF].map(|path| id_of(Path::new(path)))
    }

    /// Mounts the files again in all namespaces that have lost them. It goes on after an error, and returns the first one.
    pub fn repair(&self) -> io::Result<()> {
        let (own, users) = (id_of(&self.own(RESOLV_CONF)), fs::read_link("/proc/self/ns/user")?);
        let mut repaired = Ok(());
        for process in fs::read_dir("/proc")?.flatten().map(|entry| entry.path()) {
            // In another user namespace, a task could have prepared the mounts.
            if fs::read_link(process.join("ns/user")).is_ok_and(|other| other == users)
                && let Ok(namespace) = File::open(process.join("ns/mnt"))
                && own.is_some()
                && self.marker_of(&process) == own
            {
                let covered = on_own_thread(|| {
                    unshare(CloneFlags::CLONE_FS)?;
                    enter(&namespace).and_then(|()| self.cover())
                });
                repaired = repaired.and(covered);
            }
        }
        repaired
    }

    /// The marker as a process sees it. A container's links must not lead out of its root.
    fn marker_of(&self, process: &Path) -> FileId {
        let (root, marker) = (File::open(process.join("root")).ok()?, self.marker().canonicalize().ok()?);
        let found = Found::at(&root, marker.strip_prefix("/").ok()?.to_str()?).and_then(|found| found.metadata());
        found.ok().map(|file| (file.dev(), file.ino()))
    }

    /// A link is covered itself, because systemd-resolved keeps replacing its target.
    fn cover(&self) -> io::Result<()> {
        for original in [RESOLV_CONF, NSSWITCH_CONF] {
            let (own, present) = (self.own(original), id_of(Path::new(original)));
            let is_needed =
                original == RESOLV_CONF || fs::read(original).is_ok_and(|text| Some(text) != fs::read(&own).ok());
            if is_needed && present != id_of(&own) {
                let target = open(original, OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC, Mode::empty());
                let target = target.map_err(|error| io::Error::other(format!("{original}: {}", error.desc())))?;
                bind(&refer(&own)?, &path_of(&target))?;
            }
        }
        Ok(())
    }
}

fn id_of(path: &Path) -> FileId {
    fs::symlink_metadata(path).ok().map(|file| (file.dev(), file.ino()))
}

/// The mounts would not show a new file.
fn write_in_place(path: &Path, text: &str) -> io::Result<()> {
    if fs::read(path).is_ok_and(|present| present == text.as_bytes()) {
        return Ok(());
    }
    let file = File::options().write(true).create(true).truncate(false).open(path)?;
    file.set_permissions(Permissions::from_mode(0o644))?;
    file.write_all_at(text.as_bytes(), 0)?;
    file.set_len(text.len() as u64)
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

        let originals = ResolverFiles::originals();
        replace("/etc/stub", "127.0.0.54");
        assert_eq!(fs::read_to_string(&seen)?, OWN, "a new target of the link needs no repair");
        assert_eq!(fs::read_to_string(RESOLV_CONF)?, "nameserver 127.0.0.54\n");

        replace(RESOLV_CONF, "127.0.0.55");
        assert_ne!(fs::read_to_string(&seen)?, OWN, "the kernel has removed the mount");
        assert_ne!(ResolverFiles::originals(), originals, "the agent notices it");
        files.repair()?;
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
