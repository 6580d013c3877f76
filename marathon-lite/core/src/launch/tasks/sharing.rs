//! Networks and memory that the containers of a pod's instance have in common. The first container has them, and the others
//! join it.

use crate::{
    app::{IpcMode, LinuxInfo},
    pods::{PodContainer, PodDefinition},
};
use proto_types::{
    TaskId,
    container::{Docker, EngineOption, Network, OF_TASK, PortMapping},
    ipc::PrivateIpc,
};

/// The tasks of an instance that others join.
#[derive(Debug, Default)]
pub(super) struct Shared {
    network: Option<TaskId>,
    ipc: Option<TaskId>,
}

/// Whether the containers of an instance have one network, apart from that of the agent.
pub(super) fn has_own_network(pod: &PodDefinition) -> bool {
    pod.containers.len() > 1 && !pod.uses_host_network()
}

/// The private IPC namespace of a container without an image: its own, or else that of its pod's instance.
pub(super) fn ipc_of_process(pod: &PodDefinition, container: &PodContainer, instance: &TaskId) -> Option<PrivateIpc> {
    let of_pod = || Some(PrivateIpc { name: Some(instance.to_string()), ..pod.linux_info.as_ref()?.private_ipc()? });
    container.linux_info.as_ref().and_then(LinuxInfo::private_ipc).or_else(of_pod)
}

impl Shared {
    /// Sets what a container shares with those before it. `published` are the ports of all containers: the one that has the
    /// network has them too.
    pub(super) fn apply(
        &mut self,
        pod: &PodDefinition,
        container: &PodContainer,
        task: &TaskId,
        docker: &mut Docker,
        published: &[PortMapping],
    ) {
        if has_own_network(pod) {
            match &self.network {
                None => {
                    docker.port_mappings = published.to_vec();
                    self.network = Some(task.clone());
                }
                Some(first) => {
                    docker.port_mappings.clear();
                    docker.network = Network::Named(format!("{OF_TASK}{first}"));
                }
            }
        }
        docker.options.extend(self.options(pod, container, task));
    }

    fn options(&mut self, pod: &PodDefinition, container: &PodContainer, task: &TaskId) -> Vec<EngineOption> {
        let own = container.linux_info.clone().unwrap_or_default();
        let of_pod = pod.linux_info.clone().unwrap_or_default();
        let is_private = |linux: &LinuxInfo| linux.ipc.as_ref().is_some_and(|ipc| ipc.mode == IpcMode::Private);
        let seccomp = own.seccomp.clone().or_else(|| of_pod.seccomp.clone());
        if is_private(&own) || !is_private(&of_pod) {
            let ipc = own.ipc.or(of_pod.ipc);
            return LinuxInfo { seccomp, ipc }.options("host");
        }
        // The pod has memory of its own, which its containers share.
        let option = |value: String| EngineOption { name: "ipc".to_owned(), value };
        let mut options = LinuxInfo { seccomp, ipc: None }.options("host");
        match &self.ipc {
            Some(first) => options.push(option(format!("{OF_TASK}{first}"))),
            None => {
                self.ipc = Some(task.clone());
                options.push(option("shareable".to_owned()));
                let size = of_pod.ipc.and_then(|ipc| ipc.shm_size);
                options
                    .extend(size.map(|size| EngineOption { name: "shm-size".to_owned(), value: format!("{size}m") }));
            }
        }
        options
    }
}
