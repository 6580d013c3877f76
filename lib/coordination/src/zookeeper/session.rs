//! A session for those who run ZooKeeper's servers: one node with versions, and the ensemble's voters.

use super::{SESSION_TIMEOUT, client::Client, error_codes};
use crate::Address;
use coordination_core::Answer;
use std::collections::BTreeSet;
use tokio::time::timeout;
use zookeeper_client::{Acls, CreateMode, EnsembleUpdate, Error};

/// The nodes below which every client of a new ensemble may write.
const OPEN_NODES: [&str; 3] = ["/", "/zookeeper", "/zookeeper/quota"];

/// Why a request has failed. A change may have been made all the same.
#[derive(Debug, Clone, thiserror::Error)]
#[error("ZooKeeper: {0}")]
pub struct SessionError(String);

/// The contents of a node.
#[derive(Debug, Clone)]
pub struct Versioned {
    pub data: Vec<u8>,
    pub version: i32,
}

/// The servers whose majority decides.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Voters {
    pub ids: BTreeSet<u32>,
    pub version: i64,
}

/// A session at the path of an address.
pub struct Session {
    client: Client,
    path: String,
}

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Session({})", self.path)
    }
}

impl Session {
    pub async fn begin(address: &Address) -> Result<Self, SessionError> {
        let client = Client::begin(address, SESSION_TIMEOUT).await.map_err(|error| SessionError(error.to_string()))?;
        Ok(Self { client, path: address.path().to_owned() })
    }

    /// Whether the server denies access to the node. Then it has another password.
    pub async fn is_denied(&self) -> bool {
        self.client.is_denied(&self.path).await
    }

    /// The node as the leader has it. None: it does not exist.
    pub async fn read(&self) -> Result<Option<Versioned>, SessionError> {
        let zookeeper = &self.client.zookeeper;
        let read = async {
            zookeeper.sync("/").await?;
            match zookeeper.get_data(&self.path).await {
                Err(Error::NoNode) => Ok(None),
                read => read.map(|(data, stat)| Some(Versioned { data, version: stat.version })),
            }
        };
        answer(read).await
    }

    /// Replaces this version of the node, or creates the node. False: another client was faster.
    pub async fn write(&self, data: &[u8], replaced: Option<i32>) -> Result<bool, SessionError> {
        let zookeeper = &self.client.zookeeper;
        let write = async {
            let written = match replaced {
                Some(_) => zookeeper.set_data(&self.path, data, replaced).await.map(drop),
                None => {
                    let above = self.path.rsplit_once('/').map_or("", |(above, _)| above);
                    if !above.is_empty() && zookeeper.check_stat(above).await?.is_none() {
                        zookeeper.mkdir(above, &CreateMode::Persistent.with_acls(Acls::anyone_all())).await?;
                    }
                    let options = CreateMode::Persistent.with_acls(self.client.acls);
                    zookeeper.create(&self.path, data, &options).await.map(drop)
                }
            };
            match written {
                Err(Error::BadVersion | Error::NodeExists) => Ok(false),
                written => written.map(|()| true),
            }
        };
        answer(write).await
    }

    pub async fn voters(&self) -> Result<Voters, SessionError> {
        let (text, _) = answer(self.client.zookeeper.get_config()).await?;
        Ok(Voters::read(&String::from_utf8_lossy(&text)))
    }

    /// Makes these lines of `zoo.cfg` the voters, unless those have changed. It needs the super user.
    pub async fn replace_voters(&self, known: &Voters, servers: &[String]) -> Result<(), SessionError> {
        let update = EnsembleUpdate::New { ensemble: servers.iter().map(String::as_str) };
        answer(self.client.zookeeper.update_ensemble(update, Some(known.version))).await.map(drop)
    }

    /// Lets only this session's user create paths.
    pub async fn close_to_others(&self) -> Result<(), SessionError> {
        let acls: Vec<_> = Acls::creator_all().iter().chain(Acls::anyone_read().iter()).cloned().collect();
        for path in OPEN_NODES {
            answer(self.client.zookeeper.set_acl(path, &acls, None)).await?;
        }
        Ok(())
    }

    pub async fn close(self) {
        self.client.close().await;
    }
}

impl Voters {
    fn read(configuration: &str) -> Self {
        let pairs = || configuration.lines().filter_map(|line| line.split_once('='));
        let version = pairs().find(|(key, _)| *key == "version");
        Self {
            ids: pairs().filter_map(|(key, _)| key.strip_prefix("server.")?.parse().ok()).collect(),
            version: version.and_then(|(_, digits)| i64::from_str_radix(digits, 16).ok()).unwrap_or_default(),
        }
    }
}

async fn answer<T>(request: impl Future<Output = Result<T, Error>>) -> Result<T, SessionError> {
    let answered = timeout(SESSION_TIMEOUT, request).await.map_err(|_| SessionError("no answer in time".to_owned()))?;
    answered.map_err(|error| match error_codes::from_error(error.clone()) {
        Answer::Refused(why) | Answer::Delayed(why) => SessionError(why),
        _ => SessionError(error.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_voters_and_their_version_are_read_from_the_configuration() {
        let text =
            "server.1=10.0.0.5:2888:3888:participant;0.0.0.0:2181\nserver.12=[fd00::1]:2888:3888\nversion=20000000a";
        assert_eq!(Voters::read(text), Voters { ids: [1, 12].into(), version: 0x2_0000_000a });
    }
}
