//! A container of a pod.

use crate::app::{AppResources, Artifact, EnvironmentValue, LinuxInfo, Protocol, Scheme};
use proto_types::{Labels, limits::ResourceLimits};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodContainer {
    /// Its name in the pod.
    pub name: String,
    /// What it runs; none: the image's own command.
    pub command: Option<PodCommand>,
    /// `exec.overrideEntrypoint`: whether the command replaces the image's entrypoint; none: not said.
    pub override_entrypoint: Option<bool>,
    pub resources: AppResources,
    pub resource_limits: ResourceLimits,
    pub endpoints: Vec<Endpoint>,
    /// Its image; none: a process of the agent.
    pub image: Option<Image>,
    /// Environment, over that of the pod.
    pub environment: BTreeMap<String, EnvironmentValue>,
    /// As whom it runs; none: the pod's.
    pub user: Option<String>,
    pub health_check: Option<PodHealthCheck>,
    pub volume_mounts: Vec<VolumeMount>,
    pub artifacts: Vec<Artifact>,
    pub labels: Labels,
    /// `lifecycle.killGracePeriodSeconds`; none: the agent's.
    pub kill_grace: Option<Duration>,
    /// Whether a terminal is attached; none: not said.
    pub tty: Option<bool>,
    pub linux_info: Option<LinuxInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PodCommand {
    Shell(String),
    Argv(Vec<String>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// Its name with its tag.
    pub id: String,
    /// Whether it is pulled although it is there; none: not said.
    pub force_pull: Option<bool>,
    pub labels: Labels,
    /// `pullConfig`: the secret with credentials of registries, as Docker's `config.json` has them.
    pub pull_secret: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// Its name in the pod.
    pub name: String,
    /// In the container; without host networking.
    pub container_port: Option<u16>,
    /// On the agent; 0: any; none: not made reachable there.
    pub host_port: Option<u16>,
    /// How, by names such as `tcp` or `http`; empty: TCP.
    pub protocol: Vec<String>,
    pub labels: Labels,
    /// The networks that it is for; empty: all.
    pub network_names: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeMount {
    pub name: String,
    pub mount_path: String,
    /// Whether the container may only read; none: not said, it may write.
    pub read_only: Option<bool>,
}

/// How a container's health is found out. The executor does it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodHealthCheck {
    pub probe: PodProbe,
    pub grace_period: Duration,
    pub interval: Duration,
    pub timeout: Duration,
    pub delay: Duration,
    /// After so many failures in a row the instance is killed; 0: never.
    pub max_consecutive_failures: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PodProbe {
    Http {
        /// The name of an endpoint of the container.
        endpoint: String,
        /// From its slash on; none: `/`.
        path: Option<String>,
        scheme: Scheme,
    },
    Tcp {
        /// The name of an endpoint of the container.
        endpoint: String,
    },
    /// A command in the container.
    Command(PodCommand),
}

impl Endpoint {
    /// The transport that its protocols use: TCP, unless UDP is named.
    #[must_use]
    pub fn transport(&self) -> Protocol {
        let udp = self.protocol.iter().any(|name| name == "udp");
        let other = self.protocol.iter().any(|name| name != "udp");
        match (udp, other) {
            (true, true) => Protocol::UdpTcp,
            (true, false) => Protocol::Udp,
            (false, _) => Protocol::Tcp,
        }
    }
}
