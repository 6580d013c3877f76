//! The copies of a user's files, which `proffer docker connect` sends for bind mounts. Each copy is a volume.
//!
//! An engine can only mount a single file by its path on the machine, and follows links there. So no container gets the
//! volume of a file as a whole, and only one regular file is ever written to it.

use super::{
    describe, find, items, mounts, privileged, success,
    temporary::{self, Temporary},
    text,
};
use crate::{
    api::{Call, Failure, body, images::archive, records, volumes},
    engines::Reply,
    tunnel::CopyRequest,
};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_api::{
    copies::{self, DIRECTORY, FILE, ListedCopy, ROOT},
    labels,
};
use docker_front_core::Container;
use proto_types::AgentId;
use serde_json::{Value, json};
use std::{
    io::{self, Read, Write},
    sync::Arc,
};
use tokio::sync::OwnedRwLockReadGuard;

/// The name of a single file in its volume.
pub(super) const FILE_NAME: &str = "file";

/// The volume and the user's path of a mount that copies.
fn copy_of(mount: &Value) -> Result<Option<(String, &str)>, Failure> {
    let Some(kind) = [DIRECTORY, FILE].into_iter().find(|kind| mount["Type"] == *kind) else { return Ok(None) };
    let (key, path) = text(&mount["Source"]).split_once(':').unwrap_or_default();
    if !records::is_id(key) || text(&mount["Target"]).contains(':') {
        return Err(Failure::invalid(format!(
            "a mount of the type {kind} needs KEY:PATH, and a target without a colon"
        )));
    }
    Ok(Some((copies::volume_name(kind, key), path)))
}

/// Keeps the copies of a new container from being removed as caches, until the result is dropped.
pub(super) async fn lock(call: &Call, body: &Value) -> Result<Vec<OwnedRwLockReadGuard<()>>, Failure> {
    let mut names: Vec<String> = mounts::volumes(&body["HostConfig"]).into_iter().map(|(name, _)| name).collect();
    for mount in items(&body["HostConfig"]["Mounts"]) {
        names.extend(copy_of(mount)?.map(|(name, _)| name));
    }
    names.retain(|name| copies::kind_of(name).is_some());
    let mut guards = Vec::new();
    for name in names {
        guards.push(call.term.copy_locks.of(&name).read_owned().await);
    }
    Ok(guards)
}

/// Records the volumes of a new container's copies, and returns their names.
pub(super) async fn record(call: &Call, body: &Value) -> Result<Vec<String>, Failure> {
    let mounts: Vec<&Value> = items(&body["HostConfig"]["Mounts"]).collect();
    let project = text(&body["Labels"]["com.docker.compose.project"]);
    let mut names = Vec::new();
    for mount in mounts {
        if let Some((name, path)) = copy_of(mount)? {
            let mut body = json!({"Labels": {labels::COPY_OF: path, labels::COPY_FOR: project}});
            if mount["ReadOnly"] == true {
                body["Labels"][labels::COPY_READ_ONLY] = "true".into();
            }
            volumes::find_or_create(call, &name, body).await?;
            names.push(name);
        }
    }
    Ok(names)
}

pub(super) fn refuse_volume_of_file(name: &str) -> Result<(), Failure> {
    match copies::kind_of(name) {
        Some(FILE) => Err(Failure::invalid(format!("volume {name} holds the copy of a file; mount that file instead"))),
        _ => Ok(()),
    }
}

