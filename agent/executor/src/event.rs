//! The events that the agent's connection and the runtimes send to the driver.

use executor_core::Input;
use proffer_proto::v1::ExecutorCall;
use proto_types::executor_messages::ToExecutor;
use tokio::sync::mpsc;

#[derive(Debug)]
pub(crate) enum Event {
    Connected(mpsc::Sender<ExecutorCall>),
    Disconnected,
    /// The agent's directory was removed: nobody will ask for the tasks any more.
    Abandoned,
    /// Another start of this executor has its tasks: this one ends and leaves them alone.
    Superseded,
    Agent(ToExecutor),
    /// News of a task from its runtime.
    Input(Input),
}
