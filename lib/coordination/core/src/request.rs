//! The requests to ZooKeeper, and its answers.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    Create {
        /// The node's path. For a sequential node, ZooKeeper appends a number.
        path: String,
        data: Vec<u8>,
        mode: Mode,
    },
    Get {
        path: String,
        /// Whether to watch the node for its next change.
        watch: bool,
    },
    /// Checks whether a node exists, and watches it for its next change.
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
    /// The node lasts as long as the session, and its name ends with a sequence number.
    EphemeralSequential,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The node was created with this path.
    Created(String),
    Taken,
    Data(Vec<u8>),
    Found,
    /// The names below the node, in any order.
    Names(Vec<String>),
    Deleted,
    Missing,
    /// The result is unknown, because the connection broke or no answer came in time.
    Lost,
    /// The servers have not carried out the request, or do not say whether they have. The session is still alive, and
    /// the cause may be temporary. The text explains it to people.
    Delayed(String),
    /// The request is forbidden or invalid. The text explains why to people.
    Refused(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paths {
    root: String,
}

/// The digits in an entry's name. Every `u64` fits, so names sort like their numbers.
const DIGITS: usize = 20;

impl Paths {
    /// The paths below `root`, which must begin with a slash and must not end with one.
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

    /// The nodes that must exist before a candidate can join the election. Parents come first.
    #[must_use]
    pub fn base_nodes(&self) -> Vec<String> {
        let mut base_nodes: Vec<String> =
            self.root.match_indices('/').skip(1).map(|(at, _)| self.root[..at].to_owned()).collect();
        base_nodes.extend([self.root.clone(), self.election(), self.log()]);
        base_nodes
    }
}

/// The index of the entry with this name.
pub(crate) fn index_of(name: &str) -> Option<u64> {
    (name.len() == DIGITS).then(|| name.parse().ok()).flatten()
}
