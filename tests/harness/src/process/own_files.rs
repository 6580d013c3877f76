//! Gives each agent and machine of a test its own `/tmp` and home, so that nothing works only because they share a disk.
//!
//! The test's directory stays shared, for the evidence of tasks, but the work directories of other agents look empty.
//! Without the permission to mount, only `TMPDIR` and `HOME` differ.

use crate::test_directory;
use nix::{
    mount::{MsFlags, mount},
    sched::{CloneFlags, setns, unshare},
    unistd::Pid,
};
use std::{
    collections::BTreeSet,
    env,
    ffi::OsStr,
    fs::{self, File},
    io,
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::{Path, PathBuf},
    process::Command,
    sync::{Mutex, PoisonError},
    thread,
};

const TMP: &str = "/tmp";

/// The agents that the test has started. Their tasks may outlive them.
static AGENTS: Mutex<Vec<Agent>> = Mutex::new(Vec::new());

struct Agent {
    directory: PathBuf,
    namespace: File,
    namespace_id: PathBuf,
}

/// A later process of the same name gets the same files. Benchmarks keep the real ones.
pub(super) fn separate(name: &str, directory: &Path, command: &mut Command) -> io::Result<()> {
    let Some(test) = test_directory() else { return Ok(()) };
    let [tmp, home] = ["tmp", "home"].map(|part| test.join(format!("{name}.{part}")));
    for (variable, directory) in [("TMPDIR", &tmp), ("HOME", &home)] {
        fs::create_dir_all(directory)?;
        if command.get_envs().all(|(set, _)| set != variable) {
            command.env(variable, directory);
        }
    }
    fs::set_permissions(&tmp, PermissionsExt::from_mode(0o1777))?;
    let mut binds = Vec::new();
    for shared in shared_names([test, command.get_program().into()]) {
        fs::create_dir_all(tmp.join(&shared))?;
        binds.push((Path::new(TMP).join(&shared), tmp.join(shared)));
    }
    binds.push((tmp, TMP.into()));
    let directory = directory.to_owned();
    // SAFETY: this only makes system calls. Paths of this length need no allocation.
    unsafe {
        command.pre_exec(move || Ok(bind_privately(&binds, &directory)?));
    }
    Ok(())
}

/// The `--dir` among the arguments of `proffer agent`. None: they belong to another command.
pub(super) fn work_directory<'a>(mut arguments: impl Iterator<Item = &'a OsStr>) -> Option<&'a OsStr> {
    arguments.next().filter(|subcommand| *subcommand == "agent")?;
    arguments.skip_while(|argument| *argument != "--dir").nth(1)
}

/// Hides the work directory of a new agent from the earlier agents, and theirs from it. `pid` is in its namespace.
pub(super) fn hide_from_each_other(pid: Pid, directory: PathBuf) -> io::Result<()> {
    let link = format!("/proc/{pid}/ns/mnt");
    // An agent with invalid flags may have exited already, or have an impossible directory.
    let (Ok(namespace), Ok(namespace_id)) = (File::open(&link), fs::read_link(&link)) else { return Ok(()) };
    if namespace_id == fs::read_link("/proc/thread-self/ns/mnt")? || fs::create_dir_all(&directory).is_err() {
        return Ok(());
    }
    let new = Agent { directory: directory.canonicalize()?, namespace, namespace_id };
    let mut agents = AGENTS.lock().unwrap_or_else(PoisonError::into_inner);
    for other in
        agents.iter().filter(|other| other.directory != new.directory && other.namespace_id != new.namespace_id)
    {
        hide(&other.directory, &new.namespace)?;
        hide(&new.directory, &other.namespace)?;
    }
    agents.push(new);
    Ok(())
}

fn hide(directory: &Path, namespace: &File) -> nix::Result<()> {
    let cover = || {
        unshare(CloneFlags::CLONE_FS)?;
        setns(namespace, CloneFlags::CLONE_NEWNS)?;
        match mount(Some("tmpfs"), directory, Some("tmpfs"), MsFlags::MS_RDONLY, None::<&str>) {
            Err(nix::Error::ENOENT) => Ok(()),
            mounted => mounted,
        }
    };
    // The thread stays in the namespace.
    thread::scope(|scope| scope.spawn(cover).join().expect("mounting does not panic"))
}

/// The directories in `/tmp` that contain these paths, the checkout or the programs under test.
fn shared_names(paths: [PathBuf; 2]) -> BTreeSet<PathBuf> {
    let variables = ["PROFFER_TEST_BINARY", "PROFFER_PAST_BINARY", "PATH"].into_iter().filter_map(env::var_os);
    let named = variables.flat_map(|list| env::split_paths(&list).collect::<Vec<_>>());
    let all = paths.into_iter().chain(env::current_exe()).chain(env::current_dir()).chain(named);
    let names = all.filter_map(|path| Some(PathBuf::from(path.strip_prefix(TMP).ok()?.iter().next()?)));
    names.filter(|name| Path::new(TMP).join(name).is_dir()).collect()
}

pub(crate) fn bind_privately(binds: &[(PathBuf, PathBuf)], directory: &Path) -> nix::Result<()> {
    const NONE: Option<&str> = None;
    let detach = |()| mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_SLAVE, NONE);
    if unshare(CloneFlags::CLONE_NEWNS).and_then(detach).is_err() {
        return Ok(());
    }
    binds.iter().try_for_each(|(from, to)| mount(Some(from), to, NONE, MsFlags::MS_BIND | MsFlags::MS_REC, NONE))?;
    // The working directory is still on the covered mount.
    nix::unistd::chdir(directory)
}
