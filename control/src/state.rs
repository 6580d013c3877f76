//! What a control machine remembers, so that it can start while all others are down.

use crate::{Error, zookeeper};
use control_core::Lineage;
use control_machines::Machines;
use coordination::Address;
use proffer_client::secrets;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
};

const STATE: &str = "control/state.json";

/// The voters' address, which the master reads.
pub(crate) const VOTERS: &str = "control/voters";

/// The state of one control machine.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    #[serde(skip)]
    pub directory: PathBuf,
    pub address: IpAddr,
    pub(crate) key: String,
    /// None: it is not in the list of machines yet.
    pub(crate) id: Option<u32>,
    /// The masters' address in ZooKeeper, with its password, as this machine first learnt it.
    #[serde(with = "revealed")]
    pub(crate) zookeeper: Address,
    /// Whether it has started a new, empty cluster.
    pub(crate) is_first: bool,
    pub(crate) is_removed: bool,
    /// Whether its ZooKeeper server has stored data under this id.
    pub(crate) has_data: bool,
    /// Whether this process has read the lists from ZooKeeper.
    #[serde(skip)]
    pub(crate) is_current: bool,
    /// Whether `machines` is that of a reset, and has yet to replace ZooKeeper's list.
    #[serde(default)]
    pub(crate) is_reset: bool,
    /// Copies of what ZooKeeper has.
    pub(crate) machines: Machines,
    pub(crate) voters: BTreeSet<u32>,
    #[serde(default)]
    pub(crate) voters_version: i64,
}

impl std::fmt::Debug for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "State({}, {})", self.address, self.zookeeper)
    }
}

impl State {
    pub(crate) fn new(directory: &Path, address: IpAddr, zookeeper: Address) -> Result<Self, Error> {
        Ok(Self {
            directory: std::path::absolute(directory).map_err(Error::of_file(directory))?,
            address,
            key: random_word(),
            id: None,
            zookeeper,
            is_first: false,
            is_removed: false,
            has_data: false,
            is_current: false,
            machines: Machines::default(),
            voters: BTreeSet::new(),
            voters_version: 0,
            is_reset: false,
        })
    }

    /// None: the directory belongs to no control machine.
    pub fn find(directory: &Path) -> Result<Option<Self>, Error> {
        let path = directory.join(STATE);
        let state = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.and_then(|bytes| Ok(serde_json::from_slice::<Self>(&bytes)?)).map_err(Error::of_file(path))?,
        };
        Ok(Some(Self { directory: std::path::absolute(directory).map_err(Error::of_file(directory))?, ..state }))
    }

    pub fn read(directory: &Path) -> Result<Self, Error> {
        let why = || format!("{} holds no control machine; run the command on one", directory.display());
        Self::find(directory)?.ok_or_else(|| Error::Usage(why()))
    }

    pub(crate) fn save(&self) -> Result<(), Error> {
        let write = |name: &str, bytes: io::Result<Vec<u8>>| {
            let path = self.directory.join(name);
            bytes.and_then(|bytes| secrets::write(&path, &bytes)).map_err(Error::of_file(path))
        };
        let voters = self.machines.with_ids(&self.voters).map(zookeeper::client_address).collect();
        write(VOTERS, Ok(self.at_servers(voters).reveal().into_bytes()))?;
        write(STATE, serde_json::to_vec_pretty(self).map_err(io::Error::from))
    }

    /// The masters' address in ZooKeeper.
    #[must_use]
    pub fn zookeeper(&self) -> Address {
        self.at_servers(self.machines.members.iter().map(zookeeper::client_address).collect())
    }

    fn at_servers(&self, servers: Vec<String>) -> Address {
        match self.machines.has_ensemble && !servers.is_empty() {
            true => self.zookeeper.with_servers(servers),
            false => self.zookeeper.clone(),
        }
    }

    /// Whether the machine has joined, and has not heard of its removal.
    #[must_use]
    pub const fn is_member(&self) -> bool {
        self.id.is_some() && !self.is_removed
    }

    /// Whether it is a member that still has its address, and is not given another one.
    #[must_use]
    pub fn is_in_place(&self, given: Option<IpAddr>) -> bool {
        self.is_member()
            && given.is_none_or(|given| given == self.address)
            && proffer_client::own_address::is_here(self.address)
    }

    pub(crate) fn lineage(&self) -> Lineage {
        Lineage { resets: self.machines.resets, voters: self.voters.clone(), version: self.voters_version }
    }

    /// Whether a server's `host:port` is on this machine.
    #[must_use]
    pub fn is_own(&self, server: &str) -> bool {
        is_at(server, self.address)
    }

    /// Whether a control machine has this address, or `--ensemble` has named it.
    #[must_use]
    pub fn lists(&self, address: IpAddr) -> bool {
        self.machines.awaited.contains(&address) || self.machines.members.iter().any(|one| one.address == address)
    }

    #[must_use]
    pub const fn is_paused(&self) -> bool {
        self.machines.is_paused
    }

    #[must_use]
    pub const fn runs_zookeeper(&self) -> bool {
        self.machines.has_ensemble
    }
}

pub(crate) fn is_at(server: &str, address: IpAddr) -> bool {
    proffer_server::origin_check::host_of(server).parse() == Ok(address)
}

/// 128 random bits.
pub(crate) fn random_word() -> String {
    secrets::hash(secrets::random::<32>())[..32].to_owned()
}

mod revealed {
    use coordination::Address;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(address: &Address, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&address.reveal())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Address, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}
