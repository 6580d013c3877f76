//! What MPI programs need to start with the right ranks.

pub(crate) mod host_files;
pub(crate) mod hydra;
pub(crate) mod hydra_relay;
pub(crate) mod intel;
pub(crate) mod interfaces;
mod launchers;
pub(crate) mod open_mpi;
pub(crate) mod pmi;
mod pmi_message;
mod python_modules;
pub(crate) mod search;
pub(crate) mod server_signals;

pub use launchers::{Launchers, is_this_machine};
pub use open_mpi::run_placeholder;
pub use search::separate_ranks_warning;
