//! Stores a framework's id in a file or in ZooKeeper, so that the framework's next scheduler can take over.

use crate::Error;
use proffer_proto::storage::v1;
use prost::Message as _;
use proto_types::{ClusterId, FrameworkId};
use std::{
    fs, io,
    io::Write,
    path::{Path, PathBuf},
};

/// The format number that this version writes. It is also the highest format that this version reads.
const FORMAT: u32 = 1;

/// The ids that a scheduler needs to take over a framework.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) framework: FrameworkId,
    pub(crate) cluster: ClusterId,
    /// The incarnation number of the framework's most recent scheduler.
    pub(crate) incarnation: u64,
}

/// Where the identity is stored.
#[derive(Debug, Clone)]
pub(crate) enum IdStore {
    File(IdFile),
    #[cfg(feature = "zookeeper")]
    Node(IdNode),
}

impl IdStore {
    /// Reads the identity from ZooKeeper. Returns `None` if the identity is stored in a file, because the builder has
    /// already read the file.
    pub(crate) async fn read_remote(&self) -> Result<Option<Identity>, Error> {
        match self {
            Self::File(_) => Ok(None),
            #[cfg(feature = "zookeeper")]
            Self::Node(node) => node.read().await,
        }
    }

    /// Stores the identity. Once this returns, the identity survives a crash of the machine.
    pub(crate) async fn write(&self, identity: &Identity) -> Result<(), Error> {
        match self {
            Self::File(file) => file.write(identity),
            #[cfg(feature = "zookeeper")]
            Self::Node(node) => node.0.write(encode(identity)).await.map_err(Error::IdNode),
        }
    }

    pub(crate) async fn remove(&self, own: Option<&FrameworkId>) -> Result<(), Error> {
        match self {
            // Keep the file if it holds the id of another framework. That can happen if this scheduler was suspended
            // for a long time, and a new framework has written the file since then.
            Self::File(file) if file.read()?.zip(own).is_some_and(|(found, own)| found.framework != *own) => Ok(()),
            Self::File(file) => file.remove(),
            #[cfg(feature = "zookeeper")]
            Self::Node(node) => node.0.remove().await.map_err(Error::IdNode),
        }
    }
}

/// A ZooKeeper node that stores the identity.
#[cfg(feature = "zookeeper")]
#[derive(Debug, Clone)]
pub(crate) struct IdNode(coordination::Node);

#[cfg(feature = "zookeeper")]
impl IdNode {
    pub(crate) fn new(address: &str) -> Result<Self, Error> {
        let invalid = |error: coordination::InvalidAddress| Error::IdAddress { message: error.to_string() };
        Ok(Self(coordination::Node::new(address.parse().map_err(invalid)?)))
    }

    async fn read(&self) -> Result<Option<Identity>, Error> {
        let Some(bytes) = self.0.read().await.map_err(Error::IdNode)? else { return Ok(None) };
        let invalid = |message| Error::IdFileContent { path: PathBuf::from(self.0.address()), message };
        decode(&bytes).map(Some).map_err(invalid)
    }
}

/// A file that stores the identity.
#[derive(Debug, Clone)]
pub(crate) struct IdFile {
    path: PathBuf,
}

impl IdFile {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path }
    }

    /// Reads the identity. Returns `None` if the file does not exist.
    pub(crate) fn read(&self) -> Result<Option<Identity>, Error> {
        let bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(Error::IdFile { path: self.path.clone(), source }),
        };
        decode(&bytes).map(Some).map_err(|message| Error::IdFileContent { path: self.path.clone(), message })
    }

    /// Stores the identity. Once this returns, the identity survives a crash of the machine.
    pub(crate) fn write(&self, identity: &Identity) -> Result<(), Error> {
        replace(&self.path, &encode(identity)).map_err(|source| Error::IdFile { path: self.path.clone(), source })
    }

    pub(crate) fn remove(&self) -> Result<(), Error> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(Error::IdFile { path: self.path.clone(), source: error })
            }
            _ => Ok(()),
        }
    }
}

fn encode(identity: &Identity) -> Vec<u8> {
    let header = v1::Header { cluster_id: identity.cluster.to_string(), format: FORMAT, minimum_reader: FORMAT };
    let framework_id = identity.framework.to_string();
    let incarnation = identity.incarnation;
    v1::FrameworkIdentity { header: Some(header), framework_id, incarnation }.encode_to_vec()
}

fn decode(bytes: &[u8]) -> Result<Identity, String> {
    let stored = v1::FrameworkIdentity::decode(bytes).map_err(|error| error.to_string())?;
    let header = stored.header.ok_or("it has no header")?;
    if header.minimum_reader > FORMAT {
        return Err(format!("it has format {}, but this version only reads formats up to {FORMAT}", header.format));
    }
    let framework = FrameworkId::new(stored.framework_id).map_err(|error| format!("the framework's id {error}"))?;
    let cluster = ClusterId::new(header.cluster_id).map_err(|error| format!("the cluster's id {error}"))?;
    Ok(Identity { framework, cluster, incarnation: stored.incarnation })
}

/// Replaces a file atomically, so that a reader sees either the old content or the new content.
fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut name = path.file_name().unwrap_or_default().to_os_string();
    name.push(format!(".new-{}", std::process::id()));
    let new = directory.join(name);
    let mut file = fs::File::create(&new)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&new, path)?;
    fs::File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_framework_is_found_again() {
        let directory = tempfile::tempdir().unwrap();
        let file = IdFile::new(directory.path().join("id"));
        assert!(file.read().unwrap().is_none());
        let framework = FrameworkId::new("F-1").unwrap();
        let cluster = ClusterId::new("C-1").unwrap();
        let identity = Identity { framework, cluster, incarnation: 7 };
        file.write(&identity).unwrap();
        assert_eq!(file.read().unwrap(), Some(identity));
        file.remove().unwrap();
        assert!(file.read().unwrap().is_none());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn another_file_is_refused_with_its_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("id");
        for content in ["hello\n", ""] {
            fs::write(&path, content).unwrap();
            let error = IdFile::new(path.clone()).read().unwrap_err();
            assert!(error.to_string().contains("id is not a Proffer id file"), "{error}");
        }
    }
}
