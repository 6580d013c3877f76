//! What is asked of ZooKeeper, and what it answers.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    Create {
        /// Where; for a sequential one the beginning of its name.
        path: String,
        data: Vec<u8>,
        mode: Mode,
    },
    Get {
        path: String,
        /// Whether to hear of its next change.
        watch: bool,
    },
    /// Look whether a node is there, and hear of its next change.
    Watch {
        path: String,
    },
    List {
        path: String,
    },
    Delete {
        path: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Persistent,
    Ephemeral,
    /// As long as the session, with a number that counts up at the end of its name.
    EphemeralSequential,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The node is made, under this path.
    Created(String),
    Taken,
    Data(Vec<u8>),
    Found,
    /// The names below the node, in any order.
    Names(Vec<String>),
    Deleted,
    Missing,
    /// Nobody knows: the connection broke, or no answer came in time.
    Lost,
    /// The servers did not do it, or do not say whether they did, for a reason that may pass; why, for people. The session
    /// lives.
    Delayed(String),
    /// It is not allowed or makes no sense; why, for people.
    Refused(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paths {
    root: String,
}

/// Digits of an entry's name: enough for every number, and sorted by name they are sorted by number.
const DIGITS: usize = 20;

impl Paths {
    /// Below this path, which begins with a slash and does not end with one.
    #[must_use]
    pub fn new(root: impl Into<String>) -> Self {
        Self { root: root.into() }
    }

    #[must_use]
    pub fn root(&self) -> &str {
        &self.root
    }

    #[must_use]
    pub fn election(&self) -> String {
        format!("{}/election", self.root)
    }

    #[must_use]
    pub fn candidate(&self, name: &str) -> String {
        format!("{}/election/{name}", self.root)
    }

    #[must_use]
    pub fn log(&self) -> String {
        format!("{}/log", self.root)
    }

    #[must_use]
    pub fn entry(&self, index: u64) -> String {
        format!("{}/log/{index:0DIGITS$}", self.root)
    }

    #[must_use]
    pub fn leader(&self) -> String {
        format!("{}/leader", self.root)
    }

    /// The nodes that have to be there before anybody can stand in line, parents first.
    #[must_use]
    pub fn base_nodes(&self) -> Vec<String> {
        let mut base_nodes: Vec<String> =
            self.root.match_indices('/').skip(1).map(|(at, _)| self.root[..at].to_owned()).collect();
        base_nodes.extend([self.root.clone(), self.election(), self.log()]);
        base_nodes
    }
}

/// The number of an entry by its name.
pub(crate) fn index_of(name: &str) -> Option<u64> {
    (name.len() == DIGITS).then(|| name.parse().ok()).flatten()
}
