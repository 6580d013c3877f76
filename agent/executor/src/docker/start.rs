//! Creates and starts a container, and pulls its image if needed.

use super::{
    create::{self, SANDBOX, gpus, init::add_init},
    engine::{Engine, LONG_TIMEOUT, call},
    error::{Error, lacks_image, status},
    image::{Image, note_use},
    logs::Output,
    owners,
    remove::discard,
    shared_namespaces, state, user_name,
    version::EngineKind,
    volume_owner::Unowned,
};
use crate::{output::retention::Rotation, sandbox::staging};
use bollard::{
    Docker,
    models::{ContainerCreateBody, ContainerCreateResponse, ImageConfig},
    query_parameters::CreateContainerOptionsBuilder,
};
use proffer_server::shutdown::CancellationToken;
use proto_types::{GpuDevice, ResolvedImage, TaskInfo, container, unix_id::UnixId};
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

const MISSING_AFTER_PULL: &str = "the image is missing although it was pulled";

#[derive(Debug, Clone)]
pub struct Spec {
    /// Its name, unique on this machine.
    pub name: String,
    pub task: Arc<TaskInfo>,
    pub docker: container::Docker,
    /// Its environment, the command's own included.
    pub environment: Vec<(String, String)>,
    /// The sandbox, by its absolute path.
    pub sandbox: PathBuf,
    /// As whom: one of this machine's users or of the image's. None: the image's choice.
    pub user: Option<String>,
    /// Labels by which the container is found again.
    pub labels: Vec<(String, String)>,
    pub gpus: Vec<GpuDevice>,
    /// The names of containers whose network or memory it shares. They may still have to be started.
    pub joins: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Started {
    pub id: String,
    pub image: ResolvedImage,
    /// Its main process; 0: not asked for.
    pub pid: u32,
    pub ip_address: Option<String>,
    /// What the engine has warned of, such as a limit that it cannot set.
    pub warnings: Vec<String>,
}

/// What can only be done when the container exists.
#[derive(Default)]
struct BeforeStart {
    /// The owner's id that gets a name.
    id: Option<UnixId>,
    volumes: Option<Unowned>,
}

enum Failure {
    /// Its image is not here.
    LacksImage(String),
    Other(Error),
}

impl Engine {
    /// Starts a container. The output goes to the sandbox from then on. Once it is unwanted it is not waited for its image
    /// or its turn; what the engine has begun goes on, so that nothing runs of which nobody knows.
    ///
    /// # Errors
    /// If it does not run afterwards; then nothing of it is left.
    pub async fn start(
        &self,
        spec: &Spec,
        progress: &(dyn Fn(String) + Send + Sync),
        cancelled: &CancellationToken,
    ) -> Result<Started, Error> {
        let (docker, engine_kind) = self.connect().await?;
        let launched = Box::pin(self.pull_and_launch(&docker, engine_kind, spec, progress, cancelled)).await;
        let moved = staging::finish(&spec.sandbox, &spec.docker);
        let (ContainerCreateResponse { id, warnings }, image) = launched?;
        if let Err(source) = moved {
            discard(&docker, &id).await;
            return Err(Error::MayHaveRun(Box::new(Error::Output { path: spec.sandbox.clone(), source })));
        }
        self.follow(&docker, &id, spec.sandbox.clone(), self.rotation(&spec.task));
        let has_address = !matches!(spec.docker.network, container::Network::Host | container::Network::None);
        // The agent needs the pid to adjust the scores of a task that may exceed its requested memory.
        if !has_address && !spec.task.may_exceed_memory() {
            return Ok(Started { id, image: image.resolved, pid: 0, ip_address: None, warnings });
        }
        // It runs, address or not.
        let state = state::state(&docker, &id).await.ok();
        let (pid, ip_address) = state.map_or((0, None), |state| (state.pid, state.ip_address));
        Ok(Started { id, image: image.resolved, pid, ip_address, warnings })
    }

