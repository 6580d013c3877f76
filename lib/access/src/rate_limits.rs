//! The rate limits of one principal: how much it may ask of a server.

use serde::{Deserialize, Serialize};

/// The limits of a principal. Each server counts for itself. 0 means no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Limits {
    /// Calls per second.
    pub calls: u64,
    pub frameworks: u64,
    /// Streams that are open at once, such as events and followed logs.
    pub streams: u64,
    /// Bytes of requests per second.
    pub bytes: u64,
}

impl Limits {
    pub const NONE: Self = Self { calls: 0, frameworks: 0, streams: 0, bytes: 0 };

    /// The default for users and tasks: far more than people need, and too little to keep a master from serving others.
    pub const USUAL: Self = Self { calls: 2000, frameworks: 100, streams: 256, bytes: 64 << 20 };

    /// For agents, whose few streams carry the updates and files of all their tasks.
    pub const OF_AGENT: Self = Self { calls: 2000, frameworks: 0, streams: 512, bytes: 0 };
}
