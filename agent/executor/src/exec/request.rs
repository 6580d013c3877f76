//! The agent's request to a supervisor or cleaner. Both are the same version of this program.

use proffer_proto::{storage::v1::ProcessUser, v1::ExecStart};
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Request {
    /// What the worker does. None: the engine runs the worker, and this is for a cleaner.
    #[prost(message, optional, tag = "1")]
    pub(super) start: Option<ExecStart>,
    /// The task's first process. For a cleaner the worker, or 0 if that is not known.
    #[prost(int32, tag = "2")]
    pub(super) pid: i32,
    /// When that process started, in hundredths of a second since the machine did.
    #[prost(uint64, tag = "3")]
    pub(super) start_ticks: u64,
    /// Whether the process is in a container, whose root directory, user and capabilities the worker gets.
    #[prost(bool, tag = "4")]
    pub(super) is_container: bool,
    /// The user of a process task. None: the agent's.
    #[prost(message, optional, tag = "5")]
    pub(super) user: Option<ProcessUser>,
    #[prost(string, tag = "6")]
    pub(super) directory: String,
    /// Variables for the case that the process has overwritten its own, as servers do to show their state in `ps`.
    #[prost(btree_map = "string, string", tag = "7")]
    pub(super) environment: BTreeMap<String, String>,
    /// For a cleaner: the value of [`MARK`] in the processes of the session.
    #[prost(string, tag = "8")]
    pub(super) mark: String,
}

/// The variable by which the processes of an exec session are found in a container.
pub(super) const MARK: &str = "PROFFER_EXEC_ID";

/// The descriptor of the socket to the agent. Requests arrive there, and the reason of a failure goes back.
pub(super) const CONTROL: i32 = 3;
