//! The ports of a task, with their assigned numbers.

use crate::app::{AppDefinition, Protocol};

/// A port of a task.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TaskPort<'a> {
    /// As it was asked for; 0: any.
    pub(crate) requested: u16,
    /// On the agent; none: it is not reachable there.
    pub(crate) on_host: Option<u16>,
    /// In the container; none: it has no number.
    pub(crate) inside: Option<u16>,
    /// Empty: it has none.
    pub(crate) name: &'a str,
    pub(crate) protocol: Protocol,
}

impl TaskPort<'_> {
    /// The number under which others reach it: on the agent, or else under the container's own address.
    pub(crate) fn number(&self) -> Option<u16> {
        self.on_host.or(self.inside)
    }
}

impl AppDefinition {
    /// The ports of a task; `on_host` has for each of the app's ports the one on the agent, if it has one there.
    pub(crate) fn task_ports(&self, on_host: &[Option<u16>]) -> Vec<TaskPort<'_>> {
        let on_host = on_host.iter().copied().chain(std::iter::repeat(None));
        if self.uses_host_network() {
            let ports = self.port_definitions.iter().zip(on_host).map(|(definition, on_host)| TaskPort {
                requested: definition.port,
                on_host,
                inside: on_host,
                name: definition.name.as_deref().unwrap_or_default(),
                protocol: definition.protocol,
            });
            return ports.collect();
        }
        let ports = self.port_mappings().iter().zip(on_host).map(|(mapping, on_host)| TaskPort {
            requested: mapping.container_port,
            on_host,
            inside: Some(mapping.container_port).filter(|port| *port != 0).or(on_host),
            name: mapping.name.as_deref().unwrap_or_default(),
            protocol: mapping.protocol,
        });
        ports.collect()
    }
}
