//! Mounts volumes and secrets at absolute paths, in a mount namespace of the task's own.
//!
//! This program prepares the namespace and then executes the task's program: `mounted SOURCE TARGET MODE ... -- USER PROGRAM
//! ARGUMENTS...`. With `--ipc IPC MOUNTS` before the mounts, it first enters these namespaces.

use super::{
    Error,
    ipc::{self, NamespacePaths},
};
use crate::{
    host::users::{self, Account},
    layout::Layout,
    sandbox::{secret_files, volumes},
};
use nix::{
    fcntl::{OFlag, open},
    mount::{MsFlags, mount},
    sys::{prctl, stat::Mode},
    unistd::{Gid, Uid, execvpe, fchdir, setfsgid, setfsuid, setgroups},
};
use proffer_proto::storage::v1::{ProcessSpec, ProcessUser};
use proto_types::{executor_messages::TaskLaunch, ipc::PRIVATE_IPC};
use std::{
    ffi::{CString, NulError, OsString},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::ffi::OsStrExt,
    },
    path::{Path, PathBuf},
};

/// The first argument of the program that prepares the mounts.
pub const COMMAND: &str = "mounted";
/// This very program, whichever it is called.
const OWN_PROGRAM: &str = "/proc/self/exe";
/// Precedes the namespaces to enter.
const IPC: &str = "--ipc";
/// Ends the mounts.
const END: &str = "--";
/// Stands before the names of variables until the task's program runs. This program may have more permissions than the
/// task, and the dynamic loader and the C library obey many variables.
pub(crate) const ENV_PREFIX: &str = "PROFFER_HELD_";
/// The variable that forbids the task to gain privileges. Its mounts could deceive programs such as su.
const UNPRIVILEGED: &str = "PROFFER_MOUNTED_UNPRIVILEGED";

/// Gives the process its directories at absolute paths and its private IPC namespace, if it has any.
pub(crate) fn wrap(spec: &mut ProcessSpec, launch: &TaskLaunch, ipc: Option<NamespacePaths>) -> Result<(), Error> {
    let absolute = absolute_mounts(launch);
    let has_mounts = !absolute.is_empty();
    if !has_mounts && ipc.is_none() {
        return Ok(());
    }
    let mut arguments = vec!["proffer".to_owned(), COMMAND.to_owned()];
    if let Some(paths) = ipc {
        arguments.push(IPC.to_owned());
        arguments.extend(paths);
        // Jobs that the task submits inherit its variables, but should not inherit this request.
        spec.environment.remove(PRIVATE_IPC);
    }
    for (source, path, read_only) in absolute {
        if users::own() != 0 {
            return Err(Error::MountNeedsRoot(path.to_owned()));
        }
        if !Path::new(path).exists() {
            return Err(Error::MissingMountPoint(path.to_owned()));
        }
        let mode = if read_only { "ro" } else { "rw" };
        arguments.extend([source.display().to_string(), path.to_owned(), mode.to_owned()]);
    }
    if spec.no_new_privileges || has_mounts && spec.user.is_some() && Layout::around(&launch.sandbox).is_secured() {
        spec.environment.insert(UNPRIVILEGED.to_owned(), "1".to_owned());
    }
    arguments.extend([END.to_owned(), user_text(spec.user.take().as_ref()), std::mem::take(&mut spec.program)]);
    arguments.append(&mut spec.arguments);
    spec.program = OWN_PROGRAM.to_owned();
    spec.arguments = arguments;
    for environment in spec.devices.iter_mut().map(|devices| &mut devices.environment).chain([&mut spec.environment]) {
        *environment = std::mem::take(environment).into_iter().map(|(name, value)| (held(name), value)).collect();
    }
    Ok(())
}

/// The source and target of each mount, and whether it is read-only.
pub(super) fn absolute_mounts(launch: &TaskLaunch) -> Vec<(PathBuf, &str, bool)> {
    let absolute = launch.task.command.directories.iter().filter(|one| one.path.starts_with('/'));
    let absolute = absolute.map(|one| (volumes::source(&launch.sandbox, one), one.path.as_str(), one.read_only));
    let secrets = secret_files::places(launch).filter(|(_, path)| path.starts_with('/'));
    absolute.chain(secrets.map(|(file, path)| (file, path, true))).collect()
}

fn held(name: String) -> String {
    // The program is looked for in PATH, and leftover processes are found by Proffer's variables.
    if name == "PATH" || name.starts_with("PROFFER_") { name } else { format!("{ENV_PREFIX}{name}") }
}

/// This process's variables, all by their own names again.
fn environment() -> Result<Vec<CString>, NulError> {
    let variable = |(name, value): (OsString, OsString)| {
        let name = name.as_bytes();
        let name = name.strip_prefix(ENV_PREFIX.as_bytes()).unwrap_or(name);
        CString::new([name, b"=", value.as_bytes()].concat())
    };
    std::env::vars_os().filter(|(name, _)| name != UNPRIVILEGED).map(variable).collect()
}

