//! Containers of earlier executors, with a real engine.

use super::{Containers, ContainersByTask, lock, orphans::Orphans};
use crate::{
    docker::{Engine, SANDBOX_LABEL, Settings},
    environment::ExecutorContext,
    event::Event,
};
use bollard::{models::ContainerCreateBody, query_parameters::CreateImageOptionsBuilder};
use executor_core::{Adoption, Exit, Input};
use futures::TryStreamExt;
use harness::require;
use proto_types::{
    FrameworkId, KillPolicy, TaskId, TaskInfo,
    container::{Container, Docker, Network},
    executor_messages::TaskLaunch,
    task::Command,
};
use std::{
    path::{Path, PathBuf},
    process,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{net::UnixListener, sync::mpsc};

struct Bench {
    engine: Engine,
    framework: FrameworkId,
    image: String,
    context: tempfile::TempDir,
}

impl Bench {
    async fn new() -> Self {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let mark = format!("{}-{}", process::id(), NUMBER.fetch_add(1, Ordering::Relaxed));
        let engine = Engine::new(Settings::default());
        let image = format!("proffer-test/works:{mark}");
        let framework = FrameworkId::new(format!("works-{mark}")).unwrap();
        // Agrees on the version of the interface.
        engine.list(Vec::new()).await.unwrap();
        let empty = bollard::body_full(tar::Builder::new(Vec::new()).into_inner().unwrap().into());
        let options = CreateImageOptionsBuilder::default().from_src("-").repo(&image).build();
        let docker = engine.docker().unwrap();
        docker.create_image(Some(options), Some(empty), None).try_collect::<Vec<_>>().await.unwrap();
        Self { engine, framework, image, context: tempfile::tempdir().unwrap() }
    }

    fn sandboxes(&self) -> PathBuf {
        self.context.path().join(self.framework.as_str())
    }

    /// Makes a container as an earlier executor would have, and does not start it.
    async fn make(&self, task: &str, sandbox: &Path) -> String {
        let labels = [
            ("proffer.framework", self.framework.as_str()),
            ("proffer.task", task),
            ("proffer.agent", "old"),
            (SANDBOX_LABEL, sandbox.to_str().unwrap()),
        ];
        let body = ContainerCreateBody {
            image: Some(self.image.clone()),
            cmd: Some(vec!["never".to_owned()]),
            labels: Some(labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into()),
            ..ContainerCreateBody::default()
        };
        self.engine.docker().unwrap().create_container(None, body).await.unwrap().id
    }

    fn containers(&self, engine: &Engine) -> (Containers, mpsc::Receiver<Event>) {
        let (events, incoming) = mpsc::channel(16);
        (Containers::new(engine.clone(), self.sandboxes(), events), incoming)
    }

    fn launch(&self, task: &str) -> Arc<TaskLaunch> {
        let container = Docker { image: self.image.clone(), network: Network::None, ..Docker::default() };
        let info = TaskInfo {
            id: TaskId::new(task).unwrap(),
            name: task.to_owned(),
            resources: "cpus:0.1".parse().unwrap(),
            command: Command::default(),
            container: Some(Container::Docker(container)),
            health_check: None,
            kill_policy: KillPolicy::default(),
            max_completion_time: None,
            labels: Default::default(),
            data: Vec::new(),
            discovery: None,
            options: Default::default(),
        };
        Arc::new(TaskLaunch {
            task: Arc::new(info),
            sandbox: self.sandboxes().join(task),
            user: None,
            adopt: true,
            gpus: Vec::new(),
        })
    }

    fn executor_context(&self) -> ExecutorContext {
        ExecutorContext {
            framework: self.framework.clone(),
            agent: Some("new".parse().unwrap()),
            hostname: String::new(),
            pids_max: 0,
            kill_grace: Duration::from_secs(60),
        }
    }

    /// Adopts a task's container as an executor does whose agent has another id now.
    async fn adopt(&self, containers: &Containers, incoming: &mut mpsc::Receiver<Event>, task: &str) -> Input {
        containers.adopt(&self.executor_context(), self.launch(task));
        match incoming.recv().await {
            Some(Event::Input(input)) => input,
            other => panic!("an adoption has an outcome, not {other:?}"),
        }
    }

    async fn left(&self) -> Vec<String> {
        let labels = vec![format!("proffer.framework={}", self.framework)];
        let listed = self.engine.list(labels).await.unwrap();
        let mut left: Vec<String> = listed.into_iter().filter_map(|container| container.id).collect();
        left.sort();
        left
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        // A failed test leaves nothing either.
        let filter = format!("label=proffer.framework={}", self.framework);
        let containers = format!("docker ps -aq --filter {filter} | xargs -r docker rm -fv");
        let script = format!("{containers}; docker rmi -f {}", self.image);
        let _ = process::Command::new("sh").args(["-c", &script]).stdout(process::Stdio::null()).status();
    }
}

#[harness::test]
async fn what_an_earlier_executor_left_and_nobody_asks_for_is_removed() {
    require!(Docker);
    let bench = Bench::new().await;
    let wanted = bench.make("wanted", &bench.sandboxes().join("wanted")).await;
    bench.make("stray", &bench.sandboxes().join("stray")).await;
    let of_another_agent = bench.make("stray", Path::new("/elsewhere/stray")).await;
    let known = ContainersByTask::default();
    lock(&known).insert(TaskId::new("wanted").unwrap(), None);
    Orphans { engine: bench.engine.clone(), sandboxes: bench.sandboxes(), known }.remove(Duration::ZERO).await;
    let mut expected = [wanted, of_another_agent.clone()];
    expected.sort();
    assert_eq!(bench.left().await, expected);
    let all = bench.engine.in_directory(&bench.sandboxes()).await.unwrap();
    bench.engine.remove_all(all).await.unwrap();
    assert_eq!(bench.left().await, [of_another_agent]);
}

#[harness::test]
async fn a_container_is_found_again_although_its_agent_has_another_id() {
    require!(Docker);
    let bench = Bench::new().await;
    bench.make("t", &bench.sandboxes().join("t")).await;
    let (containers, mut incoming) = bench.containers(&bench.engine);
    let never = Exit::Unknown("its container was created but never ran".to_owned());
    let expected = Input::Adopted { task: TaskId::new("t").unwrap(), adoption: Adoption::Exited(never) };
    assert_eq!(bench.adopt(&containers, &mut incoming, "t").await, expected);
}

#[harness::test]
async fn a_container_is_removed_when_the_engine_can_again() {
    require!(Docker);
    let bench = Bench::new().await;
    bench.make("t", &bench.sandboxes().join("t")).await;
    let socket = bench.context.path().join("docker.sock");
    std::os::unix::fs::symlink("/var/run/docker.sock", &socket).unwrap();
    let (mut containers, mut incoming) =
        bench.containers(&Engine::new(Settings { socket: Some(socket.clone()), ..Settings::default() }));
    bench.adopt(&containers, &mut incoming, "t").await;
    std::fs::remove_file(&socket).unwrap();
    let deaf = UnixListener::bind(&socket).unwrap();
    containers.release(&TaskId::new("t").unwrap());
    drop(deaf.accept().await.unwrap());
    drop(deaf);
    std::fs::remove_file(&socket).unwrap();
    std::os::unix::fs::symlink("/var/run/docker.sock", &socket).unwrap();
    containers.end().await;
    assert_eq!(bench.left().await, Vec::<String>::new());
}

#[harness::test]
async fn a_container_without_its_own_grace_period_gets_that_of_the_agent() {
    require!(Docker);
    let bench = Bench::new().await;
    let spec = super::spec(&bench.executor_context(), &bench.launch("plain"));
    assert_eq!(spec.task.kill_policy.grace, Some(Duration::from_secs(60)));
}
