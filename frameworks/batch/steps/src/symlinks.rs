//! Creates the symbolic links under which this program acts as Slurm's commands.

use std::{
    fs, io,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
};

pub const COMMANDS: [&str; 16] = [
    "sacct", "sacctmgr", "salloc", "sbatch", "sbcast", "scancel", "scontrol", "sdiag", "seff", "sinfo", "sprio",
    "squeue", "sreport", "srun", "sshare", "sstat",
];

/// The command that `mpirun` uses in place of `ssh`.
pub const REMOTE_SHELL: &str = "proffer-remote-shell";

/// The name of the directory with a job's links and host files. It also marks paths that are only valid in one job on one
/// agent.
pub(crate) const JOB_DIRECTORY: &str = "proffer-job-tools";

/// Creates links to `program` for Slurm's commands. Links to a program of the same name are replaced.
///
/// # Errors
/// The directory cannot be written, or it contains another file of such a name. Nothing is changed in the second case.
pub fn create(directory: &Path, program: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let paths = COMMANDS.map(|name| directory.join(name));
    let present: Vec<&PathBuf> = paths.iter().filter(|path| path.symlink_metadata().is_ok()).collect();
    let is_own = |path: &Path| path.read_link().is_ok_and(|target| target.file_name() == program.file_name());
    if let Some(other) = present.iter().find(|path| !is_own(path)) {
        return Err(io::Error::other(format!(
            "{} exists and is not a link to this program; remove it or choose another directory",
            other.display()
        )));
    }
    present.into_iter().try_for_each(fs::remove_file)?;
    paths.iter().try_for_each(|path| symlink(program, path))
}

/// Creates a job's directory of links below `parent`, and returns it.
pub fn create_for_job(parent: &Path, program: &Path) -> io::Result<PathBuf> {
    let directory = job_directory(parent);
    create(&directory, program)?;
    symlink(program, directory.join(REMOTE_SHELL))?;
    Ok(directory)
}

pub(crate) fn job_directory(parent: &Path) -> PathBuf {
    parent.join(JOB_DIRECTORY)
}

/// Creates or updates the links that all jobs of an agent share. Jobs may use them meanwhile.
pub(crate) fn share(work_directory: &Path, program: &Path) -> io::Result<()> {
    if shared(work_directory, program).is_some() {
        return Ok(());
    }
    let directory = job_directory(work_directory);
    fs::create_dir_all(&directory)?;
    let draft = directory.join(format!(".{}", std::process::id()));
    let _ = fs::remove_file(&draft);
    // The last link shows that all are there.
    COMMANDS.into_iter().chain([REMOTE_SHELL]).try_for_each(|name| {
        symlink(program, &draft)?;
        fs::rename(&draft, directory.join(name))
    })
}

/// The directory of [`share`], if it has links to this program.
pub(crate) fn shared(work_directory: &Path, program: &Path) -> Option<PathBuf> {
    let directory = job_directory(work_directory);
    (directory.join(REMOTE_SHELL).read_link().ok()? == program).then_some(directory)
}

/// Finds a program as `srun` does: in `path`, which lists directories, and then in the working directory.
pub(crate) fn find_program(name: &str, path: &str, directory: &Path) -> Option<PathBuf> {
    let places = path.split(':').filter(|_| !name.contains('/')).chain(["."]);
    places.map(|place| directory.join(place).join(name)).find(|file| is_program(file))
}

/// Finds a program as a shell does.
pub(crate) fn find_in_path(name: &str, path: &str) -> Option<PathBuf> {
    if name.contains('/') {
        return Some(name.into());
    }
    path.split(':').map(|place| Path::new(place).join(name)).find(|file| is_program(file))
}

fn is_program(file: &Path) -> bool {
    file.metadata().is_ok_and(|one| one.is_file() && one.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_links_follow_the_program() {
        let work = tempfile::tempdir().unwrap();
        for program in ["/old/proffer", "/new/proffer"].map(Path::new) {
            assert_eq!(shared(work.path(), program), None);
            share(work.path(), program).unwrap();
            let directory = shared(work.path(), program).unwrap();
            assert_eq!(directory.join("srun").read_link().unwrap(), program);
            assert_eq!(directory.read_dir().unwrap().count(), COMMANDS.len() + 1);
        }
    }

    #[test]
    fn own_links_are_replaced_and_other_programs_are_kept() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        create(directory.path(), Path::new("/old/proffer")).unwrap();
        create(directory.path(), Path::new("/new/proffer")).unwrap();
        fs::remove_file(path("srun")).unwrap();
        fs::write(path("srun"), "real").unwrap();
        let refusal = create(directory.path(), Path::new("/third/proffer")).unwrap_err();
        assert!(refusal.to_string().contains("srun exists and is not a link"), "{refusal}");
        assert_eq!(path("sbatch").read_link().unwrap(), Path::new("/new/proffer"));
    }
}
