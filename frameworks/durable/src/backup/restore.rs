//! Writes a framework's part of a backup into its store.

use crate::{backup::StoreLocation, error::Cause, instance::ID_NAME};
use coordination::{
    Embedded, IdFile, Node, ObjectChange, Store, ZooKeeper,
    restore::{self, Restore, UNFINISHED_KEY},
};
use durable_core::RESTORED_KEY;
use proffer_proto::storage::v1::{FrameworkBackup, FrameworkIdentity};
use prost::Message;
use proto_types::{ClusterId, Epoch};
use std::path::PathBuf;

/// Why a framework's part of a backup cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The backup cannot be read.
    #[error("its state in the backup cannot be read")]
    Unreadable(#[source] Cause),
    /// The directory has been used for other state.
    #[error("{} belongs to another framework than the backup; name an empty directory, or move this one away", .0.display())]
    OtherFramework(PathBuf),
    /// The store cannot be opened.
    #[error("it cannot be opened")]
    Store(#[from] coordination::Error),
    /// The store cannot be written.
    #[error(transparent)]
    Write(#[from] coordination::TermError),
    /// The framework's id cannot be read or written.
    #[error("cannot restore the framework's id")]
    Identity(#[source] Cause),
}

/// A restore of a framework's state. No instance can lead until it is closed.
pub struct FrameworkRestore {
    location: StoreLocation,
    /// None: the framework had never subscribed.
    identity: Option<FrameworkIdentity>,
    objects: Vec<ObjectChange>,
    log: Restore<ObjectChange>,
}

impl FrameworkRestore {
    /// Checks the backup and the place, and waits until no instance leads there.
    pub async fn begin(backup: FrameworkBackup, location: StoreLocation) -> Result<Self, RestoreError> {
        let id = ClusterId::new(&backup.store_id).map_err(|error| RestoreError::Unreadable(error.into()))?;
        let objects = restore::decode(&backup.objects).map_err(|error| RestoreError::Unreadable(error.into()))?;
        let store: Box<dyn Store<ObjectChange>> = match &location {
            StoreLocation::Directory(directory) => {
                let id_file = IdFile::of_framework(directory);
                if id_file.read()?.is_some_and(|known| known != id) {
                    return Err(RestoreError::OtherFramework(directory.clone()));
                }
                Box::new(Embedded::objects(directory))
            }
            StoreLocation::ZooKeeper(address) => Box::new(ZooKeeper::objects(address.clone())),
        };
        let log = Restore::begin(&*store, &id, Epoch(backup.epoch)).await?;
        let mut identity = decode_identity(&backup.identity);
        // A framework that was torn down has gone on with this store under a new id, which has the running tasks.
        if log.present.iter().any(|object| object.key != UNFINISHED_KEY) {
            let present = decode_identity(&Box::pin(location.read_identity()).await.map_err(RestoreError::Identity)?);
            let is_usable = |present: &FrameworkIdentity| {
                identity.as_ref().is_some_and(|earlier| cluster_of(earlier) == cluster_of(present))
            };
            identity = present.filter(is_usable).or(identity);
        }
        Ok(Self { location, identity, objects, log })
    }

    /// The id under which the framework will subscribe.
    pub fn id_mut(&mut self) -> Option<&mut String> {
        self.identity.as_mut().map(|identity| &mut identity.framework_id)
    }

    /// Writes the framework's id, and replaces its objects.
    ///
    /// # Errors
    /// The objects are either unchanged or restored.
    pub async fn replace(&mut self) -> Result<(), RestoreError> {
        let identity = self.identity.as_ref().map(Message::encode_to_vec).unwrap_or_default();
        let written = match &self.location {
            _ if identity.is_empty() => Ok(()),
            StoreLocation::Directory(directory) => {
                proffer_client::secrets::write(&directory.join(ID_NAME), &identity).map_err(Cause::from)
            }
            StoreLocation::ZooKeeper(address) => {
                Node::new(address.below(ID_NAME)).write(identity).await.map_err(Cause::from)
            }
        };
        written.map_err(RestoreError::Identity)?;
        let mut objects = std::mem::take(&mut self.objects);
        objects.push(ObjectChange { key: RESTORED_KEY.to_owned(), version: 0, value: Some(restored_now().into()) });
        Ok(self.log.replace(objects).await?)
    }

    pub async fn close(self) {
        self.log.close().await;
    }
}

/// None: the bytes are empty or damaged.
fn decode_identity(bytes: &[u8]) -> Option<FrameworkIdentity> {
    FrameworkIdentity::decode(bytes).ok().filter(|identity| !identity.framework_id.is_empty())
}

fn cluster_of(identity: &FrameworkIdentity) -> Option<&str> {
    identity.header.as_ref().map(|header| header.cluster_id.as_str())
}

/// The value under [`RESTORED_KEY`].
pub(crate) fn restored_now() -> Vec<u8> {
    proffer_client::datetime::now().to_string().into_bytes()
}
