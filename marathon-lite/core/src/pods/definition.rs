//! A pod as a whole.

use super::PodContainer;
use crate::app::{
    AppResources, Backoff, Constraint, EnvironmentValue, KillSelection, LinuxInfo, Network, PathId, PersistentDisk,
    Timestamp, UnreachableStrategy, UpgradeStrategy, VersionInfo, drain,
};
use proto_types::{KillPolicy, Labels, Scalar};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A pod: a task group, how often it is wanted, and how it is kept running.
#[derive(Debug, Clone, PartialEq)]
pub struct PodDefinition {
    pub id: PathId,
    pub labels: Labels,
    /// As whom its containers run, where they say nothing else.
    pub user: Option<String>,
    /// Whether a client has chosen `user`, and not the server. A change of this alone keeps the version.
    pub is_user_named: bool,
    pub environment: BTreeMap<String, EnvironmentValue>,
    /// At least one.
    pub containers: Vec<PodContainer>,
    /// Secrets by name: where each is found.
    pub secrets: BTreeMap<String, String>,
    pub volumes: Vec<PodVolume>,
    /// Never empty.
    pub networks: Vec<Network>,
    /// How many instances are wanted (`scaling.instances`).
    pub instances: u32,
    /// `scheduling.backoff`.
    pub backoff: Backoff,
    /// `scheduling.upgrade`.
    pub upgrade_strategy: UpgradeStrategy,
    /// `scheduling.placement.constraints`.
    pub constraints: Vec<Constraint>,
    /// `scheduling.placement.acceptedResourceRoles`; empty: the framework's default.
    pub accepted_resource_roles: BTreeSet<String>,
    /// `scheduling.killSelection`.
    pub kill_selection: KillSelection,
    /// `scheduling.unreachableStrategy`.
    pub unreachable_strategy: UnreachableStrategy,
    /// `linuxInfo`, for what its containers have in common.
    pub linux_info: Option<LinuxInfo>,
    /// The role whose resources are used; none: the framework's.
    pub role: Option<String>,
    /// When it last changed in any way.
    pub version: Timestamp,
    /// When what changed; not shown.
    pub version_info: VersionInfo,
    /// The server's default drain time, which applies if the pod has a stable address.
    pub default_drain: Option<std::time::Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodVolume {
    /// What mounts call it.
    pub name: String,
    pub source: PodVolumeSource,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PodVolumeSource {
    /// In a directory that is removed with the instance.
    Ephemeral,
    /// `host`: in this directory or file of the agent.
    Host(String),
    /// `persistent`: on reserved disk that outlives the instance.
    Persistent(PersistentDisk),
    /// `secret`: one file, with the content of this secret.
    Secret(String),
}

impl PodVolume {
    pub(super) const fn is_persistent(&self) -> bool {
        matches!(self.source, PodVolumeSource::Persistent(_))
    }
}

impl PodDefinition {
    /// The persistent volumes, sorted by name. A volume's position identifies its data, so it must not depend on the order
    /// in the request.
    #[must_use]
    pub fn persistent_volumes(&self) -> BTreeMap<&str, &PersistentDisk> {
        let disks = self.volumes.iter().filter_map(|volume| match &volume.source {
            PodVolumeSource::Persistent(disk) => Some((volume.name.as_str(), disk)),
            PodVolumeSource::Ephemeral | PodVolumeSource::Host(_) | PodVolumeSource::Secret(_) => None,
        });
        disks.collect()
    }

    /// Whether instances have persistent volumes, and so stay on their agents.
    #[must_use]
    pub fn is_resident(&self) -> bool {
        self.volumes.iter().any(PodVolume::is_persistent)
    }

    /// What an instance gets: the sum over its containers.
    #[must_use]
    pub fn resources(&self) -> AppResources {
        let sum = |amount: fn(&AppResources) -> Scalar| self.containers.iter().map(|one| amount(&one.resources)).sum();
        AppResources {
            cpus: sum(|resources| resources.cpus),
            mem: sum(|resources| resources.mem),
            disk: sum(|resources| resources.disk),
            gpus: self.containers.iter().fold(0, |sum, one| one.resources.gpus.saturating_add(sum)),
        }
    }

    /// How long an instance gets to end: as long as the container with the longest grace period.
    #[must_use]
    pub fn kill_policy(&self) -> KillPolicy {
        let grace = self.containers.iter().filter_map(|container| container.kill_grace).max();
        let is_proxied = self.labels.contains_key(crate::group::STABLE_ADDRESSES_LABEL) && !self.is_resident();
        KillPolicy { drain: drain(&self.labels).or(self.default_drain.filter(|_| is_proxied)), grace }
    }

    /// The pod with its version after a change: a new one if anything changed, and the old pod if nothing did.
    #[must_use]
    pub fn versioned(&self, before: Option<&Arc<Self>>, version: Timestamp) -> Arc<Self> {
        let with = |info| Arc::new(Self { version, version_info: info, ..self.clone() });
        let Some(before) = before else {
            return with(VersionInfo { last_scaling_at: version, last_config_change_at: version });
        };
        let same = Self { version: before.version, version_info: before.version_info, ..self.clone() };
        if same == **before {
            return Arc::clone(before);
        }
        let runs_the_same = self.runs_the_same_as(before);
        // Clients cannot see who chose the user, so that makes no new version.
        if runs_the_same && self.instances == before.instances {
            return Arc::new(same);
        }
        let kept = before.version_info.last_config_change_at;
        let last_config_change_at = if runs_the_same { kept } else { version };
        with(VersionInfo { last_scaling_at: version, last_config_change_at })
    }

    /// Whether the two differ in nothing but their versions, their number of instances, and who chose their user.
    pub(crate) fn runs_the_same_as(&self, other: &Self) -> bool {
        let Self { instances, version, version_info, is_user_named, .. } = *other;
        Self { instances, version, version_info, is_user_named, ..self.clone() } == *other
    }

    /// Whether instances are in the agent's own network.
    #[must_use]
    pub fn uses_host_network(&self) -> bool {
        self.networks.iter().all(|network| matches!(network, Network::Host))
    }
}
