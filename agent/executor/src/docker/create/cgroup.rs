//! Puts containers beside the cgroups of process tasks.

use crate::docker::{Engine, Error, engine::SHORT_TIMEOUT, version::EngineKind};
use bollard::{
    Docker,
    models::{ContainerCreateBody, SystemInfo, SystemInfoCgroupDriverEnum as Driver},
};
use proffer_os::memory::OomKills;
use tokio::time::timeout;

impl Engine {
    /// Sets the container's parent cgroup, unless its task names one.
    pub(crate) async fn set_cgroup_parent(
        &self,
        docker: &Docker,
        engine_kind: EngineKind,
        body: &mut ContainerCreateBody,
    ) -> Result<(), Error> {
        let Some(path) = &self.shared.settings.cgroup_parent else { return Ok(()) };
        let ask = || async {
            let answer = timeout(SHORT_TIMEOUT, docker.info()).await.map_err(|_| Error::timed_out(SHORT_TIMEOUT))?;
            // A container also runs where the engine puts it.
            let info =
                answer.inspect_err(|error| tracing::warn!(%error, "cannot ask the engine for its cgroup driver"));
            Ok::<_, Error>(info.ok().and_then(|info| parent(path, engine_kind, &info)))
        };
        let parent = self.shared.cgroup_parent.get_or_try_init(ask).await?;
        let host = body.host_config.get_or_insert_default();
        host.cgroup_parent = host.cgroup_parent.take().or_else(|| parent.clone());
        Ok(())
    }

    /// The kills for lack of memory below the parent cgroup. The engine removes a container's own counters when it ends.
    /// Only version 2 of cgroups counts them there.
    pub(crate) fn oom_kills(&self) -> OomKills {
        let parent = self.shared.settings.cgroup_parent.as_deref().map(|path| path.trim_start_matches('/'));
        parent.map(|parent| OomKills::read(&proffer_os::memory::tree().join(parent))).unwrap_or_default()
    }
}

/// The parent at this path, as the engine's cgroup driver names it. None if the driver cannot use it.
fn parent(path: &str, engine_kind: EngineKind, info: &SystemInfo) -> Option<String> {
    if info.security_options.iter().flatten().any(|option| option == "name=rootless") {
        return None;
    }
    match info.cgroup_driver? {
        Driver::CGROUPFS => Some(path.to_owned()),
        // Docker uses that slice by default.
        Driver::SYSTEMD if engine_kind == EngineKind::Podman && path.ends_with(".slice") => {
            path.strip_prefix('/').map(str::to_owned)
        }
        _ => None,
    }
}
