//! Named seccomp profiles. The engine takes only the text of a profile, so the executor reads the file.

use crate::docker::Engine;
use proto_types::container::EngineOption;
use std::path::Path;

impl Engine {
    /// Replaces the names of seccomp profiles in these options with the profiles.
    ///
    /// # Errors
    /// The agent has no such profile, or the file is not a JSON object.
    pub(crate) async fn load_profiles(&self, options: &mut [EngineOption]) -> Result<(), String> {
        for option in options {
            let Some(name) = option.seccomp_profile() else { continue };
            let profile = read(self.shared.settings.seccomp_profiles.as_deref(), name).await;
            let profile = profile.map_err(|why| format!("cannot use the seccomp profile {name}: {why}"))?;
            option.value = format!("seccomp={profile}");
        }
        Ok(())
    }
}

async fn read(directory: Option<&Path>, name: &str) -> Result<serde_json::Value, String> {
    let path = directory.ok_or("the agent has no profiles; start it with --seccomp-config-dir")?.join(name);
    let unreadable = |error| format!("cannot read {}: {error}; put the profile there", path.display());
    let bytes = tokio::fs::read(&path).await.map_err(unreadable)?;
    let malformed = |error| format!("{} is not a JSON object: {error}", path.display());
    serde_json::from_slice(&bytes).map(serde_json::Value::Object).map_err(malformed)
}