/// Turns the mounts that copy into those that the engine knows. Their volumes must exist.
pub(super) async fn resolve(call: &Call, agent: &AgentId, host_config: &mut Value) -> Result<(), Failure> {
    let Some(Value::Array(mounts)) = host_config.get_mut("Mounts") else { return Ok(()) };
    let mut binds = Vec::new();
    for mount in std::mem::take(mounts) {
        let target = text(&mount["Target"]);
        let is_read_only = mount["ReadOnly"] == true;
        match copy_of(&mount)? {
            None => mounts.push(mount),
            // Unlike `Mounts`, `Binds` may name a file that only arrives before the start.
            Some((name, _)) if mount["Type"] == FILE => {
                let volume = own_volume(call, agent, &name).await?;
                let mode = if is_read_only { "ro" } else { "rw" };
                binds.push(format!("{}/{FILE_NAME}:{target}:{mode}", text(&volume["Mountpoint"])).into());
            }
            Some((name, _)) => mounts.push(volume_mount(&name, target, is_read_only)),
        }
    }
    if !binds.is_empty() {
        host_config["Binds"] = items(&host_config["Binds"]).cloned().chain(binds).collect();
    }
    Ok(())
}

fn volume_mount(name: &str, target: &str, is_read_only: bool) -> Value {
    json!({"Type": "volume", "Source": name, "Target": target, "ReadOnly": is_read_only, "VolumeOptions": {"NoCopy": true}})
}

/// Users cannot set the label with the id, so it shows that only the front has written to a file's volume.
pub(super) async fn own_volume(call: &Call, agent: &AgentId, name: &str) -> Result<Value, Failure> {
    let details = records::inspect(call, agent, &call.path(&["volumes", name])).await?;
    let is_copy = |details: &Value| records::is_own(call, details) && details["Labels"][labels::COPY_ID].is_string();
    details.filter(is_copy).ok_or_else(|| records::name_is_taken(call, "volume", name, agent))
}

/// Lists a container's copies. With the parameter `changes`, it also says whether containers have changed them.
pub(crate) async fn list_copies(call: Call, _: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    let mut listed = Vec::new();
    for name in container.volumes.iter().filter(|name| copies::kind_of(name).is_some()) {
        let found = &own_volume(&call, &container.agent, name).await?["Labels"];
        let mut copy = ListedCopy {
            volume: name.clone(),
            path: text(&found[labels::COPY_OF]).to_owned(),
            id: text(&found[labels::COPY_ID]).to_owned(),
            pool: call.term.view().pool().to_owned(),
            is_unchanged: None,
        };
        if let Some(volume) = call.term.view().volumes.get(name).filter(|_| call.flag(copies::CHANGES_PARAMETER)) {
            copy.is_unchanged = volumes::caches::is_cache(&call.term, volume).await;
        }
        listed.push(copy);
    }
    Ok(Json(listed).into_response())
}

/// The container, and the kind and name of its copy in the parameter `volume`.
pub(super) async fn named_copy(call: &Call) -> Result<(Arc<Container>, &'static str, &str), Failure> {
    let container = find(call, &call.name)?;
    let name = call.param(copies::VOLUME_PARAMETER).unwrap_or_default();
    privileged::check_use(call, &container).await?;
    let kind = copies::kind_of(name).filter(|_| container.volumes.contains(name));
    let kind = kind.ok_or_else(|| Failure::invalid(format!("container {} has no copy {name}", container.name)))?;
    Ok((container, kind, name))
}

/// A container that has only this copy, at [`ROOT`].
pub(super) async fn open_copy(call: &Call, container: &Container, name: &str) -> Result<Temporary, Failure> {
    let described = describe(call, container).await?;
    let model = json!({"Image": described["Image"], "Labels": described["Config"]["Labels"]});
    let mount = volume_mount(name, &format!("/{ROOT}"), false);
    Temporary::create(call, &container.agent, &temporary::name_for(name), &model, mount).await
}

pub(super) async fn paths_in(request: Request) -> Result<Vec<String>, Failure> {
    let invalid = |error| Failure::invalid(format!("the body must be a list of paths: {error}"));
    serde_json::from_slice(&body(request).await?).map_err(invalid)
}

