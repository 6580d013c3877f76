//! The message for files that both the user and a container have changed.

use super::{databases, files::path_of};
use std::path::Path;

const NAMED_MAX: usize = 5;

pub(super) struct Conflict<'a> {
    pub(super) root: &'a Path,
    pub(super) volume: &'a str,
    pub(super) is_file: bool,
    pub(super) names: &'a [String],
    /// None: the container is being created, and does not outlast the conflict.
    pub(super) container: Option<&'a str>,
    /// The image of the container.
    pub(super) image: &'a str,
}

impl Conflict<'_> {
    /// The commands also work after `compose down`, when there is no container for `docker cp`.
    pub(super) fn message(&self) -> String {
        let named = &self.names[..self.names.len().min(NAMED_MAX)];
        let own = quoted(named.iter().map(|name| path_of(self.root, name).display().to_string()));
        let volume = self.volume;
        let discard = if self.is_file {
            let removal = self.container.map(|container| format!("docker rm -f {container} && ")).unwrap_or_default();
            format!("{removal}docker volume rm {volume}")
        } else {
            let logs = databases::possible_logs(self.root, named.iter());
            let copied = named.iter().chain(logs.iter().map(|(log, _)| log));
            let copied = quoted(copied.map(|name| format!("/copy/{name}")));
            let image = quoted([self.image.to_owned()].into_iter());
            format!("docker run --rm -u 0 --entrypoint rm -v {volume}:/copy {image} -rf {copied}")
        };
        format!(
            "nothing was sent, because a container has changed its copy of {}. To keep the container's data, move yours \
             away: `mv -i {own} ~`. To discard it for yours: `{discard}`",
            some_paths(self.root, self.names)
        )
    }
}

pub(super) fn some_paths(root: &Path, names: &[String]) -> String {
    let first = names.iter().take(NAMED_MAX).map(|name| path_of(root, name).display().to_string());
    let more = (names.len() > NAMED_MAX).then(|| format!("{} more", names.len() - NAMED_MAX));
    first.chain(more).collect::<Vec<_>>().join(", ")
}

/// The words for a shell.
pub(super) fn quoted(words: impl Iterator<Item = String>) -> String {
    let words: Vec<String> = words.collect();
    shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default()
}
