//! The addresses that a process has learned, in memory and in a file.

use super::{known::KnownCluster, lock};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock, Mutex},
};

/// The variable in which a job gets the addresses of its cluster.
pub const VARIABLE: &str = "PROFFER_CLUSTER_ADDRESSES";

const FILE: &str = "clusters.json";

/// The most clusters that are remembered. Those that changed last stay.
const CLUSTERS_MAX: usize = 16;

/// The store that a role has set for its whole process.
static OWN: Mutex<Option<Store>> = Mutex::new(None);

static OF_USER: LazyLock<Store> = LazyLock::new(|| {
    let store = Store::open(crate::credentials::logins::configuration().map(|home| home.join(FILE)), false);
    if let Some(of_job) = of_job() {
        let mut clusters = lock(&store.0.clusters);
        match clusters.iter_mut().find(|known| known.cluster == of_job.cluster) {
            Some(known) => known.merge(of_job),
            None => clusters.push(of_job),
        }
    }
    store
});

/// The addresses that a process has learned. A file that cannot be read or written is no error. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Store(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    file: Option<PathBuf>,
    is_of_server: bool,
    clusters: Mutex<Vec<KnownCluster>>,
}

impl Store {
    #[must_use]
    pub fn of_server(directory: &Path) -> Self {
        Self::open(Some(directory.join(FILE)), true)
    }

    /// The store of this process's role, or else the one in the user's configuration directory.
    #[must_use]
    pub fn of_process() -> Self {
        lock(&OWN).clone().unwrap_or_else(|| OF_USER.clone())
    }

    /// What the batch framework has told the job to which this process belongs. It has no file.
    #[must_use]
    pub fn of_job() -> Self {
        Self(Arc::new(Inner { clusters: Mutex::new(of_job().into_iter().collect()), ..Inner::default() }))
    }

    #[must_use]
    pub fn read_only(&self) -> Self {
        let clusters = Mutex::new(lock(&self.0.clusters).clone());
        Self(Arc::new(Inner { file: None, is_of_server: self.0.is_of_server, clusters }))
    }

    /// The stored masters of the cluster to which a master's address belongs, or once belonged.
    #[must_use]
    pub fn masters_of_cluster_at(&self, address: &str) -> Vec<String> {
        self.find(|known| known.has_master(&address.to_owned())).map(|known| known.masters).unwrap_or_default()
    }

    /// Makes this the store of all clients in this process.
    pub fn adopt(self) {
        *lock(&OWN) = Some(self);
    }

    fn open(file: Option<PathBuf>, is_of_server: bool) -> Self {
        let clusters = Mutex::new(file.as_deref().map(read).unwrap_or_default());
        Self(Arc::new(Inner { file, is_of_server, clusters }))
    }

    pub(super) fn is_of_server(&self) -> bool {
        self.0.is_of_server
    }

    pub(super) fn find(&self, is_wanted: impl Fn(&KnownCluster) -> bool) -> Option<KnownCluster> {
        lock(&self.0.clusters).iter().find(|known| is_wanted(known)).cloned()
    }

    /// Changes what is known about a cluster, and writes the file if that is news.
    pub(super) fn change(&self, cluster: &str, change: impl FnOnce(&mut KnownCluster)) {
        let mut clusters = lock(&self.0.clusters);
        let before = clusters.iter().find(|known| known.cluster == cluster);
        let mut known =
            before.cloned().unwrap_or_else(|| KnownCluster { cluster: cluster.to_owned(), ..KnownCluster::default() });
        change(&mut known);
        if before == Some(&known) {
            return;
        }
        put(&mut clusters, known.clone());
        let Some(file) = &self.0.file else { return };
        // A server that stores nothing else gets no directory just for the address that it was given.
        if self.0.is_of_server && known.masters.len() < 2 && !file.parent().is_some_and(Path::exists) {
            return;
        }
        // Other commands may have written since this one began.
        let mut stored = read(file);
        put(&mut stored, known);
        if let Err(error) = crate::secrets::write(file, &serde_json::to_vec_pretty(&stored).unwrap_or_default()) {
            tracing::debug!(file = %file.display(), %error, "cannot store the cluster's addresses");
        }
    }
}

fn of_job() -> Option<KnownCluster> {
    serde_json::from_str(&std::env::var(VARIABLE).ok()?).ok()
}

fn read(file: &Path) -> Vec<KnownCluster> {
    fs::read(file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

fn put(clusters: &mut Vec<KnownCluster>, known: KnownCluster) {
    clusters.retain(|other| other.cluster != known.cluster);
    clusters.iter_mut().for_each(|other| other.remove_addresses_of(&known));
    clusters.insert(0, known);
    clusters.truncate(CLUSTERS_MAX);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn learn(store: &Store, cluster: &str, masters: &[&str]) {
        store.change(cluster, |known| known.masters = masters.iter().map(|&master| master.to_owned()).collect());
    }

    fn cluster_of(store: &Store, master: &str) -> Option<String> {
        store.find(|known| known.has_master(&master.to_owned())).map(|known| known.cluster)
    }

    #[test]
    fn an_address_names_the_cluster_that_had_it_last() {
        let directory = tempfile::tempdir().unwrap();
        let [first, second] = [(); 2].map(|()| Store::of_server(directory.path()));
        learn(&first, "old", &["a:1", "b:1"]);
        learn(&second, "new", &["a:1"]);
        let later = Store::of_server(directory.path());
        assert_eq!(["a:1", "b:1"].map(|master| cluster_of(&later, master).unwrap()), ["new", "old"]);
    }

    #[test]
    fn damaged_and_unwritable_files_are_no_error() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join(FILE);
        fs::write(&file, b"[{\"cluster\": \xff").unwrap();
        for place in [&file, directory.path()] {
            let store = Store::of_server(place);
            learn(&store, "c", &["a:1", "b:1"]);
            assert_eq!(cluster_of(&store, "b:1").as_deref(), Some("c"));
        }
        assert_eq!(read(&file).len(), 1, "the damaged file is replaced");
    }
}
