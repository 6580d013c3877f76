//! The features that apps can use on this server. They depend on its configuration and on the master.

use crate::{
    app::{AppDefinition, PathId},
    group::Root,
    role_aliases::is_alias,
    secrets::Catalog,
};
use imbl::OrdSet;
use std::{sync::Arc, time::Duration};

/// What this server can do for apps.
#[derive(Debug, Clone, PartialEq)]
pub struct Capabilities {
    pub role: String,
    /// Whether the default roles of earlier releases mean that role too.
    pub has_role_aliases: bool,
    /// The network of apps that name none (`--default_network_name`).
    pub default_network_name: Option<String>,
    /// Whether persistent volumes can be made, which needs a role of the framework's own.
    pub persistent_volumes: bool,
    /// Whether graphics processors are given out.
    pub gpus: bool,
    /// Whether secrets can be looked up in files or variables of the server.
    pub secrets: bool,
    /// Whether there is an ACME server to order certificates from.
    pub acme: bool,
    /// The stored secrets, whose current versions changed apps and pods get. This comes from the state.
    pub catalog: Catalog,
    /// How long instances of apps are drained that a load balancer serves, which labels say, and that do not say it themselves.
    pub drain: Option<Duration>,
    /// Service ports are given out from here on (`--local_port_min`).
    pub local_port_min: u16,
    /// And up to here (`--local_port_max`).
    pub local_port_max: u16,
    /// The range from which `VIP_n` labels get their addresses.
    pub stable_addresses: ipnet::Ipv4Net,
    /// The top-level groups in which everything has the role that is called like the group. This comes from the groups.
    pub enforcing: OrdSet<String>,
    /// The working releases that load balancers still serve instead of the current ones. This comes from the state.
    pub fallbacks: Vec<Arc<AppDefinition>>,
    /// The user of changed apps and pods that name none. This comes from the caller; none: they stay without one.
    pub user: Option<String>,
}

impl Capabilities {
    /// The same for apps of this tree.
    #[must_use]
    pub fn within(&self, root: &Root) -> Self {
        Self { enforcing: root.enforcing().clone(), ..self.clone() }
    }

    /// Whether this is the framework's role, or an alias of it.
    pub(crate) fn is_own_role(&self, role: &str) -> bool {
        role == self.role || (self.has_role_aliases && is_alias(role))
    }

    /// The role that an app or pod has to have because of its group, if it names none.
    #[must_use]
    pub fn enforced_role<'a>(&self, id: &'a PathId) -> Option<&'a str> {
        id.top_level_group().filter(|group| self.enforcing.contains(*group))
    }
}

impl Default for Capabilities {
    fn default() -> Self {
        Self {
            role: "*".into(),
            has_role_aliases: false,
            default_network_name: None,
            persistent_volumes: false,
            gpus: true,
            secrets: true,
            acme: true,
            catalog: Catalog::default(),
            drain: None,
            local_port_min: 10_000,
            local_port_max: 20_000,
            stable_addresses: crate::group::STABLE_ADDRESSES,
            enforcing: OrdSet::new(),
            fallbacks: Vec::new(),
            user: None,
        }
    }
}
