//! A control machine: a master, the built-in frameworks and a ZooKeeper server under one supervisor.
//!
//! The list of control machines is a node in ZooKeeper. A new machine adds itself, and its server follows the voters
//! until they can grow to the next odd number. Each role is the process that an operator could start by hand.

mod address;
mod backups;
mod checks;
mod cluster;
mod ensemble;
mod installation;
mod join;
mod options;
mod removal;
pub mod reset;
mod role_process;
mod roles;
mod settings_check;
mod state;
mod supervise;
pub mod zookeeper;

pub use address::own_address;
pub use cluster::Cluster;
pub use control_machines::Health;
pub use ensemble::{Listed, health, set_paused};
pub use installation::{Installation, Unusable};
pub use join::{Prepared, check_has_data, prepare};
pub use options::{BACKUP_EVERY, DIRECTORY, Options};
pub use removal::{Removed, remove};
pub use roles::{
    DRAIN, Role, balancer_defaults, balancer_ports, balancer_ports_on_all_addresses, ports, ports_on_all_addresses,
    words_of_setting,
};
pub use settings_check::check_settings;
pub use state::State;
pub use supervise::supervise;

use std::{io, net::IpAddr, path::PathBuf};

/// Why a control machine cannot do what it is asked for.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The operator has to change the command.
    #[error("{0}")]
    Usage(String),
    #[error("{0}")]
    Damaged(String),
    #[error(
        "{0} was removed from the control machines, or they have stopped its outdated copy of the cluster; to add it again, \
         use a token from `proffer token create control`"
    )]
    Removed(IpAddr),
    #[error("{0}; start the other control machines, or if most will not return, run `proffer control reset` here")]
    NoMajority(coordination::zookeeper::SessionError),
    #[error("{}", path.display())]
    File {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{role} cannot start, and has ended with {how}: {last_line}")]
    RoleFailed { role: Role, how: String, last_line: String },
    #[error("cannot supervise processes")]
    Supervisor(#[source] io::Error),
    #[error(transparent)]
    Membership(#[from] membership::Error),
    #[error(transparent)]
    Master(#[from] proffer_framework::operator::OperatorError),
    #[error(transparent)]
    ZooKeeper(#[from] coordination::zookeeper::SessionError),
}

impl From<control_machines::Refused> for Error {
    fn from(refused: control_machines::Refused) -> Self {
        Self::Usage(refused.to_string())
    }
}

impl Error {
    fn of_file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        |source| Self::File { path: path.into(), source }
    }
}