/// Unpacks an archive into the copy that the parameter `volume` names.
pub(crate) async fn fill_copy(call: Call, request: Request) -> Result<Response, Failure> {
    let (container, kind, name) = named_copy(&call).await?;
    let agent = &container.agent;
    let through = open_copy(&call, &container, name).await?;
    let body =
        if kind == FILE { archive::rewrite(request.into_body(), only_first_file)?.0 } else { request.into_body() };
    // Otherwise a file would replace a directory with all that containers have written into it.
    let url = format!("/containers/{}/archive?path=/&noOverwriteDirNonDir=true", through.id);
    let upload = Request::builder().method(Method::PUT).uri(url);
    let upload = upload.body(body).map_err(|error| Failure::internal(error.to_string()))?;
    let unpack = async {
        let reply = Reply::read(call.term.engines.send(agent, upload).await?).await;
        through.remove().await;
        success(reply.map_err(|error| Failure::outcome_unknown(error.to_string()))?).map(drop)
    };
    write_as_user(&call, agent, name, Box::pin(unpack)).await
}

/// Runs a change that comes from the user's machine. A copy that no container had changed still counts as unchanged.
async fn write_as_user(
    call: &Call,
    agent: &AgentId,
    volume: &str,
    write: impl Future<Output = Result<(), Failure>>,
) -> Result<Response, Failure> {
    let engines = &call.term.engines;
    let was_unchanged = engines.examine_copy(agent, volume, CopyRequest::IsUnchanged).await == Some(Value::Bool(true));
    write.await?;
    if was_unchanged {
        engines.examine_copy(agent, volume, CopyRequest::RecordAsSent).await;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Deletes paths in the copy of a directory, which the parameter `volume` names. The body lists them in JSON.
pub(crate) async fn delete_copied(call: Call, request: Request) -> Result<Response, Failure> {
    let (container, DIRECTORY, name) = named_copy(&call).await? else {
        return Err(Failure::invalid("only the copy of a directory has files that can be deleted"));
    };
    let paths = paths_in(request).await?;
    own_volume(&call, &container.agent, name).await?;
    let delete = async { Ok(call.term.engines.delete_files(&container.agent, name, &paths).await?) };
    write_as_user(&call, &container.agent, name, delete).await
}

fn only_first_file(input: &mut dyn Read, output: &mut dyn Write) -> io::Result<()> {
    let mut archive = tar::Archive::new(input);
    let entry = archive.entries()?.next().transpose()?.filter(|entry| entry.header().entry_type().is_file());
    let entry = entry.ok_or_else(|| io::Error::other("the archive does not begin with a regular file"))?;
    let mut header = tar::Header::new_gnu();
    header.set_size(entry.size());
    header.set_mode(entry.header().mode()? & 0o777);
    header.set_uid(entry.header().uid()?);
    header.set_gid(entry.header().gid()?);
    header.set_mtime(entry.header().mtime()?);
    let mut builder = tar::Builder::new(output);
    let time = copies::sent_time("", entry.size(), header.mtime()?.cast_signed());
    builder.append_pax_extensions([("mtime", time.as_bytes())])?;
    builder.append_data(&mut header, format!("{ROOT}/{FILE_NAME}"), entry)?;
    builder.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passed(kinds: &[tar::EntryType]) -> io::Result<Vec<(String, tar::EntryType)>> {
        let mut builder = tar::Builder::new(Vec::new());
        for kind in kinds {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(*kind);
            header.set_size(0);
            header.set_mode(0o4755);
            header.set_uid(0);
            header.set_gid(0);
            builder.append_data(&mut header, "any", io::empty())?;
        }
        let mut output = Vec::new();
        only_first_file(&mut builder.into_inner()?.as_slice(), &mut output)?;
        let mut archive = tar::Archive::new(output.as_slice());
        let entries = archive.entries()?.flatten();
        Ok(entries.map(|one| (one.path().unwrap().display().to_string(), one.header().entry_type())).collect())
    }

    #[test]
    fn the_volume_of_a_file_never_gets_a_link() {
        use tar::EntryType::{Link, Regular, Symlink};
        assert_eq!(passed(&[Regular, Symlink]).unwrap(), [("proffer-copy/file".to_owned(), Regular)]);
        for first in [Symlink, Link] {
            passed(&[first, Regular]).unwrap_err();
        }
    }
}
