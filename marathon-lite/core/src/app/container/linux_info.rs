//! `linuxInfo`: a container's seccomp profile and IPC mode.

use crate::{
    app::render::put_some,
    json::{Fields, Item, Report},
};
use proto_types::{
    container::{EngineOption, is_profile_name},
    ipc::PrivateIpc,
};
use serde_json::{Map, Value, json};

/// The profile that DC/OS gives its containers, which is the engine's own.
const DEFAULT_PROFILES: [&str; 2] = ["default.json", "default"];

/// The default size of a process's private `/dev/shm` in MiB. Docker uses the same for containers.
const SHM_SIZE_DEFAULT: u32 = 64;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LinuxInfo {
    /// Which system calls are allowed. None: those that the engine allows by default.
    pub seccomp: Option<Seccomp>,
    /// Sharing of memory and semaphores with the container. Default: none.
    pub ipc: Option<IpcInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Seccomp {
    pub profile_name: Option<String>,
    /// Whether all system calls are allowed.
    pub unconfined: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IpcInfo {
    pub mode: IpcMode,
    /// The size of `/dev/shm` in MiB. None: the engine's default.
    pub shm_size: Option<u32>,
}

/// With whom a container shares memory and semaphores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IpcMode {
    /// `PRIVATE`: with nobody.
    Private,
    /// `SHARE_PARENT`: with the agent's machine, or with the other containers of its pod.
    ShareParent,
}

impl IpcMode {
    const NAMES: [(&str, Self); 2] = [("PRIVATE", Self::Private), ("SHARE_PARENT", Self::ShareParent)];

    const fn name(self) -> &'static str {
        match self {
            Self::Private => "PRIVATE",
            Self::ShareParent => "SHARE_PARENT",
        }
    }
}

impl LinuxInfo {
    /// `linuxInfo` of an app's container, a pod, or a pod's container.
    pub(crate) fn read(fields: &Fields<'_>) -> Option<Self> {
        fields.read("linuxInfo", |item| {
            let fields = item.object()?;
            Some(Self { seccomp: fields.read("seccomp", seccomp), ipc: fields.read("ipcInfo", ipc) })
        })
    }

    pub(crate) fn render(&self) -> Value {
        let mut out = Map::new();
        let seccomp = |seccomp: &Seccomp| {
            let mut out = Map::new();
            put_some(&mut out, "profileName", seccomp.profile_name.clone());
            out.insert("unconfined".into(), seccomp.unconfined.into());
            Value::Object(out)
        };
        let ipc = |ipc: &IpcInfo| match ipc.shm_size {
            Some(size) => json!({"mode": ipc.mode.name(), "shmSize": size}),
            None => json!({"mode": ipc.mode.name()}),
        };
        put_some(&mut out, "seccomp", self.seccomp.as_ref().map(seccomp));
        put_some(&mut out, "ipcInfo", self.ipc.as_ref().map(ipc));
        Value::Object(out)
    }

    /// Checks it; `image` says whether an engine runs the container.
    pub(crate) fn check(&self, image: bool, at: &str, report: &Report) {
        if let Some(Seccomp { profile_name: Some(name), unconfined }) = &self.seccomp {
            let path = format!("{at}/linuxInfo/seccomp/profileName");
            if *unconfined {
                report.refuse(&path, "must not be set together with 'unconfined'");
            } else if !image {
                report.refuse(&path, "needs an image, because system calls of plain processes are not restricted");
            } else if !is_profile_name(name) {
                let why = "must be the name of a file in the agents' --seccomp-config-dir: up to 255 letters, digits, \
                           '.', '_' and '-', not starting with '.', and neither 'unconfined' nor 'builtin'";
                report.refuse(&path, why);
            }
        }
        let Some(ipc) = &self.ipc else { return };
        if ipc.mode == IpcMode::ShareParent && ipc.shm_size.is_some() {
            let why = "is allowed with the mode PRIVATE only, because the size of a shared /dev/shm cannot be set";
            report.refuse(&format!("{at}/linuxInfo/ipcInfo/shmSize"), why);
        }
    }

