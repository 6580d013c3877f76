//! The settings of a task's Docker container.

use super::TaskBuilder;
use proto_types::container::{Docker, EngineOption, Mount, Network, PortMapping, Protocol};

impl TaskBuilder {
    /// Runs the task in a Docker container of this image. By default, the container uses the network of the agent's
    /// machine.
    #[must_use]
    pub fn docker(mut self, image: impl Into<String>) -> Self {
        self.docker_mut().image = image.into();
        self
    }

    /// Sets the container's network.
    #[must_use]
    pub fn network(mut self, network: Network) -> Self {
        self.docker_mut().network = network;
        self
    }

    /// Publishes a TCP port of the container on the agent. `host_port` must be one of the task's ports.
    #[must_use]
    pub fn publish(mut self, host_port: u16, container_port: u16) -> Self {
        self.docker_mut().port_mappings.push(PortMapping { host_port, container_port, protocol: Protocol::Tcp });
        self
    }

    /// Mounts a directory of the agent in the container.
    #[must_use]
    pub fn volume(mut self, source: impl Into<String>, path: impl Into<String>, read_only: bool) -> Self {
        let mount = Mount { source: source.into(), container_path: path.into(), read_only };
        self.docker_mut().volumes.push(mount);
        self
    }

    /// Sets an option of `docker run` for which this builder has no method. For example, pass `shm-size` and `1g`.
    #[must_use]
    pub fn docker_option(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.docker_mut().options.push(EngineOption { name: name.into(), value: value.into() });
        self
    }

    /// Replaces all container settings.
    #[must_use]
    pub fn container(mut self, docker: Docker) -> Self {
        self.docker = Some(docker);
        self
    }

    fn docker_mut(&mut self) -> &mut Docker {
        self.docker.get_or_insert_with(Docker::default)
    }
}