/// Mounts what the arguments say and becomes the program behind them.
///
/// # Errors
/// What cannot be done. Otherwise it does not return.
pub fn mounted(arguments: &[String]) -> io::Result<std::convert::Infallible> {
    let wrong = || io::Error::other("usage: mounted SOURCE TARGET rw|ro ... -- USER PROGRAM ARGUMENTS...");
    let end = arguments.iter().step_by(3).position(|argument| argument == END).ok_or_else(wrong)? * 3;
    let mounts = &arguments[..end];
    let program = &arguments[end + 1..];
    let [user, program, arguments @ ..] = program else { return Err(wrong()) };
    let mounts = match mounts {
        [flag, of_ipc, of_mounts, rest @ ..] if flag == IPC => {
            let failed = |error| io::Error::other(format!("cannot enter the private IPC namespace: {error}"));
            ipc::enter(of_ipc, of_mounts).map_err(failed)?;
            rest
        }
        all => all,
    };
    ipc::separate_mounts()?;
    let account = account(user).ok_or_else(wrong)?;
    account.as_ref().map_or(Ok(()), enter_again_as)?;
    mount_all(mounts)?;
    if let Some(account) = account {
        account.assume()?;
    }
    if std::env::var_os(UNPRIVILEGED).is_some() {
        prctl::set_no_new_privs()?;
    }
    let arguments = arguments.iter().map(|argument| CString::new(argument.as_str())).collect::<Result<Vec<_>, _>>()?;
    // Programs written in Rust, such as this one, ignore SIGPIPE.
    proffer_os::signals::reset()?;
    let failed = |error: nix::Error| io::Error::other(format!("cannot execute {program:?}: {}", error.desc()));
    execvpe(&CString::new(program.as_str())?, &arguments, &environment()?).map_err(failed)
}

/// Root has entered the working directory, which must not open one that is closed to the user. This comes before the
/// mounts, which may change where the path leads.
fn enter_again_as(account: &Account) -> io::Result<()> {
    let directory = std::env::current_dir()?;
    setgroups(&account.groups)?;
    let group = setfsgid(account.group);
    let user = setfsuid(account.user);
    let entered = std::env::set_current_dir(&directory);
    setfsuid(user);
    setfsgid(group);
    entered.map_err(|_| io::Error::other(format!("the task's user may not enter {}", directory.display())))
}

/// Mounts `SOURCE TARGET MODE ...`. All sources are opened first: a mount must not change where the next ones lead.
fn mount_all(mounts: &[String]) -> io::Result<()> {
    let name = |path: &str| open(path, OFlag::O_PATH | OFlag::O_CLOEXEC, Mode::empty());
    let failed = |triple: &[String], error: nix::Error| {
        io::Error::other(format!("cannot mount {} at {}: {}", triple[0], triple[1], error.desc()))
    };
    let (mounts, _) = mounts.as_chunks::<3>();
    let sources = mounts.iter().map(|triple| name(&triple[0]).map_err(|error| failed(triple, error)));
    let sources = sources.collect::<io::Result<Vec<OwnedFd>>>()?;
    let working_directory = name(".")?;
    // Even /proc may be covered later.
    fchdir(name("/proc/self/fd")?)?;
    for (triple, source) in mounts.iter().zip(&sources) {
        bind(&source.as_raw_fd().to_string(), &triple[1], triple[2] == "ro").map_err(|error| failed(triple, error))?;
    }
    Ok(fchdir(working_directory)?)
}

pub(super) fn bind(source: &str, target: &str, is_read_only: bool) -> nix::Result<()> {
    mount(Some(source), target, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)?;
    let flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY;
    if is_read_only { mount(None::<&str>, target, None::<&str>, flags, None::<&str>) } else { Ok(()) }
}

/// `UID:GID:GROUP,GROUP`, or `-` for the current user.
fn user_text(user: Option<&ProcessUser>) -> String {
    let Some(ProcessUser { uid, gid, groups }) = user else { return "-".to_owned() };
    let groups: Vec<String> = groups.iter().map(ToString::to_string).collect();
    format!("{uid}:{gid}:{}", groups.join(","))
}

fn account(text: &str) -> Option<Option<Account>> {
    if text == "-" {
        return Some(None);
    }
    let mut parts = text.splitn(3, ':');
    let uid = parts.next()?.parse().ok()?;
    let gid = parts.next()?.parse().ok()?;
    let groups = parts.next()?.split(',').filter(|group| !group.is_empty());
    let groups = groups.map(|group| group.parse().ok().map(Gid::from_raw)).collect::<Option<Vec<_>>>()?;
    Some(Some(Account {
        user: Uid::from_raw(uid),
        group: Gid::from_raw(gid),
        groups,
        variables: Default::default(),
        home: None,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loader_gets_the_variables_of_the_task_only_for_the_task() {
        let names = ["LD_PRELOAD", "PATH", "GLIBC_TUNABLES"].map(|name| held(name.to_owned()));
        assert_eq!(names, ["PROFFER_HELD_LD_PRELOAD", "PATH", "PROFFER_HELD_GLIBC_TUNABLES"]);
    }

    #[test]
    fn users_come_back_from_their_text() {
        let user = ProcessUser { uid: 7, gid: 8, groups: vec![8, 9] };
        let account = account(&user_text(Some(&user))).unwrap().unwrap();
        assert_eq!((account.user.as_raw(), account.group.as_raw(), account.groups.len()), (7, 8, 2));
        assert_eq!(super::account(&user_text(None)), Some(None));
        assert_eq!(super::account("x"), None);
    }
}