    async fn pull_and_launch(
        &self,
        docker: &Docker,
        engine_kind: EngineKind,
        spec: &Spec,
        progress: &(dyn Fn(String) + Send + Sync),
        cancelled: &CancellationToken,
    ) -> Result<(ContainerCreateResponse, Image), Error> {
        Box::pin(owners::check_network(docker, spec)).await?;
        let mut body = self.prepare(spec, engine_kind).await?;
        unless_cancelled(cancelled, Box::pin(self.set_cgroup_parent(docker, engine_kind, &mut body))).await?;
        Box::pin(gpus::add(docker, engine_kind, spec, &mut body)).await?;
        // On the heap: what they wait for has room for every kind of answer.
        let find_image = || unless_cancelled(cancelled, Box::pin(self.image(docker, spec, progress)));
        let mut image = find_image().await?;
        note_use(spec, &image.resolved).await;
        unless_cancelled(cancelled, Box::pin(shared_namespaces::wait(docker, spec))).await?;
        let mut launched = self.launch(docker, spec, &image, body.clone(), cancelled).await;
        if let Err(Failure::LacksImage(_)) = launched {
            image = find_image().await?;
            launched = self.launch(docker, spec, &image, body, cancelled).await;
        }
        let created = launched.map_err(|failure| match failure {
            Failure::LacksImage(reason) => Error::MissingImage { image: spec.docker.image.clone(), reason },
            Failure::Other(error) => error,
        })?;
        Ok((created, image))
    }

    /// Everything on disk that a container needs.
    async fn prepare(&self, spec: &Spec, engine_kind: EngineKind) -> Result<ContainerCreateBody, Error> {
        let owned = spec.clone();
        let rotation = self.rotation(&spec.task);
        let work = move || {
            // Made now, so that a sandbox that cannot be written fails the start and not the output.
            Output::open(&staging::place(&owned.sandbox, &owned.docker), rotation)
                .map_err(|source| Error::Output { path: owned.sandbox.clone(), source })?;
            create::body(&owned, engine_kind)
        };
        let prepared = tokio::task::spawn_blocking(work).await;
        prepared.unwrap_or_else(|error| {
            Err(Error::Output { path: spec.sandbox.clone(), source: std::io::Error::other(error) })
        })
    }

    /// Creates and starts, to the end even if the caller gives up: then the container is removed at once.
    async fn launch(
        &self,
        docker: &Docker,
        spec: &Spec,
        image: &Image,
        mut body: ContainerCreateBody,
        cancelled: &CancellationToken,
    ) -> Result<ContainerCreateResponse, Failure> {
        body.image = Some(image.reference.clone());
        if begins_in_sandbox(&image.config, spec) {
            body.working_dir = Some(SANDBOX.to_owned());
        }
        add_init(&mut body, &image.config);
        let permit = unless_cancelled(cancelled, self.permit(&self.shared.starts)).await.map_err(Failure::Other)?;
        let (answer, launched) = oneshot::channel();
        let docker = docker.clone();
        let name = spec.name.clone();
        let id = spec.user.as_deref().and_then(UnixId::parse).filter(|_| user_name::is_possible(&body));
        let volumes = Unowned::of(spec, body.user.as_deref().or(image.config.user.as_deref()));
        tokio::spawn(async move {
            let launched = create_and_start(&docker, &name, &BeforeStart { id, volumes }, body).await;
            drop(permit);
            if let Err(Ok(cancelled)) = answer.send(launched) {
                discard(&docker, &cancelled.id).await;
            }
        });
        launched.await.unwrap_or_else(|error| Err(Failure::Other(Error::Unreachable(error.to_string()))))
    }

