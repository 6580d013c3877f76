//! Prepares a sandbox before its task starts: creates it, and adds volumes, fetched files and secrets.

use super::{Error, secret_files, staging, volumes};
use crate::{
    fetch,
    sandbox::{self, Access},
    start_failure::StartFailure,
};
use proto_types::{ConditionKind, TaskInfo, executor_messages::TaskLaunch, task::DirectorySource};
use std::{borrow::Cow, io, path::Path, sync::Arc};

/// Fetches what a task needs into its sandbox. Until all is there nobody else gets at it; where something cannot be
/// fetched, the rest may still be on its way, and the sandbox stays closed.
pub(crate) async fn fill(launch: &Arc<TaskLaunch>, group: Vec<Arc<TaskLaunch>>, cache: &Path) -> Result<(), Error> {
    let launch = &blocking(launch, |launch| Ok(Arc::new(stage(launch)?.into_owned()))).await?;
    let access =
        blocking(launch, move |launch| make(launch, &group, |sandbox, _| sandbox::make_closed(sandbox))).await?;
    let uris: Vec<_> = launch.task.command.uris.iter().filter(|uri| !uri.is_secret()).cloned().collect();
    fetch::fetch(&uris, &launch.sandbox, access.owner(), cache).await?;
    let hand_over = move |launch: &TaskLaunch| {
        secret_files::write(launch, access)?;
        let given = sandbox::hand_over(&launch.sandbox, access);
        given.map_err(|source| Error::Chown { path: launch.sandbox.clone(), source })
    };
    blocking(launch, hand_over).await
}

/// Makes a task's sandbox, if it is not there. The engine must not make it: it would be root's.
pub(crate) async fn make_sandbox(launch: &Arc<TaskLaunch>, group: Vec<Arc<TaskLaunch>>) -> Result<(), Error> {
    blocking(launch, move |launch| make(stage(launch)?.as_ref(), &group, sandbox::make)).await.map(drop)
}

/// Why a custom executor's task has no sandbox.
#[derive(Debug, Clone)]
pub struct SandboxFailure {
    pub message: String,
    pub is_machine_fault: bool,
}

/// Makes the sandbox of a custom executor's task, with its volumes and shared directories. They belong to the executor's
/// user, because the executor decides as whom and in which container the task runs.
pub fn make_for_executor(launch: &TaskLaunch, group: &[TaskLaunch], user: Option<&str>) -> Result<(), SandboxFailure> {
    let as_process = |launch: &TaskLaunch| {
        let mut task = TaskInfo { container: None, ..TaskInfo::clone(&launch.task) };
        task.command.user = user.map(str::to_owned);
        task.command.directories.retain(|directory| !matches!(directory.source, DirectorySource::Host(_)));
        Arc::new(TaskLaunch { task: Arc::new(task), user: None, ..launch.clone() })
    };
    let owners: Vec<_> =
        group.iter().filter(|other| other.task.own_volumes().next().is_some()).map(as_process).collect();
    make(&as_process(launch), &owners, sandbox::make).map(drop).map_err(|error| SandboxFailure {
        message: proffer_client::exit::chain(&error),
        is_machine_fault: error.condition() == Some(ConditionKind::CannotLaunch),
    })
}

fn stage(launch: &TaskLaunch) -> Result<Cow<'_, TaskLaunch>, Error> {
    staging::begin(launch).map_err(|source| Error::Create { path: launch.sandbox.clone(), source })
}

/// Makes a sandbox in this way, with the directories that it has from elsewhere; says who gets at it.
fn make(
    launch: &TaskLaunch,
    group: &[Arc<TaskLaunch>],
    by: impl FnOnce(&Path, Access) -> io::Result<()>,
) -> Result<Access, Error> {
    let access = Access::to(launch)?;
    let path = || launch.sandbox.clone();
    by(&launch.sandbox, access).map_err(|source| Error::Create { path: path(), source })?;
    volumes::prepare(launch, group, access).map_err(|source| Error::Directories { path: path(), source })?;
    Ok(access)
}

