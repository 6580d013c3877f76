//! Where a job without Slurm's conventions has its output files.

use super::Spec;

/// Where agents mount the sandbox in a container.
const SANDBOX_IN_CONTAINER: &str = "/mnt/proffer/sandbox/";

impl Spec {
    /// The path of an output file. A relative result is below the sandbox. All of a container's output files are
    /// there, because its other files end with it.
    pub fn output_path(&self, name: &str) -> String {
        let path = match self.directory.as_ref().filter(|_| !name.starts_with('/')) {
            Some(directory) => format!("{}/{name}", directory.trim_end_matches('/')),
            None => name.to_owned(),
        };
        let is_device = path.starts_with("/proc/") || (path.starts_with("/dev/") && !path.starts_with("/dev/shm/"));
        if self.docker.is_none() || is_device {
            return path;
        }
        let parts = path.strip_prefix(SANDBOX_IN_CONTAINER).unwrap_or(&path).split('/');
        parts.filter(|part| !["", ".", ".."].contains(part)).collect::<Vec<_>>().join("/")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_container_are_in_its_sandbox() {
        let spec: Spec = serde_json::from_str(r#"{"docker": "any", "directory": "/app"}"#).unwrap();
        let names = ["out", "/logs/out", "/../out", "/mnt/proffer/sandbox/out", "/dev/null"];
        assert_eq!(names.map(|name| spec.output_path(name)), ["app/out", "logs/out", "out", "out", "/dev/null"]);
        assert_eq!(Spec { docker: None, ..spec }.output_path("out"), "/app/out");
    }
}