    pub(super) async fn permit(&self, of: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Error> {
        of.clone().acquire_owned().await.map_err(|error| Error::Unreachable(error.to_string()))
    }

    /// The amount of a task's output to keep. A task with an invalid amount was never started.
    fn rotation(&self, task: &TaskInfo) -> Rotation {
        let otherwise = self.shared.settings.rotation;
        otherwise.of(task).unwrap_or(otherwise)
    }
}

/// Whether a container begins in its sandbox: one that is given things there by relative paths looks for them where Mesos
/// begins it, which is there unless the task or the image says otherwise.
fn begins_in_sandbox(image: &ImageConfig, spec: &Spec) -> bool {
    let command = &spec.task.command;
    let volumes = spec.docker.volumes.iter().map(|volume| &volume.container_path);
    let mut paths = command.directories.iter().map(|directory| &directory.path).chain(volumes);
    command.working_directory.is_none()
        && paths.any(|path| !path.starts_with('/'))
        && image.working_dir.as_ref().is_none_or(String::is_empty)
}

/// Creates and starts a container. An engine may lack its init program, which is a package of its own. Only an attempt
/// without one shows whether that was the cause of a refusal.
async fn create_and_start(
    docker: &Docker,
    name: &str,
    before: &BeforeStart,
    mut body: ContainerCreateBody,
) -> Result<ContainerCreateResponse, Failure> {
    let has_init = body.host_config.as_ref().is_some_and(|host| host.init == Some(true));
    let mut refusal = String::new();
    // A refusal that passes must not cost the container its init process, so it has to happen twice.
    for _ in 0..2 {
        match Box::pin(try_to_start(docker, name, before, body.clone(), LONG_TIMEOUT)).await {
            Err(Failure::Other(error @ (Error::Refused { .. } | Error::NotExecutable { .. }))) if has_init => {
                refusal = error.to_string();
            }
            started => return started,
        }
    }
    body.host_config.get_or_insert_default().init = Some(false);
    let mut created = Box::pin(try_to_start(docker, name, before, body, LONG_TIMEOUT)).await?;
    created
        .warnings
        .push(format!("the container only starts without an init process, so it may ignore SIGTERM: {refusal}"));
    Ok(created)
}

async fn try_to_start(
    docker: &Docker,
    name: &str,
    before: &BeforeStart,
    body: ContainerCreateBody,
    limit: Duration,
) -> Result<ContainerCreateResponse, Failure> {
    let options = CreateContainerOptionsBuilder::default().name(name).build();
    let created = match call(limit, Box::pin(docker.create_container(Some(options), body))).await {
        Ok(Ok(created)) => created,
        Ok(Err(error)) if lacks_image(&error) => {
            return Err(Failure::LacksImage(MISSING_AFTER_PULL.to_owned()));
        }
        Ok(Err(error)) if status(&error).is_some() => {
            return Err(Failure::Other(Error::of("create the container", &error)));
        }
        // Nobody knows whether it is there.
        Ok(Err(error)) => {
            discard(docker, name).await;
            return Err(Failure::Other(Error::of("create the container", &error)));
        }
        Err(timed_out) => {
            discard(docker, name).await;
            return Err(Failure::Other(timed_out));
        }
    };
    if let Some(id) = &before.id {
        user_name::add(docker, &created.id, id).await;
    }
    if let Some(volumes) = &before.volumes {
        volumes.hand_over(docker, &created.id).await;
    }
    let started = call(limit, docker.start_container(&created.id, None)).await;
    match started.and_then(|answer| answer.map_err(|error| Error::of_start(&error))) {
        Ok(_) => Ok(created),
        Err(error) => {
            discard(docker, &created.id).await;
            Err(Failure::Other(if error.is_transient() { Error::MayHaveRun(Box::new(error)) } else { error }))
        }
    }
}

async fn unless_cancelled<T>(
    cancelled: &CancellationToken,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    cancelled.run_until_cancelled(work).await.unwrap_or(Err(Error::Cancelled))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
        net::{UnixListener, UnixStream},
        sync::mpsc::{UnboundedSender, unbounded_channel},
    };

    /// Reports the request of a connection, and answers it unless its path contains `silent_at`.
    async fn answer(connection: UnixStream, silent_at: &str, requests: UnboundedSender<String>) -> std::io::Result<()> {
        let mut connection = BufReader::new(connection);
        let mut request = String::new();
        connection.read_line(&mut request).await?;
        let is_silent = request.contains(silent_at);
        let _ = requests.send(request);
        if !is_silent {
            let body = r#"{"Id": "box", "Warnings": []}"#;
            let head = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}", body.len());
            connection.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await?;
        }
        tokio::io::copy(&mut connection, &mut tokio::io::sink()).await.map(drop)
    }

    #[tokio::test]
    async fn a_start_that_the_engine_does_not_answer_fails_and_removes_its_container() {
        for silent_at in ["/create", "/start"] {
            let directory = tempfile::tempdir().unwrap();
            let socket = directory.path().join("socket");
            let listener = UnixListener::bind(&socket).unwrap();
            let (sender, mut requests) = unbounded_channel();
            tokio::spawn(async move {
                while let Ok((connection, _)) = listener.accept().await {
                    tokio::spawn(answer(connection, silent_at, sender.clone()));
                }
            });
            let engine = Engine::new(crate::docker::Settings { socket: Some(socket), ..Default::default() });
            let docker = engine.docker().unwrap();
            let limit = Duration::from_secs(1);
            let started =
                Box::pin(try_to_start(&docker, "box", &BeforeStart::default(), ContainerCreateBody::default(), limit))
                    .await;
            let Err(Failure::Other(error)) = started else { panic!("the silence at {silent_at} was not noticed") };
            assert_eq!(error.to_string(), Error::timed_out(limit).to_string());
            let requests: Vec<String> = std::iter::from_fn(|| requests.try_recv().ok()).collect();
            let is_removal = |request: &String| request.starts_with("DELETE") && request.contains("/containers/box?");
            assert!(requests.iter().any(is_removal), "{requests:?}");
        }
    }
}
