//! The files that list a job's agents for `mpirun`.
//!
//! Creating files is a large part of a short job's cost, so the jobs with one task share those of their agent.

use crate::Host;
use std::{
    fs::{self, File},
    io::{self, Write},
    path::Path,
};

#[derive(Debug, Clone, Copy)]
pub(super) enum HostFile {
    Hydra,
    OpenMpi,
    /// All slots under the name `localhost`.
    Local,
}

impl HostFile {
    /// It includes the first host, so that a shared file stays the same when its agent is renamed.
    fn name(self, hosts: &[Host]) -> String {
        let kind = match self {
            Self::Hydra => "hydra",
            Self::OpenMpi => "open-mpi",
            Self::Local => "local",
        };
        format!("hosts.{kind}.{}", hosts.first().map(|host| host.name.replace('/', "_")).unwrap_or_default())
    }

    fn text(self, hosts: &[Host]) -> String {
        match self {
            Self::Hydra => hosts.iter().map(|host| format!("{}:{}\n", host.name, host.slots)).collect(),
            Self::OpenMpi => hosts.iter().map(|host| format!("{} slots={}\n", host.name, host.slots)).collect(),
            Self::Local => format!("localhost slots={}\n", hosts.iter().map(|host| host.slots).sum::<u32>()),
        }
    }

    /// The path of this file: in `shared` if that one lists these hosts, or else in the job's `own` directory.
    pub(super) fn provide(self, own: &Path, shared: &Path, hosts: &[Host]) -> io::Result<String> {
        let mut path = shared.join(self.name(hosts));
        let text = self.text(hosts);
        if !has_text(&path, &text) {
            path = own.join(self.name(hosts));
            fs::create_dir_all(own)?;
            write_once(&path, &text)?;
        }
        Ok(path.display().to_string())
    }
}

/// Creates the files for jobs with one task on this host. Jobs may look for them meanwhile.
pub(crate) fn share(directory: &Path, host: &str) -> io::Result<()> {
    let hosts = [Host { name: host.to_owned(), port: 0, slots: 1 }];
    if has_text(&directory.join(HostFile::Hydra.name(&hosts)), &HostFile::Hydra.text(&hosts)) {
        return Ok(());
    }
    let draft = directory.join(format!(".hosts-{}", std::process::id()));
    // The last file shows that all are there.
    [HostFile::Local, HostFile::OpenMpi, HostFile::Hydra].into_iter().try_for_each(|file| {
        fs::write(&draft, file.text(&hosts))?;
        fs::rename(&draft, directory.join(file.name(&hosts)))
    })
}

/// Leaves a file alone if it has this text already, because a running script may be reading it.
pub(super) fn write_once(path: &Path, text: &str) -> io::Result<()> {
    match File::create_new(path) {
        Ok(mut file) => file.write_all(text.as_bytes()),
        Err(_) if has_text(path, text) => Ok(()),
        Err(_) => fs::write(path, text),
    }
}

fn has_text(path: &Path, text: &str) -> bool {
    fs::read(path).is_ok_and(|present| present == text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_job_that_the_shared_file_does_not_describe_writes_its_own() {
        let shared = tempfile::tempdir().unwrap();
        let own = shared.path().join("job");
        ["n1", "renamed"].into_iter().for_each(|host| share(shared.path(), host).unwrap());
        let text = |name: &str, slots| {
            let hosts = [Host { name: name.to_owned(), port: 1, slots }];
            fs::read_to_string(HostFile::OpenMpi.provide(&own, shared.path(), &hosts).unwrap()).unwrap()
        };
        assert_eq!((text("n1", 1), own.exists()), ("n1 slots=1\n".to_owned(), false));
        assert_eq!([text("n1", 2), text("n2", 1), text("n1", 1)], ["n1 slots=2\n", "n2 slots=1\n", "n1 slots=1\n"]);
    }
}
