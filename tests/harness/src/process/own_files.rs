//! Gives each agent and machine of a test its own `/tmp` and home, so that nothing works only because they share a disk.
//!
//! The test's directory stays shared, for the evidence of tasks. Without the permission to mount, only `TMPDIR` and
//! `HOME` differ.

use crate::test_directory;
use nix::{
    mount::{MsFlags, mount},
    sched::{CloneFlags, unshare},
};
use std::{
    collections::BTreeSet,
    env, fs, io,
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::{Path, PathBuf},
    process::Command,
};

const TMP: &str = "/tmp";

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

/// The directories in `/tmp` that contain these paths, the checkout or the programs under test.
fn shared_names(paths: [PathBuf; 2]) -> BTreeSet<PathBuf> {
    let variables = ["PROFFER_TEST_BINARY", "PROFFER_PAST_BINARY", "PATH"].into_iter().filter_map(env::var_os);
    let named = variables.flat_map(|list| env::split_paths(&list).collect::<Vec<_>>());
    let all = paths.into_iter().chain(env::current_exe()).chain(env::current_dir()).chain(named);
    let names = all.filter_map(|path| Some(PathBuf::from(path.strip_prefix(TMP).ok()?.iter().next()?)));
    names.filter(|name| Path::new(TMP).join(name).is_dir()).collect()
}

fn bind_privately(binds: &[(PathBuf, PathBuf)], directory: &Path) -> nix::Result<()> {
    const NONE: Option<&str> = None;
    let detach = |()| mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_SLAVE, NONE);
    if unshare(CloneFlags::CLONE_NEWNS).and_then(detach).is_err() {
        return Ok(());
    }
    binds.iter().try_for_each(|(from, to)| mount(Some(from), to, NONE, MsFlags::MS_BIND | MsFlags::MS_REC, NONE))?;
    // The working directory is still on the covered mount.
    nix::unistd::chdir(directory)
}
