//! `fetch`: the files that the fetcher downloads before a task starts.

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Artifact {
    pub uri: String,
    pub extract: bool,
    pub executable: bool,
    /// Whether the agent keeps a copy for the next instance.
    pub cache: bool,
    /// Its name in the sandbox; none: the last part of the address.
    pub dest_path: Option<String>,
}
