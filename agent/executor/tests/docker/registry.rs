//! Images that a registry gives only to those it knows.

use super::{Bench, free_port};
use agent_executor::{
    docker::{Engine, Removal, Rotation, Settings, image_notes::PulledImage},
    layout::Layout,
};
use bollard::{
    auth::DockerCredentials,
    query_parameters::{PushImageOptionsBuilder, RemoveImageOptions, TagImageOptionsBuilder},
};
use futures::StreamExt;
use harness::{process::Process, wait::until_true};
use proffer_server::shutdown::CancellationToken;
use serde_json::json;
use std::{fs, net::TcpStream, path::Path, process::Command};

/// `me` with the password `???~~~>>>`, as htpasswd writes it. The two forms of base64 differ for this password.
const USERS: &str = "me:$2y$05$fMzCvYjQsrbxqFSW22/GceChIXOUFYwWgmj0yfNnMJxCTwwA0tY2m\n";
/// The same as Docker writes it.
const LOGIN: &str = "bWU6Pz8/fn5+Pj4+";

/// Debian's registry on a port of loopback, where the engine needs no TLS.
struct Registry {
    _process: Process,
    port: u16,
    directory: tempfile::TempDir,
}

impl Registry {
    async fn start() -> Self {
        harness::require!(Program("docker-registry"));
        let directory = harness::directory("files").unwrap();
        let port = free_port();
        let users = directory.path().join("users");
        fs::write(&users, USERS).unwrap();
        let settings = json!({
            "version": "0.1",
            "log": {"level": "error"},
            "storage": {"filesystem": {"rootdirectory": directory.path().join("images")}},
            "http": {"addr": format!("127.0.0.1:{port}"), "secret": "of a test"},
            "auth": {"htpasswd": {"realm": "test", "path": users}},
        });
        let file = directory.path().join("config.yml");
        fs::write(&file, settings.to_string()).unwrap();
        let mut command = Command::new("docker-registry");
        let process = Process::spawn("registry", directory.path(), command.arg("serve").arg(file)).unwrap().watched();
        until_true("the registry listens", || TcpStream::connect(("127.0.0.1", port)).is_ok()).await;
        Self { _process: process, port, directory }
    }

    fn delete_images(&self) {
        fs::remove_dir_all(self.directory.path().join("images/docker/registry/v2/repositories")).unwrap();
    }

    /// Docker's file for those who are logged in here.
    fn login(&self) -> String {
        json!({"auths": {format!("localhost:{}/", self.port): {"auth": LOGIN, "identitytoken": ""}}}).to_string()
    }
}

/// Moves the bench's image into the registry: its name there.
async fn publish(bench: &Bench, registry: &Registry) -> String {
    let docker = bench.engine.docker().unwrap();
    let repository = format!("localhost:{}/private", registry.port);
    let tag = "1";
    let named = TagImageOptionsBuilder::default().repo(&repository).tag(tag).build();
    docker.tag_image(&bench.image, Some(named)).await.unwrap();
    let credentials = DockerCredentials {
        username: Some("me".to_owned()),
        password: Some("???~~~>>>".to_owned()),
        ..DockerCredentials::default()
    };
    let options = PushImageOptionsBuilder::default().tag(tag).build();
    let mut steps = Box::pin(docker.push_image(&repository, Some(options), Some(credentials)));
    while let Some(step) = steps.next().await {
        step.unwrap();
    }
    let image = format!("{repository}:{tag}");
    forget(bench, &image).await;
    image
}

async fn forget(bench: &Bench, image: &str) {
    bench.engine.docker().unwrap().remove_image(image, None::<RemoveImageOptions>, None).await.unwrap();
}

fn engine_of_an_agent(file: &Path) -> Engine {
    Engine::new(Settings { credentials: Some(file.to_owned()), rotation: Rotation::default(), ..Settings::default() })
}