/// Does something that may take long, such as to look up a user, where it holds up nobody.
async fn blocking<T: Send + 'static>(
    launch: &Arc<TaskLaunch>,
    work: impl FnOnce(&TaskLaunch) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let launch = Arc::clone(launch);
    tokio::task::spawn_blocking(move || work(&launch)).await?
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{
        KillPolicy, TaskInfo,
        container::{Container, Docker, Mount},
        task::{Command, Uri},
    };
    use std::os::unix::fs::MetadataExt;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    fn launch(sandbox: &Path, uri: String) -> Arc<TaskLaunch> {
        let uri = Uri { value: uri, extract: false, executable: false, cache: false, output_file: None, sha256: None };
        let user = nix::unistd::geteuid().is_root().then(|| "nobody".to_owned());
        let task = TaskInfo {
            id: "t".parse().unwrap(),
            name: "t".to_owned(),
            resources: "cpus:1".parse().unwrap(),
            command: Command { uris: vec![uri], user, ..Command::default() },
            container: None,
            health_check: None,
            kill_policy: KillPolicy::default(),
            max_completion_time: None,
            labels: Default::default(),
            data: Vec::new(),
            discovery: None,
            options: Default::default(),
        };
        Arc::new(TaskLaunch {
            task: Arc::new(task),
            sandbox: sandbox.to_owned(),
            user: None,
            adopt: false,
            gpus: Vec::new(),
        })
    }

    #[tokio::test]
    async fn a_sandbox_is_its_users_only_once_it_is_filled() {
        let place = tempfile::tempdir().unwrap();
        let sandbox = place.path().join("sandboxes/f/t");
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let launch = launch(&sandbox, format!("http://{}/file", server.local_addr().unwrap()));
        let own = nix::unistd::geteuid().as_raw();
        let user = Access::to(&launch).unwrap().owner();
        let state = || sandbox.metadata().map(|found| (found.uid(), found.mode() & 0o777)).unwrap();
        let serve = async {
            let (mut stream, _) = server.accept().await.unwrap();
            let _ = stream.read(&mut [0; 4096]).await;
            assert_eq!(state(), (own, 0o700), "while it is filled");
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nhi").await.unwrap();
        };
        let (filled, ()) = tokio::join!(fill(&launch, Vec::new(), place.path()), serve);
        filled.unwrap();
        assert_eq!(state(), (user.map_or(own, |user| user.uid), 0o750));
        assert_eq!(std::fs::read_to_string(sandbox.join("file")).unwrap(), "hi");
    }

    #[harness::test]
    async fn no_user_reaches_a_sandbox_before_the_engine_has_mounted_its_directory() {
        harness::require!(Root);
        let place = harness::directory("agent").unwrap();
        let layout = crate::layout::Layout::new(place.path());
        let file = place.path().join("file");
        std::fs::write(layout.secured(), "").and_then(|()| std::fs::write(&file, "hi")).unwrap();
        let sandbox = layout.sandboxes().join("f/t");
        let mount = Mount { source: "./data".to_owned(), container_path: "/data".to_owned(), read_only: false };
        let docker = Docker { volumes: vec![mount], ..Docker::default() };
        let mut launch = launch(&sandbox, format!("file://{}", file.display()));
        Arc::make_mut(&mut Arc::make_mut(&mut launch).task).container = Some(Container::Docker(docker.clone()));
        std::fs::create_dir_all(sandbox.join("of-an-earlier-task")).unwrap();
        std::fs::set_permissions(place.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();

        fill(&launch, Vec::new(), place.path()).await.unwrap();
        std::fs::write(sandbox.join("control"), "").unwrap();
        make_sandbox(&launch, Vec::new()).await.unwrap();
        let state = |path: &Path| path.metadata().map(|found| (found.uid(), found.mode() & 0o777)).unwrap();
        assert_eq!([state(&sandbox), state(&layout.staged_sandboxes())], [(0, 0o700); 2]);
        assert!(staging::place(&sandbox, &docker).starts_with(layout.staged_sandboxes()));

        // An executor that adopts the container does it again.
        for _ in 0..2 {
            staging::finish(&sandbox, &docker).unwrap();
            assert_eq!(state(&sandbox), (Access::to(&launch).unwrap().owner().unwrap().uid, 0o700));
            let found = ["file", "control", "of-an-earlier-task"].map(|name| sandbox.join(name).exists());
            assert_eq!(found, [true, true, false]);
        }
    }
}