    /// The private IPC namespace that this asks for, in the form for processes.
    pub(crate) fn private_ipc(&self) -> Option<PrivateIpc> {
        let ipc = self.ipc.as_ref().filter(|ipc| ipc.mode == IpcMode::Private)?;
        Some(PrivateIpc { shm_size: ipc.shm_size.unwrap_or(SHM_SIZE_DEFAULT), name: None })
    }

    /// The same as options of the engine. `parent` is the value of `ipc` that shares with the parent.
    #[must_use]
    pub fn options(&self, parent: &str) -> Vec<EngineOption> {
        let option = |name: &str, value: String| EngineOption { name: name.to_owned(), value };
        let unconfined = self.seccomp.as_ref().is_some_and(|seccomp| seccomp.unconfined);
        let mut options = Vec::new();
        options.extend(unconfined.then(|| option("security-opt", "seccomp=unconfined".to_owned())));
        let profile = self.seccomp.as_ref().and_then(|seccomp| seccomp.profile_name.as_deref());
        let profile = profile.filter(|name| !DEFAULT_PROFILES.contains(name));
        options.extend(profile.map(|name| option("security-opt", format!("seccomp={name}"))));
        if let Some(ipc) = &self.ipc {
            let mode = if ipc.mode == IpcMode::Private { "private" } else { parent };
            options.push(option("ipc", mode.to_owned()));
            options.extend(ipc.shm_size.map(|size| option("shm-size", format!("{size}m"))));
        }
        options
    }
}

fn seccomp(item: &Item<'_>) -> Option<Seccomp> {
    let fields = item.object()?;
    let profile_name = fields.read("profileName", Item::non_empty_text);
    Some(Seccomp { profile_name, unconfined: fields.read("unconfined", Item::flag).unwrap_or(false) })
}

fn ipc(item: &Item<'_>) -> Option<IpcInfo> {
    let fields = item.object()?;
    let mode = fields.required("mode").and_then(|item| item.choice(&IpcMode::NAMES));
    let size = fields.read("shmSize", |item| item.whole(1..=u64::from(u32::MAX)));
    Some(IpcInfo { mode: mode?, shm_size: size.and_then(|size| u32::try_from(size).ok()) })
}

#[cfg(test)]
mod tests {
    use crate::{app, capabilities::Capabilities};
    use serde_json::{Value, json};

    fn refused(mut container: Value, linux: Value) -> Option<String> {
        container["linuxInfo"] = linux;
        let body = json!({"id": "/a", "cmd": "x", "container": container});
        app::define(&body, &Capabilities::default()).err().map(|refusal| format!("{refusal:?}"))
    }

    #[test]
    fn what_an_agent_cannot_do_is_named_with_its_field() {
        let process = json!({"type": "MESOS"});
        let image = json!({"docker": {"image": "i"}});
        let private = json!({"ipcInfo": {"mode": "PRIVATE", "shmSize": 64}});
        assert_eq!(refused(image.clone(), private.clone()), None);
        assert_eq!(refused(image.clone(), json!({"seccomp": {"profileName": "default.json"}})), None);
        assert_eq!(refused(process.clone(), json!({"ipcInfo": {"mode": "SHARE_PARENT"}})), None);
        assert_eq!(refused(process.clone(), private), None);
        for (container, linux, field) in [
            (&process, json!({"seccomp": {"profileName": "a.json"}}), "seccomp/profileName"),
            (&image, json!({"ipcInfo": {"mode": "SHARE_PARENT", "shmSize": 1}}), "ipcInfo/shmSize"),
            (&image, json!({"seccomp": {"profileName": "../mine.json"}}), "seccomp/profileName"),
            (&image, json!({"seccomp": {"profileName": "default", "unconfined": true}}), "seccomp/profileName"),
        ] {
            let refusal = refused(container.clone(), linux).unwrap();
            assert!(refusal.contains(&format!("/container/linuxInfo/{field}")), "{refusal}");
        }
    }
}
