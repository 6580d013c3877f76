//! The names of stored objects.

use crate::{
    app::{PathId, Timestamp},
    deployment::DeploymentId,
    secrets::{Name, Source},
};
use durable_core::RESTORED_KEY;
use proto_types::TaskId;
use std::fmt;

/// Names a stored object. Its text is the key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Key {
    Framework,
    Restored,
    /// Exists while tasks that a backup lacks may still serve, also after the operator has confirmed the restore.
    RestoreGrace,
    App(PathId),
    Pod(PathId),
    Group(PathId),
    AppVersion(PathId, Timestamp),
    PodVersion(PathId, Timestamp),
    RootVersion(Timestamp),
    Deployment(DeploymentId),
    DeploymentStep(DeploymentId),
    Ended(DeploymentId),
    Instance(TaskId),
    Reservation(TaskId),
    KeptReservation(TaskId),
    Failure(PathId),
    Delay(PathId),
    Restarts(PathId),
    Images(PathId),
    Runs(PathId),
    Releases(PathId),
    SecretHolds(String),
    Rebalancing(PathId),
    Attempt(TaskId),
    Secret(Name),
    SecretValue(Name, u32),
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Framework => f.write_str("framework"),
            Self::Restored => f.write_str(RESTORED_KEY),
            Self::RestoreGrace => f.write_str("handover"),
            Self::App(id) => write!(f, "apps{id}"),
            Self::Pod(id) => write!(f, "pods{id}"),
            Self::Group(id) => write!(f, "groups{id}"),
            Self::AppVersion(id, version) => write!(f, "app-versions{id}@{}", version.millis()),
            Self::PodVersion(id, version) => write!(f, "pod-versions{id}@{}", version.millis()),
            Self::RootVersion(version) => write!(f, "root-versions/{}", version.millis()),
            Self::Deployment(id) => write!(f, "deployments/{id}"),
            Self::DeploymentStep(id) => write!(f, "deployment-steps/{id}"),
            Self::Ended(id) => write!(f, "ended-deployments/{id}"),
            Self::Instance(id) => write!(f, "instances/{id}"),
            Self::Reservation(id) => write!(f, "homes/{id}"),
            Self::KeptReservation(id) => write!(f, "kept-volumes/{id}"),
            Self::Failure(id) => write!(f, "failures{id}"),
            Self::Delay(id) => write!(f, "delays{id}"),
            Self::Restarts(id) => write!(f, "restarts{id}"),
            Self::Releases(id) => write!(f, "releases{id}"),
            Self::SecretHolds(framework) => write!(f, "secret-holds/{framework}"),
            Self::Images(id) => write!(f, "images{id}"),
            Self::Runs(id) => write!(f, "runs{id}"),
            Self::Rebalancing(path) => write!(f, "rebalancing{path}"),
            Self::Secret(name) => write!(f, "secrets/{name}"),
            Self::SecretValue(name, version) => write!(f, "secret-values/{}", name.at(*version)),
            Self::Attempt(id) => write!(f, "attempts/{id}"),
        }
    }
}

impl Key {
    /// The object that a key names; none: no object of this program.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text == "framework" {
            return Some(Self::Framework);
        }
        if text == "handover" {
            return Some(Self::RestoreGrace);
        }
        if text == RESTORED_KEY {
            return Some(Self::Restored);
        }
        let slash = text.find('/')?;
        let (kind, rest) = text.split_at(slash);
        let path = || PathId::parse(rest).ok();
        let name = &rest[1..];
        let versioned = || {
            let (id, version) = rest.rsplit_once('@')?;
            Some((PathId::parse(id).ok()?, Timestamp::from_millis(version.parse().ok()?)))
        };
        match kind {
            "apps" => path().map(Self::App),
            "pods" => path().map(Self::Pod),
            "groups" => path().map(Self::Group),
            "app-versions" => versioned().map(|(id, version)| Self::AppVersion(id, version)),
            "pod-versions" => versioned().map(|(id, version)| Self::PodVersion(id, version)),
            "root-versions" => name.parse().ok().map(|millis| Self::RootVersion(Timestamp::from_millis(millis))),
            "deployments" => Some(Self::Deployment(DeploymentId(name.to_owned()))),
            "deployment-steps" => Some(Self::DeploymentStep(DeploymentId(name.to_owned()))),
            "ended-deployments" => Some(Self::Ended(DeploymentId(name.to_owned()))),
            "instances" => TaskId::new(name).ok().map(Self::Instance),
            "homes" => TaskId::new(name).ok().map(Self::Reservation),
            "kept-volumes" => TaskId::new(name).ok().map(Self::KeptReservation),
            "failures" => path().map(Self::Failure),
            "delays" => path().map(Self::Delay),
            "restarts" => path().map(Self::Restarts),
            "releases" => path().map(Self::Releases),
            "secret-holds" => Some(Self::SecretHolds(name.to_owned())),
            "images" => path().map(Self::Images),
            "runs" => path().map(Self::Runs),
            "rebalancing" => path().map(Self::Rebalancing),
            "secrets" => Source::valid(name).map(|source| Self::Secret(source.name)),
            "secret-values" => Source::valid(name).and_then(|one| Some(Self::SecretValue(one.name, one.version?))),
            "attempts" => TaskId::new(name).ok().map(Self::Attempt),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_again() {
        let path = || PathId::parse("/shop/web.v1").unwrap();
        let at = Timestamp::from_millis(1_443_469_657_681);
        let id = || DeploymentId("d-1".into());
        for key in [
            Key::Framework,
            Key::App(path()),
            Key::Pod(path()),
            Key::Group(PathId::root()),
            Key::AppVersion(path(), at),
            Key::PodVersion(path(), at),
            Key::RootVersion(at),
            Key::Deployment(id()),
            Key::DeploymentStep(id()),
            Key::Ended(id()),
            Key::Instance(TaskId::new("shop_web.v1.x").unwrap()),
            Key::Reservation(TaskId::new("shop_web.v1.x").unwrap()),
            Key::Failure(path()),
            Key::Delay(path()),
            Key::Restarts(path()),
            Key::Runs(path()),
            Key::Rebalancing(PathId::root()),
        ] {
            assert_eq!(Key::parse(&key.to_string()), Some(key));
        }
        assert_eq!(Key::App(path()).to_string(), "apps/shop/web.v1");
        assert_eq!(Key::parse("future/thing"), None);
    }
}
