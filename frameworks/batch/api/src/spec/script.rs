//! A short script travels in the environment of its tasks. A long one is stored apart from its job, and tasks download it.

use super::{InvalidSpec, Spec};

pub const SCRIPT_BYTES_MAX: usize = 4 << 20;

/// The longest script in a variable. Linux limits a variable to 128 KiB.
const INLINE_BYTES_MAX: usize = 120 << 10;

/// Takes the place of a long script in tasks and in the job's record. Only earlier releases run it.
pub const PLACEHOLDER: &str =
    "#!/bin/sh\necho 'scripts above 120 KiB need a newer agent and batch framework' >&2\nexit 1\n";

impl Spec {
    /// The script, if it is too long for a variable.
    pub fn long_script(&self) -> Option<&str> {
        self.script.as_deref().filter(|script| script.len() > INLINE_BYTES_MAX)
    }

    /// The text that tasks get in a variable.
    pub fn inline_script(&self) -> Option<&str> {
        if self.long_script().is_some() { Some(PLACEHOLDER) } else { self.script.as_deref() }
    }

    pub(super) fn check_script(&self) -> Result<(), InvalidSpec> {
        let Some(script) = &self.script else { return Ok(()) };
        let message = if !script.starts_with("#!") {
            "must begin with #! and its interpreter, such as #!/bin/sh"
        } else if script.len() > SCRIPT_BYTES_MAX {
            "is longer than 4 MiB; put it where the agents can read it, and call it from a short script"
        } else if self.docker.is_some() && self.long_script().is_some() {
            "is longer than 120 KiB, the limit in a container; put it into the image, and call it from a short script"
        } else {
            return Ok(());
        };
        Err(InvalidSpec { field: "script", message: message.to_owned() })
    }
}
