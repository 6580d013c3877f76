//! Named seccomp profiles. The engine takes only the text of a profile, so the executor reads the file.

use crate::docker::Engine;
use proto_types::container::EngineOption;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
#[error("cannot use the seccomp profile {name}")]
pub(crate) struct Error {
    name: String,
    source: ReadError,
}

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error("the agent has no profiles; start it with --seccomp-config-dir")]
    NoDirectory,
    #[error("cannot read {}: {cause}; put the profile there", .path.display())]
    Unreadable { path: PathBuf, cause: std::io::Error },
    #[error("{} is not a JSON object", .path.display())]
    Malformed { path: PathBuf, source: serde_json::Error },
}

impl Engine {
    /// Replaces the names of seccomp profiles in these options with the profiles.
    pub(crate) async fn load_profiles(&self, options: &mut [EngineOption]) -> Result<(), Error> {
        for option in options {
            let Some(name) = option.seccomp_profile() else { continue };
            let profile = read(self.shared.settings.seccomp_profiles.as_deref(), name).await;
            let profile = profile.map_err(|source| Error { name: name.to_owned(), source })?;
            option.value = format!("seccomp={profile}");
        }
        Ok(())
    }
}

async fn read(directory: Option<&Path>, name: &str) -> Result<serde_json::Value, ReadError> {
    let path = directory.ok_or(ReadError::NoDirectory)?.join(name);
    let unreadable = |cause| ReadError::Unreadable { path: path.clone(), cause };
    let bytes = tokio::fs::read(&path).await.map_err(unreadable)?;
    let malformed = |source| ReadError::Malformed { path, source };
    serde_json::from_slice(&bytes).map(serde_json::Value::Object).map_err(malformed)
}
