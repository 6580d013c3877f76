//! Where `proffer backup restore` writes each part of a backup.

use crate::usage;
use anyhow::Result;
use clap::Args;
use coordination::Address;
use framework_durable::backup::StoreLocation;
use proto_types::server::FRAMEWORK_ROLES;
use std::path::PathBuf;

/// The flags that say where the servers keep their state.
#[derive(Debug, Args)]
pub(super) struct StoreOptions {
    /// Restore all parts on this control machine, whose --dir may follow. All control machines pause meanwhile.
    #[arg(long, value_name = "DIR", num_args = 0..=1, conflicts_with_all = [
        "dir", "master_dir", "marathon_dir", "marathon_zk", "batch_dir", "batch_zk", "docker_dir", "docker_zk"
    ])]
    control: Option<Option<PathBuf>>,
    /// The --dir of `proffer up`. This restores all parts.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["master_dir", "marathon_dir", "batch_dir", "docker_dir"])]
    dir: Option<PathBuf>,
    /// The --dir of the master that you start first. It gets the key, the history and, without --zk, the registry.
    #[arg(long, value_name = "DIR")]
    master_dir: Option<PathBuf>,
    /// The --zk of the masters or of `proffer up`: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    #[arg(long, env = "PROFFER_ZK", hide_env_values = true, value_name = "ADDRESS")]
    zk: Option<Address>,
    /// The --dir of a marathon-lite without ZooKeeper.
    #[arg(long, value_name = "DIR", conflicts_with = "marathon_zk")]
    marathon_dir: Option<PathBuf>,
    /// The --zk of marathon-lite.
    #[arg(long, value_name = "ADDRESS")]
    marathon_zk: Option<Address>,
    /// The --dir of one instance of the batch framework. It gets the accounting and, without --batch-zk, the jobs.
    #[arg(long, value_name = "DIR")]
    batch_dir: Option<PathBuf>,
    /// The --zk of the batch framework.
    #[arg(long, value_name = "ADDRESS")]
    batch_zk: Option<Address>,
    /// The --dir of a `proffer docker` without ZooKeeper.
    #[arg(long, value_name = "DIR", conflicts_with = "docker_zk")]
    docker_dir: Option<PathBuf>,
    /// The --zk of `proffer docker`.
    #[arg(long, value_name = "ADDRESS")]
    docker_zk: Option<Address>,
}

impl StoreOptions {
    /// The directory of the control machine, with the same default as in `proffer control`.
    pub(super) fn control_directory(&self) -> Option<PathBuf> {
        let default = || std::env::var_os("PROFFER_CONTROL_DIR").unwrap_or_else(|| control::DIRECTORY.into()).into();
        self.control.clone().map(|given| given.unwrap_or_else(default))
    }

    /// Fills in the places of a control machine. They are those of `proffer up` with a ZooKeeper.
    pub(super) fn use_control_machine(&mut self, state: &control::State) {
        self.dir = Some(state.directory.clone());
        self.zk = Some(state.zookeeper());
    }

    pub(super) fn check(&self) -> Result<()> {
        if self.zk.is_none() && self.dir.as_ref().is_some_and(|dir| dir.join("zookeeper1").exists()) {
            return Err(usage(
                "--dir: this cluster ran with a ZooKeeper that `proffer up` starts and stops. Restore it into an empty \
                 directory, and run `proffer up` there without --zk",
            ));
        }
        let mut stores: Vec<String> =
            FRAMEWORK_ROLES.into_iter().filter_map(|role| Some(show(&self.framework(role)?))).collect();
        if self.master().is_none() && stores.is_empty() {
            return Err(usage(
                "say where to restore: --control, --dir for `proffer up`, or --master-dir (also with --zk), --marathon-dir or \
                 --marathon-zk, --batch-dir or --batch-zk, and --docker-dir or --docker-zk",
            ));
        }
        stores.extend(self.zk.as_ref().map(ToString::to_string));
        stores.sort();
        match stores.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => Err(usage(format!("{} is named twice; each part needs a place of its own", pair[0]))),
            None => Ok(()),
        }
    }

    /// Whether these are the places of `proffer up`.
    pub(super) fn is_of_up(&self) -> bool {
        self.dir.is_some()
    }

    /// The master's directory, and the registry's place in ZooKeeper.
    pub(super) fn master(&self) -> Option<(PathBuf, Option<Address>)> {
        let directory = self.master_dir.clone().or_else(|| Some(self.dir.as_ref()?.join("master")))?;
        Some((directory, self.zk.clone()))
    }

    /// The directory that gets the accounting's records.
    pub(super) fn accounting(&self) -> Option<PathBuf> {
        self.batch_dir.clone().or_else(|| Some(self.dir.as_ref()?.join("batch")))
    }

    /// The place for the framework of this role.
    pub(super) fn framework(&self, role: &str) -> Option<StoreLocation> {
        let (directory, zk) = match role {
            "marathon" => (&self.marathon_dir, &self.marathon_zk),
            "batch" => (&self.batch_dir, &self.batch_zk),
            "docker" => (&self.docker_dir, &self.docker_zk),
            _ => return None,
        };
        let of_up = |dir: &PathBuf| match &self.zk {
            Some(zk) => Some(StoreLocation::ZooKeeper(zk.of_framework(role))),
            None => Some(StoreLocation::Directory(dir.join(role))),
        };
        let named =
            zk.clone().map(StoreLocation::ZooKeeper).or_else(|| directory.clone().map(StoreLocation::Directory));
        named.or_else(|| self.dir.as_ref().and_then(of_up))
    }
}

/// A place for people, without a password.
pub(super) fn show(place: &StoreLocation) -> String {
    match place {
        StoreLocation::Directory(directory) => directory.display().to_string(),
        StoreLocation::ZooKeeper(address) => address.to_string(),
    }
}