#[harness::test(multi_thread)]
async fn a_task_runs_its_pinned_image_or_fails() {
    harness::require!(Docker);
    let bench = Bench::new().await;
    let other = Bench::new().await;
    let registry = Registry::start().await;
    let mut pinned = other.start(&other.spec("true")).await.unwrap().image;
    // Both benches have built the same content, which would make their images one.
    pinned.content = None;
    let with_pin = |image: &str| {
        let mut spec = bench.spec("true");
        spec.docker.image = image.to_owned();
        spec.docker.credentials = Some(registry.login());
        std::sync::Arc::make_mut(&mut spec.task).options.pinned_image = Some(Box::new(pinned.clone()));
        spec
    };
    let started = bench.start(&with_pin(&bench.image)).await.unwrap();
    let container = bench.engine.docker().unwrap().inspect_container(&started.id, None).await.unwrap();
    assert_eq!(container.image.unwrap(), pinned.id);
    bench.clear().await;
    let mut without_registry = with_pin(&format!("localhost:{}/down:1", free_port()));
    without_registry.docker.force_pull = true;
    assert_eq!(bench.start(&without_registry).await.unwrap().image.id, pinned.id);
    bench.clear().await;
    other.end().await;

    let image = publish(&bench, &registry).await;
    let error = bench.start(&with_pin(&image)).await.unwrap_err().to_string();
    assert!(error.contains(&format!("must run version {}", pinned.id)), "{error}");
    forget(&bench, &image).await;
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_pinned_image_is_found_by_its_content_when_its_tag_and_its_id_do_not_lead_there() {
    harness::require!(Docker);
    let bench = Bench::new().await;
    // The images of other tests have the same content as the bench's.
    let unique = format!("{}-unique", bench.image);
    let mut spec = bench.spec("true");
    let container = bench.start(&spec).await.unwrap().id;
    let mark = format!("ENV MARK={unique}");
    assert!(
        Command::new("docker").args(["commit", "--change", &mark, &container, &unique]).status().unwrap().success()
    );
    bench.clear().await;
    spec.docker.image.clone_from(&unique);
    let mut pinned = bench.start(&spec).await.unwrap().image;
    bench.clear().await;

    pinned.id = format!("sha256:{}", "0".repeat(64));
    spec.docker.image = format!("localhost:{}/down:1", free_port());
    std::sync::Arc::make_mut(&mut spec.task).options.pinned_image = Some(Box::new(pinned.clone()));
    assert_eq!(bench.start(&spec).await.unwrap().image.content, pinned.content);
    bench.clear().await;

    let planted = format!("{unique}-planted");
    let context = harness::directory("files").unwrap();
    fs::write(context.path().join("Dockerfile"), format!("FROM {unique}\nHEALTHCHECK CMD true\n")).unwrap();
    assert!(
        Command::new("docker").args(["build", "-q", "-t", &planted]).arg(context.path()).status().unwrap().success()
    );
    forget(&bench, &unique).await;
    let started = bench.start(&spec).await.map(|started| started.id).ok();
    if let Some(container) = started {
        let found = bench.engine.docker().unwrap().inspect_container(&container, None).await.unwrap();
        assert_eq!(found.config.unwrap().healthcheck, None, "a copy with a health check is another image");
    }
    bench.clear().await;
    forget(&bench, &planted).await;
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn private_images_are_pulled_as_who_the_task_or_the_agent_is() {
    harness::require!(Docker);
    let mut bench = Bench::new().await;
    let registry = Registry::start().await;
    let image = publish(&bench, &registry).await;
    let mut spec = bench.spec("echo here");
    spec.docker.image = image.clone();

    let stop = CancellationToken::new();
    let start = bench.engine.start(&spec, &|_| (), &stop);
    let error = start.await.unwrap_err().to_string();
    let missing = format!("no credentials for localhost:{}: neither the task nor the agent has any", registry.port);
    assert!(error.contains(&missing), "{error}");

    spec.docker.credentials = Some(registry.login());
    assert_eq!(bench.run(&spec).await.1, "here\n");
    bench.clear().await;
    forget(&bench, &image).await;

    spec.docker.credentials = None;
    fs::create_dir(bench.sandbox.path().join(".docker")).unwrap();
    fs::write(bench.sandbox.path().join(".docker/config.json"), registry.login()).unwrap();
    assert_eq!(bench.run(&spec).await.0.code, 0);
    bench.clear().await;
    forget(&bench, &image).await;

    fs::remove_dir_all(bench.sandbox.path().join(".docker")).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), registry.login()).unwrap();
    bench.engine = engine_of_an_agent(file.path());
    assert_eq!(bench.run(&spec).await.0.code, 0);
    bench.clear().await;
    forget(&bench, &image).await;
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_pulled_image_is_removed_only_if_it_is_unused_and_can_be_pulled_again() {
    harness::require!(Docker);
    let bench = Bench::new().await;
    let registry = Registry::start().await;
    let layout = Layout::new(bench.sandbox.path());
    let mut spec = bench.spec("true");
    spec.sandbox = layout.root().join("sandboxes/framework/task");
    [&spec.sandbox, &layout.pulled_images()].into_iter().for_each(|path| fs::create_dir_all(path).unwrap());
    let container = bench.start(&spec).await.unwrap().id;
    assert_eq!(PulledImage::list(&layout), [], "it was there before");

    // An image with one name, which no other test has.
    let name = format!("localhost:{}/private:1", registry.port);
    let login = layout.root().join("config.json");
    fs::write(&login, registry.login()).unwrap();
    let docker = |words: &[&str]| {
        let output = Command::new("docker").arg("--config").arg(layout.root()).args(words).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    docker(&["commit", "--change", &format!("ENV MARK={name}"), &container, &name]);
    docker(&["push", &name]);
    bench.clear().await;
    forget(&bench, &name).await;

    let agent = engine_of_an_agent(&login);
    spec.docker.image = name.clone();
    spec.docker.credentials = Some(registry.login());
    let pull = async || {
        bench.start(&spec).await.unwrap();
        PulledImage::list(&layout).remove(0)
    };
    let image = pull().await;
    assert_eq!(agent.remove_image(&image).await.unwrap(), Removal::Needed, "a container has it");
    bench.clear().await;
    let other_name = format!("{name}-mine");
    docker(&["tag", &name, &other_name]);
    assert_eq!(agent.remove_image(&image).await.unwrap(), Removal::Needed, "somebody has named it");
    docker(&["rmi", &other_name]);
    assert_eq!(agent.remove_image(&image).await.unwrap(), Removal::Removed);
    assert_eq!(agent.remove_image(&image).await.unwrap(), Removal::Absent);

    let image = pull().await;
    bench.clear().await;
    let error = bench.engine.remove_image(&image).await.unwrap_err().to_string();
    assert!(error.contains("the agent has none for its registry"), "only its task had a login: {error}");

    registry.delete_images();
    bench.engine.remove_image(&image).await.unwrap_err();
    let error = agent.remove_image(&image).await.unwrap_err().to_string();
    assert!(error.contains("manifest unknown"), "{error}");
    drop(registry);
    agent.remove_image(&image).await.unwrap_err();
    forget(&bench, &name).await;
    bench.end().await;
}
