//! The paths of a script's output files.

use crate::Job;
use batch_api::slurm::Placeholders;

impl Job {
    /// The path of a file of an element's script, below the working directory unless the pattern is absolute.
    #[must_use]
    pub fn file(&self, pattern: &str, index: u32, element: Option<&crate::Element>) -> String {
        let placeholders = Placeholders {
            job: self.number(index),
            array: self.spec.array.as_ref().map(|_| (self.id.0, index)),
            name: self.spec.title(),
            user: &self.user,
            host: element
                .and_then(|element| element.ranks.first())
                .map_or("%N", |rank| rank.launch_host.as_ref().unwrap_or(&rank.host)),
            restarts: element.map_or(0, crate::Element::restarts),
            ..Placeholders::default()
        };
        let name = placeholders.expand(pattern);
        match self.spec.directory.as_ref().filter(|_| !name.starts_with('/')) {
            Some(directory) => format!("{}/{name}", directory.trim_end_matches('/')),
            None => name,
        }
    }
}
