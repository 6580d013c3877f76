//! The file in a server's directory that names its log. With it, the server refuses a log that is empty or somebody
//! else's, also after a restart.

use crate::{Candidate, Error};
use proto_types::ClusterId;
use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

#[derive(Debug, Clone)]
pub struct IdFile(PathBuf);

impl IdFile {
    #[must_use]
    pub fn of_master(directory: &Path) -> Self {
        Self(directory.join("cluster-id"))
    }

    #[must_use]
    pub fn of_framework(directory: &Path) -> Self {
        Self(directory.join("store-id"))
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The id. None if there is no such file.
    pub fn read(&self) -> Result<Option<ClusterId>, Error> {
        let failed = |source| Error::IdFile { path: self.0.clone(), source };
        match fs::read_to_string(&self.0) {
            Ok(text) => {
                ClusterId::new(text.trim()).map(Some).map_err(|_| failed(io::Error::other("it contains no id")))
            }
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
            Err(error) => Err(failed(error)),
        }
    }

    /// Writes the id, unless the file has one already. A failure is only logged, because the server works without it.
    pub fn remember(&self, id: &ClusterId) {
        if matches!(self.read(), Ok(None))
            && let Err(error) = self.write(id)
        {
            let path = self.0.display();
            tracing::warn!(%error, "cannot write {path}, so this server would not notice a wiped log after a restart");
        }
    }

    /// Makes a candidate insist on the log that the file names.
    pub(crate) fn apply_to(&self, candidate: &mut Candidate) -> Result<(), Error> {
        if candidate.cluster.is_none() {
            candidate.cluster = self.read()?;
        }
        Ok(())
    }

    fn write(&self, id: &ClusterId) -> io::Result<()> {
        let directory = self.0.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        fs::create_dir_all(directory)?;
        let draft = self.0.with_extension(format!("new-{}", std::process::id()));
        let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
        let written = writeln!(file, "{id}").and_then(|()| file.sync_all()).and_then(|()| fs::rename(&draft, &self.0));
        written.inspect_err(|_| drop(fs::remove_file(&draft)))?;
        File::open(directory)?.sync_all()
    }
}
