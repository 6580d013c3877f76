//! Containers of a real Docker engine.

mod registry;
mod stop_order;

use agent_executor::docker::{Engine, Error, Exit, Rotation, SANDBOX, Settings, Spec, Started};
use bollard::{
    Docker,
    query_parameters::{
        CreateImageOptionsBuilder, EventsOptionsBuilder, ListContainersOptionsBuilder, RemoveImageOptionsBuilder,
    },
};
use bytes::Bytes;
use executor_core::StopOrder;
use futures::StreamExt;
use harness::require;
use harness::wait::{WAIT_TIMEOUT, until_true};
use proffer_server::shutdown::CancellationToken;
use proto_types::{
    KillPolicy, Resource, ResourceName, Resources, Scalar, TaskInfo,
    container::{self, EngineOption, Mount, Network, PortMapping, Protocol},
    task::{Command, Directory, DirectorySource},
};
use std::{
    collections::HashMap,
    net::{TcpListener, TcpStream},
    process,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::time::timeout;

static NUMBER: AtomicU64 = AtomicU64::new(0);

/// A sandbox, an engine, an image, and the promise that all of it goes.
struct Bench {
    engine: Engine,
    sandbox: tempfile::TempDir,
    label: (String, String),
    image: String,
    has_ended: bool,
}

impl Bench {
    async fn new() -> Self {
        Self::with_rotation(Rotation::default()).await
    }

    async fn with_rotation(rotation: Rotation) -> Self {
        let engine = Engine::new(Settings { rotation, ..Settings::default() });
        // Agrees on the version of the interface.
        engine.find(&[("proffer-test".to_owned(), "nobody".to_owned())]).await.unwrap();
        let mark = format!("{}-{}", process::id(), NUMBER.fetch_add(1, Ordering::Relaxed));
        let image = format!("proffer-test/executor:{mark}");
        make_image(&engine.docker().unwrap(), &image).await;
        Self {
            engine,
            sandbox: harness::directory("files").unwrap(),
            label: ("proffer-test".to_owned(), mark),
            image,
            has_ended: false,
        }
    }

    fn spec(&self, command: &str) -> Spec {
        let command = Command { value: command.to_owned(), shell: true, ..Command::default() };
        Spec {
            name: format!("proffer-test-{}-{}", self.label.1, NUMBER.fetch_add(1, Ordering::Relaxed)),
            task: Arc::new(task(command, &[])),
            docker: container::Docker {
                image: self.image.clone(),
                labels: [("of".to_owned(), "task".to_owned())].into(),
                ..container::Docker::default()
            },
            environment: Vec::new(),
            sandbox: self.sandbox.path().to_owned(),
            user: None,
            labels: vec![self.label.clone()],
            gpus: Vec::new(),
            joins: Vec::new(),
        }
    }

    async fn start(&self, spec: &Spec) -> Result<Started, Error> {
        timeout(WAIT_TIMEOUT, self.engine.start(spec, &|_| (), &CancellationToken::new())).await.unwrap()
    }

    async fn wait(&self, id: &str) -> Exit {
        timeout(WAIT_TIMEOUT, self.engine.wait(id)).await.unwrap().unwrap()
    }

    /// Runs to the end: the exit, stdout and stderr.
    async fn run(&self, spec: &Spec) -> (Exit, String, String) {
        let started = self.start(spec).await.unwrap();
        let exit = self.wait(&started.id).await;
        (exit, self.file("stdout"), self.file("stderr"))
    }

    fn file(&self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.sandbox.path().join(name)).unwrap()).into_owned()
    }

    /// Waits until the output has these words.
    async fn says(&self, words: &str) {
        until_true(&format!("stdout has {words:?}"), || self.file("stdout").contains(words)).await;
    }

    async fn left(&self) -> Vec<String> {
        let labels = vec![format!("{}={}", self.label.0, self.label.1)];
        let filters = HashMap::from([("label".to_owned(), labels)]);
        let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
        let found = self.engine.docker().unwrap().list_containers(Some(options)).await.unwrap();
        found.into_iter().filter_map(|container| container.id).collect()
    }

    async fn clear(&self) {
        let left = self.left().await;
        futures::future::try_join_all(left.iter().map(|id| self.engine.remove(id))).await.unwrap();
    }

    async fn end(mut self) {
        self.clear().await;
        assert_eq!(self.left().await, Vec::<String>::new());
        let force = RemoveImageOptionsBuilder::default().force(true).build();
        self.engine.docker().unwrap().remove_image(&self.image, Some(force), None).await.unwrap();
        self.has_ended = true;
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        // A failed test leaves nothing either.
        if !self.has_ended {
            let filter = format!("label={}={}", self.label.0, self.label.1);
            let containers = format!("docker ps -aq --filter {filter} | xargs -r docker rm -fv");
            let script = format!("{containers}; docker rmi -f {}", self.image);
            let _ = process::Command::new("sh").args(["-c", &script]).status();
        }
    }
}

fn task(command: Command, resources: &[(ResourceName, u64)]) -> TaskInfo {
    let mut bag = Resources::default();
    for (name, milli) in resources {
        bag.add_resource(Resource::scalar(name.clone(), Scalar::from_milli(*milli)));
    }
    TaskInfo {
        id: "t".parse().unwrap(),
        name: "t".to_owned(),
        resources: bag,
        command,
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: HashMap::new().into_iter().collect(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    }
}

/// Makes an image of a static busybox, with a command of its own.
async fn make_image(docker: &Docker, image: &str) {
    require!(Program("/bin/busybox"));
    let program = std::fs::read("/bin/busybox").expect("a static busybox (Debian: busybox-static)");
    let mut tar = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    header.set_size(program.len() as u64);
    header.set_mode(0o755);
    tar.append_data(&mut header, "bin/busybox", program.as_slice()).unwrap();
    for name in [
        "sh", "grep", "sleep", "echo", "cat", "seq", "env", "id", "pwd", "hostname", "nc", "dd", "printf", "tail",
        "head",
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Symlink);
        header.set_size(0);
        header.set_mode(0o777);
        tar.append_link(&mut header, format!("bin/{name}"), "busybox").unwrap();
    }
    let layer = tar.into_inner().unwrap();
    let changes = vec!["ENV PATH=/bin".to_owned(), "CMD [\"echo\",\"own command\"]".to_owned()];
    let options = CreateImageOptionsBuilder::default().from_src("-").repo(image).changes(changes).build();
    let mut steps = Box::pin(docker.create_image(Some(options), Some(bollard::body_full(Bytes::from(layer))), None));
    while let Some(step) = steps.next().await {
        step.unwrap();
    }
}

fn free_port() -> u16 {
    harness::ports::own_port().unwrap()
}

#[harness::test(multi_thread)]
async fn output_is_complete_and_the_exit_code_told() {
    require!(Docker);
    let bench = Bench::new().await;
    // Each line costs the engine a record of its own. These few lines still fill a pipe several times.
    let spec = bench.spec("printf '%0200d\\n' $(seq 1 1500); echo oops >&2; printf 'a\\377b\\nno end'; exit 3");
    let started = bench.start(&spec).await.unwrap();
    assert_eq!((started.pid, &started.ip_address), (0, &None));
    let exit = bench.wait(&started.id).await;
    assert_eq!(exit, Exit { code: 3, oom_killed: false, error: String::new() });
    let stdout = std::fs::read(bench.sandbox.path().join("stdout")).unwrap();
    let mut expected: Vec<u8> = (1..=1500).flat_map(|number| format!("{number:0200}\n").into_bytes()).collect();
    expected.extend(b"a\xffb\nno end");
    assert!(stdout == expected, "{} bytes instead of {}", stdout.len(), expected.len());
    assert_eq!(bench.file("stderr"), "oops\n");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn warnings_of_the_engine_are_passed_on() {
    require!(Docker);
    let bench = Bench::new().await;
    let mut spec = bench.spec("true");
    // Cgroup v2 cannot do this, and with v1 it is dangerous without a memory limit.
    spec.docker.options = vec![EngineOption { name: "oom-kill-disable".to_owned(), value: "true".to_owned() }];
    let started = bench.start(&spec).await.unwrap();
    assert!(started.warnings.iter().any(|warning| warning.to_lowercase().contains("oom")), "{started:?}");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_container_runs_on_its_exclusive_cores() {
    require!(Docker);
    let bench = Bench::new().await;
    let core = nix::sched::sched_getcpu().unwrap();
    let mut spec = bench.spec("grep Cpus_allowed_list /proc/self/status");
    let task = Arc::make_mut(&mut spec.task);
    task.options.exclusive_cores = true;
    task.set_assigned_cores(&[u32::try_from(core).unwrap()]);
    assert_eq!(bench.run(&spec).await.1, format!("Cpus_allowed_list:\t{core}\n"));
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn cpu_time_and_peak_memory_are_measured() {
    require!(Docker);
    let bench = Bench::new().await;
    // The kernel ends the loop after 3 seconds of CPU time.
    let spec =
        bench.spec("dd if=/dev/zero bs=32M count=9999999 of=/dev/null & (ulimit -t 3; while :; do :; done); true");
    let started = bench.start(&spec).await.unwrap();
    let usage = bench.engine.measure(&started.id, bench.wait(&started.id)).await.1.unwrap();
    assert!(usage.cpu_user_ms >= 500 && usage.cpu_system_ms > 0 && usage.memory_peak_bytes >= 32 << 20, "{usage:?}");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn long_lines_stay_whole_and_files_are_rotated() {
    require!(Docker);
    let bench = Bench::with_rotation(Rotation { size: 200_000, files: 6 }).await;
    let spec = bench.spec("for i in 1 2 3 4 5; do head -c 100000 /dev/zero; echo; done; echo end");
    let started = bench.start(&spec).await.unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 0);
    let names = ["stdout.5", "stdout.4", "stdout.3", "stdout.2", "stdout.1", "stdout"];
    let present = |name: &&str| bench.sandbox.path().join(name).exists();
    let parts: Vec<String> = names.into_iter().filter(present).map(|name| bench.file(name)).collect();
    assert!(parts.len() >= 3 && parts.iter().all(|part| part.len() <= 200_000), "{} parts", parts.len());
    let line = format!("{}\n", "\0".repeat(100_000));
    assert!(parts.concat() == line.repeat(5) + "end\n");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn containers_that_end_at_once_lose_nothing() {
    require!(Docker);
    let bench = Bench::new().await;
    let runs = (0..16).map(|number| {
        let sandbox = harness::directory("files").unwrap();
        let spec =
            Spec { sandbox: sandbox.path().to_owned(), ..bench.spec(&format!("echo {number}; echo {number} >&2")) };
        let bench = &bench;
        async move {
            let started = bench.start(&spec).await.unwrap();
            assert_eq!(bench.wait(&started.id).await.code, 0);
            for name in ["stdout", "stderr"] {
                assert_eq!(std::fs::read_to_string(sandbox.path().join(name)).unwrap(), format!("{number}\n"));
            }
        }
    });
    futures::future::join_all(runs).await;
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn signals_end_a_container() {
    require!(Docker);
    let bench = Bench::new().await;
    let spec = bench.spec("trap 'echo bye; exit 9' TERM; echo ready; while :; do sleep 0.05; done");
    let started = bench.start(&spec).await.unwrap();
    bench.says("ready\n").await;
    bench.engine.signal(&started.id, "SIGTERM").await.unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 9);
    assert_eq!(bench.file("stdout"), "ready\nbye\n");
    bench.engine.signal(&started.id, "SIGKILL").await.unwrap();
    let started = bench.start(&bench.spec("sleep 1000")).await.unwrap();
    bench.engine.signal(&started.id, "SIGKILL").await.unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 137);
    bench.engine.remove(&started.id).await.unwrap();
    bench.engine.remove(&started.id).await.unwrap();
    assert!(matches!(bench.engine.signal(&started.id, "SIGKILL").await, Err(Error::Gone(_))));
    assert!(matches!(bench.engine.wait(&started.id).await, Err(Error::Gone(_))));
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn starts_that_fail_say_why_and_leave_nothing() {
    require!(Docker);
    let bench = Bench::new().await;
    let heard = Mutex::new(Vec::new());
    let mut spec = bench.spec("true");
    spec.docker.image = "localhost:1/nobody/nothing:1".to_owned();
    let progress = |text| heard.lock().unwrap().push(text);
    let error = bench.engine.start(&spec, &progress, &CancellationToken::new()).await.unwrap_err().to_string();
    let expected = "image \"localhost:1/nobody/nothing:1\" does not exist here and cannot be pulled: ";
    assert!(error.starts_with(expected) && error.contains("refused") && !error.contains('\n'), "{error}");
    assert_eq!(*heard.lock().unwrap(), ["pulling localhost:1/nobody/nothing:1: 0 %"]);

    let mut spec = bench.spec("");
    // Otherwise the engine's init process says it.
    spec.docker.options = vec![EngineOption { name: "init".to_owned(), value: "false".to_owned() }];
    spec.task = Arc::new(task(Command { value: "/no/such".to_owned(), ..Command::default() }, &[]));
    let error = bench.start(&spec).await.unwrap_err();
    assert!(matches!(&error, Error::NotExecutable { command, .. } if command == "/no/such"), "{error}");

    let mut spec = bench.spec("true");
    spec.docker.volumes = vec![mount("/no/such/secret", "/x", false)];
    spec.docker.required_sources = vec!["/no/such/secret".to_owned()];
    let error = bench.start(&spec).await.unwrap_err().to_string();
    assert!(error.contains("/no/such/secret"), "{error}");
    spec.docker.volumes = vec![mount("/proc/no/such/directory", "/x", false)];
    let error = bench.start(&spec).await.unwrap_err().to_string();
    assert!(error.contains("/proc/no"), "{error}");
    spec.docker.volumes = vec![mount("../out", "/x", false)];
    let error = bench.start(&spec).await.unwrap_err();
    assert!(matches!(error, Error::Volume { .. }), "{error}");

    let mut spec = bench.spec("true");
    spec.docker.network = Network::Named("proffer-test-no-such-network".to_owned());
    let error = bench.start(&spec).await.unwrap_err().to_string();
    assert!(error.contains("proffer-test-no-such-network not found"), "{error}");

    assert_eq!(bench.left().await, Vec::<String>::new());
    bench.end().await;
}

#[harness::test]
async fn an_engine_that_is_not_there_does_not_answer() {
    let directory = harness::directory("files").unwrap();
    let socket = directory.path().join("docker.sock");
    let engine = Engine::new(Settings { socket: Some(socket.clone()), ..Settings::default() });
    let error = engine.find(&[]).await.unwrap_err();
    assert!(error.is_transient() && error.to_string().starts_with("the Docker engine does not answer: "), "{error}");
    drop(std::os::unix::net::UnixListener::bind(&socket).unwrap());
    let error = engine.find(&[]).await.unwrap_err();
    assert!(error.is_transient());
    assert_eq!(error.to_string(), "the Docker engine does not answer: Connection refused (os error 111)");
}

#[harness::test(multi_thread)]
async fn ports_of_a_bridge_are_mapped_and_a_taken_one_named() {
    require!(Docker);
    let bench = Bench::new().await;
    let port = free_port();
    let mut spec = bench.spec("echo ready; nc -l -p 80 -e echo hello");
    spec.docker.network = Network::Bridge;
    let mapping = |protocol| PortMapping { host_port: port, container_port: 80, protocol };
    spec.docker.port_mappings = vec![mapping(Protocol::Tcp), mapping(Protocol::Udp)];
    let started = bench.start(&spec).await.unwrap();
    let address = started.ip_address.clone().expect("an address in the bridge");
    address.parse::<std::net::Ipv4Addr>().unwrap();
    assert!(started.pid > 0);
    bench.says("ready\n").await;
    let found = bench.engine.find(std::slice::from_ref(&bench.label)).await.unwrap().unwrap();
    assert_eq!((found.running, found.ip_address), (true, Some(address)));

    let elsewhere = harness::directory("files").unwrap();
    let mut other = Spec { sandbox: elsewhere.path().to_owned(), ..bench.spec("true") };
    other.docker.network = Network::Bridge;
    other.docker.port_mappings = spec.docker.port_mappings.clone();
    let error = bench.start(&other).await.unwrap_err();
    assert_eq!(error.to_string(), format!("port {port} of this machine is already in use"));
    assert_eq!(bench.left().await, std::slice::from_ref(&started.id));

    // The engine's proxy listens before the program in the container does.
    let heard = harness::wait::until("the container answers", async || {
        TcpStream::connect(("127.0.0.1", port)).and_then(std::io::read_to_string).ok().filter(|text| !text.is_empty())
    });
    assert_eq!(heard.await.unwrap(), "hello\n");
    bench.wait(&started.id).await;
    bench.end().await;
}

fn mount(source: &str, container_path: &str, read_only: bool) -> Mount {
    Mount { source: source.to_owned(), container_path: container_path.to_owned(), read_only }
}

#[harness::test(multi_thread)]
async fn volumes_and_the_sandbox_are_mounted() {
    require!(Docker);
    let bench = Bench::new().await;
    let host = harness::directory("files").unwrap();
    std::fs::write(host.path().join("in"), "of the host\n").unwrap();
    let volume = format!("proffer-test-{}", bench.label.1);
    let mut spec = bench.spec(&format!(
        "cat /host/in; echo x > /host/out || echo read-only; echo kept > /data/kept; echo named > /volume/v && cat \
         /volume/v; echo mine > {SANDBOX}/mine"
    ));
    spec.docker.volumes = vec![
        mount(host.path().to_str().unwrap(), "/host", true),
        mount("./deep/data", "/data", false),
        mount(&volume, "/volume", false),
    ];
    let (exit, stdout, _) = bench.run(&spec).await;
    assert_eq!((exit.code, stdout.as_str()), (0, "of the host\nread-only\nnamed\n"));
    assert_eq!((bench.file("deep/data/kept"), bench.file("mine")), ("kept\n".to_owned(), "mine\n".to_owned()));
    assert!(!host.path().join("out").exists());
    let docker = bench.engine.docker().unwrap();
    bench.end().await;
    docker.remove_volume(&volume, None::<bollard::query_parameters::RemoveVolumeOptions>).await.unwrap();
}

#[harness::test(multi_thread)]
async fn a_staged_sandbox_keeps_its_mounts_when_it_moves() {
    require!(Root, Docker);
    let bench = Bench::new().await;
    let layout = agent_executor::layout::Layout::new(bench.sandbox.path());
    let sandbox = layout.sandboxes().join("f/t");
    let staged = layout.staged_sandboxes().join("f/t");
    std::fs::create_dir_all(&sandbox).and_then(|()| std::fs::create_dir_all(&staged)).unwrap();
    std::os::unix::fs::chown(&staged, Some(1234), Some(1234)).unwrap();
    std::fs::write(layout.secured(), "").unwrap();
    let command = format!("until test -e {SANDBOX}/moved; do sleep 0.05; done; echo kept >/data/kept; echo said");
    let mut spec = Spec { sandbox: sandbox.clone(), user: Some("1234".to_owned()), ..bench.spec(&command) };
    spec.docker.volumes = vec![mount("./deep/data", "/data", false)];
    let started = bench.start(&spec).await.unwrap();
    assert!(!staged.exists());
    std::fs::write(sandbox.join("moved"), "").unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 0);
    let files = ["deep/data/kept", "stdout"].map(|name| bench.file(&format!("sandboxes/f/t/{name}")));
    assert_eq!(files, ["kept\n", "said\n"]);
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn missing_directories_of_the_machine_are_made() {
    require!(Docker);
    let bench = Bench::new().await;
    let host = harness::directory("files").unwrap();
    let mut spec = bench.spec("echo 1 > /plain/file && echo 2 > /colon/file && echo 3 > /given/file");
    let [plain, colon, given] = ["new/plain dir", "new/with:colon", "new/given"].map(|name| host.path().join(name));
    spec.docker.volumes =
        vec![mount(plain.to_str().unwrap(), "/plain", false), mount(colon.to_str().unwrap(), "/colon", false)];
    let mut task = (*spec.task).clone();
    let source = DirectorySource::Host(given.display().to_string());
    task.command.directories = vec![Directory { source, path: "/given".to_owned(), read_only: false }];
    spec.task = Arc::new(task);
    let (exit, _, stderr) = bench.run(&spec).await;
    assert_eq!((exit.code, stderr.as_str()), (0, ""));
    assert_eq!(
        [plain, colon, given].map(|path| std::fs::read_to_string(path.join("file")).unwrap()),
        ["1\n", "2\n", "3\n"]
    );
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn what_a_shell_waits_for_has_the_grace_period_too() {
    require!(Docker);
    let bench = Bench::new().await;
    // The handler ends only after the shell that started it, and after the test has seen it run.
    let server = format!(
        "trap 'echo asked; until test -e {SANDBOX}/go; do sleep 0.05; done; echo done; exit' TERM; \
         echo ready; while :; do sleep 0.05; done"
    );
    let mut spec = bench.spec("cd / && sh -c \"$SERVER\"; true");
    spec.environment = vec![("SERVER".to_owned(), server)];
    let started = bench.start(&spec).await.unwrap();
    bench.says("ready\n").await;
    bench.engine.stop(&started.id, StopOrder::MainFirst).await.unwrap();
    bench.says("asked\n").await;
    std::fs::write(bench.sandbox.path().join("go"), "").unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 143);
    assert_eq!(bench.file("stdout"), "ready\nasked\ndone\n");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_script_with_a_trap_ends_its_server_itself() {
    require!(Docker);
    let bench = Bench::new().await;
    let script = "sleep 1000 & server=$!; trap 'kill -USR1 $server; wait $server; exit $?' TERM; echo ready; wait";
    let started = bench.start(&bench.spec(script)).await.unwrap();
    bench.says("ready\n").await;
    bench.engine.stop(&started.id, StopOrder::MainFirst).await.unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 138, "the server got no SIGTERM");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn programs_that_ignore_signals_as_the_first_process_end_when_asked() {
    require!(Docker);
    let bench = Bench::new().await;
    for (init, code) in [(None, 143), (Some("false"), 137)] {
        let mut spec = bench.spec("");
        let command = Command { value: "sleep".to_owned(), arguments: vec!["1000".to_owned()], ..Command::default() };
        spec.task = Arc::new(task(command, &[]));
        spec.docker.options =
            init.map(|value| EngineOption { name: "init".to_owned(), value: value.to_owned() }).into_iter().collect();
        let started = bench.start(&spec).await.unwrap();
        bench.engine.stop(&started.id, StopOrder::MainFirst).await.unwrap();
        if init.is_some() {
            // It ignores the polite signal.
            bench.engine.signal(&started.id, "SIGKILL").await.unwrap();
        }
        assert_eq!(bench.wait(&started.id).await.code, code);
    }
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_container_waits_for_the_one_whose_network_it_joins() {
    require!(Docker);
    let bench = Bench::new().await;
    let mut first = bench.spec("while :; do nc -l -p 80 -e echo hello; done");
    first.docker.network = Network::Bridge;
    let elsewhere = harness::directory("files").unwrap();
    let mut second = Spec {
        sandbox: elsewhere.path().to_owned(),
        joins: vec![first.name.clone()],
        ..bench.spec("until nc 127.0.0.1 80; do sleep 0.1; done")
    };
    second.docker.network = Network::Named(format!("container:{}", first.name));
    let (joining, joined) = tokio::join!(bench.start(&second), async {
        // The engine would refuse the second one if it were asked now.
        tokio::task::yield_now().await;
        bench.start(&first).await
    });
    let joining = joining.unwrap();
    let joined = joined.unwrap();
    assert!(joined.ip_address.is_some());
    assert_eq!(joining.ip_address, joined.ip_address);
    assert_eq!(bench.wait(&joining.id).await.code, 0);
    assert_eq!(std::fs::read_to_string(elsewhere.path().join("stdout")).unwrap(), "hello\n");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn commands_environment_and_names_are_as_asked() {
    require!(Docker);
    let bench = Bench::new().await;
    let mut spec = bench.spec("");
    let (_, stdout, _) = bench.run(&spec).await;
    assert_eq!(stdout, "own command\n");

    let command = Command {
        value: "sh".to_owned(),
        arguments: vec!["-c".to_owned(), "echo $A $B; pwd; hostname; id -u".to_owned()],
        working_directory: Some("work".to_owned()),
        ..Command::default()
    };
    spec = bench.spec("");
    spec.task = Arc::new(task(command, &[]));
    spec.environment = [("A", "1"), ("B", "2 2")].map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    spec.docker.hostname = Some("called".to_owned());
    spec.docker.network = Network::None;
    spec.user = Some("nobody".to_owned());
    let (exit, stdout, stderr) = bench.run(&spec).await;
    assert_eq!((exit.code, stderr.as_str()), (0, ""));
    let nobody = nix::unistd::User::from_name("nobody").unwrap().unwrap().uid;
    assert_eq!(stdout, format!("own command\n1 2 2\n{SANDBOX}/work\ncalled\n{nobody}\n"));

    let mut spec = bench.spec("");
    spec.docker.entrypoint = Some(vec!["echo".to_owned(), "entry".to_owned()]);
    let command = Command { arguments: vec!["and more".to_owned()], ..Command::default() };
    spec.task = Arc::new(task(command, &[]));
    let (_, stdout, _) = bench.run(&spec).await;
    assert!(stdout.ends_with("\nentry and more\n"), "{stdout}");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn limits_are_set_and_felt() {
    require!(Docker);
    let bench = Bench::new().await;
    // Grows without end: the last process to reach into memory is the one that the kernel kills.
    let command = Command {
        value: "exec tail /dev/zero".to_owned(),
        shell: true,
        rlimits: vec![proto_types::task::Rlimit { name: "NOFILE".to_owned(), soft: Some(77), hard: Some(99) }],
        ..Command::default()
    };
    let mut spec = bench.spec("");
    spec.task = Arc::new(task(command, &[(ResourceName::Cpus, 500), (ResourceName::Mem, 32_000)]));
    let mut started = bench.start(&spec).await.unwrap();
    let inspected = bench.engine.docker().unwrap().inspect_container(&started.id, None).await.unwrap();
    let host = inspected.host_config.unwrap();
    assert_eq!((host.memory, host.cpu_shares), (Some(32 << 20), Some(512)));
    assert!(host.pids_limit.unwrap() > 0);
    let limit = &host.ulimits.unwrap()[0];
    assert_eq!((limit.name.as_deref(), limit.soft, limit.hard), (Some("nofile"), Some(77), Some(99)));
    let labels = inspected.config.unwrap().labels.unwrap();
    assert_eq!(labels.get("of").map(String::as_str), Some("task"));
    let mut exit = bench.wait(&started.id).await;
    // The engine hears of the end and of its cause on two ways; where the cause comes later, it never tells it.
    for _ in 0..5 {
        assert_eq!(exit.code, 137);
        if exit.oom_killed {
            break;
        }
        bench.engine.remove(&started.id).await.unwrap();
        started = bench.start(&spec).await.unwrap();
        exit = bench.wait(&started.id).await;
    }
    assert!(exit.oom_killed, "its cause is told");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_container_with_limits_exceeds_its_request_and_is_killed_first() {
    require!(Docker);
    let bench = Bench::new().await;
    let line = "dd if=/dev/zero of=/dev/null bs=40M count=1 && [ $(cat /proc/self/oom_score_adj) -ge 500 ]";
    let command = Command { value: line.to_owned(), shell: true, ..Command::default() };
    let mut limited = task(command, &[(ResourceName::Cpus, 500), (ResourceName::Mem, 16_000)]);
    limited.set_limits("cpus:1.5;mem:128".parse().unwrap());
    let mut spec = bench.spec("");
    spec.task = Arc::new(limited);
    let started = bench.start(&spec).await.unwrap();
    let inspected = bench.engine.docker().unwrap().inspect_container(&started.id, None).await.unwrap();
    let host = inspected.host_config.unwrap();
    assert_eq!((host.memory, host.cpu_shares, host.cpu_quota), (Some(128 << 20), Some(512), Some(150_000)));
    assert_eq!(bench.wait(&started.id).await.code, 0);
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn options_of_the_engine_are_felt() {
    require!(Docker);
    let bench = Bench::new().await;
    let script = "grep -c ' /scratch tmpfs ' /proc/mounts; grep ' /dev/shm ' /proc/mounts; cat /etc/hosts; \
                  trap 'echo asked to end; exit 0' USR1; echo ready; while :; do sleep 0.05; done";
    let mut spec = bench.spec(script);
    let options =
        [("tmpfs", "/scratch:size=1m"), ("shm-size", "3m"), ("add-host", "db:10.1.2.3"), ("stop-signal", "USR1")];
    spec.docker.options =
        options.map(|(name, value)| EngineOption { name: name.to_owned(), value: value.to_owned() }).into();
    spec.docker.network = Network::Bridge;
    let started = bench.start(&spec).await.unwrap();
    bench.says("ready\n").await;
    bench.engine.stop(&started.id, StopOrder::MainFirst).await.unwrap();
    assert_eq!(bench.wait(&started.id).await.code, 0);
    let stdout = bench.file("stdout");
    assert!(stdout.starts_with("1\n") && stdout.ends_with("ready\nasked to end\n"), "{stdout}");
    assert!(stdout.contains("size=3072k") && stdout.contains("10.1.2.3\tdb"), "{stdout}");

    spec.docker.options = vec![EngineOption { name: "shm-size".to_owned(), value: "much".to_owned() }];
    let error = bench.engine.start(&spec, &|_| (), &CancellationToken::new()).await.unwrap_err().to_string();
    assert!(error.contains("'shm-size' must be a size such as 64m, not \"much\""), "{error}");
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_second_life_adopts_container_and_output() {
    require!(Docker);
    let mut bench = Bench::new().await;
    let labels = [bench.label.clone()];
    assert_eq!(bench.engine.find(&labels).await.unwrap(), None);
    let go = |number: u32| format!("while [ ! -e {SANDBOX}/{number} ]; do sleep 0.05; done");
    let command = format!("seq 1 3000; {}; seq 3001 6000; {}; seq 6001 9000", go(1), go(2));
    let started = bench.start(&bench.spec(&command)).await.unwrap();
    bench.says("\n1500\n").await;
    for life in 1..=2 {
        // The engine of an earlier life goes at any point of the output, and the container goes on.
        bench.engine = Engine::new(Settings::default());
        std::fs::write(bench.sandbox.path().join(life.to_string()), "").unwrap();
        let found = bench.engine.find(&labels).await.unwrap().unwrap();
        assert_eq!(found.id, started.id);
        if life == 1 {
            assert!(found.running && found.ran > Duration::ZERO && found.exit.is_none());
            bench.says("\n4000\n").await;
        }
    }
    assert_eq!(bench.wait(&started.id).await.code, 0);
    let expected: String = (1..=9000).map(|number| format!("{number}\n")).collect();
    assert!(bench.file("stdout") == expected, "{} bytes", bench.file("stdout").len());
    // Ended containers are found as well, and what they said is not said again.
    bench.engine = Engine::new(Settings::default());
    let found = bench.engine.find(&labels).await.unwrap().unwrap();
    assert_eq!((found.running, found.exit.map(|exit| exit.code)), (false, Some(0)));
    bench.wait(&started.id).await;
    assert!(bench.file("stdout") == expected);
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_start_that_nobody_waits_for_leaves_nothing() {
    require!(Docker);
    let bench = Bench::new().await;
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().to_string();
    let filters = HashMap::from([("label".to_owned(), vec![format!("{}={}", bench.label.0, bench.label.1)])]);
    let options = EventsOptionsBuilder::default().since(&since).filters(&filters).build();
    let mut events = bench.engine.docker().unwrap().events(Some(options));
    let mut happens = async |action: &str| {
        let event = async { while events.next().await.unwrap().unwrap().action.as_deref() != Some(action) {} };
        timeout(WAIT_TIMEOUT, event).await.unwrap_or_else(|_| panic!("the container does not {action}"));
    };
    let spec = bench.spec("sleep 1000");
    let unwanted = CancellationToken::new();
    // Given up as soon as there is a container.
    tokio::select! {
        biased;
        () = happens("create") => {}
        started = bench.engine.start(&spec, &|_| (), &unwanted) => panic!("too late: {started:?}"),
    }
    happens("destroy").await;
    assert!(bench.left().await.is_empty());
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn a_start_that_is_not_wanted_does_not_wait_for_its_image() {
    require!(Docker);
    let bench = Bench::new().await;
    // A registry that never answers.
    let registry = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut spec = bench.spec("true");
    spec.docker.image = format!("localhost:{}/x:1", registry.local_addr().unwrap().port());
    let unwanted = CancellationToken::new();
    let asked = async {
        let connection = tokio::task::spawn_blocking(move || registry.accept().unwrap()).await.unwrap();
        unwanted.cancel();
        connection
    };
    let (started, _connection) =
        timeout(WAIT_TIMEOUT, async { tokio::join!(bench.engine.start(&spec, &|_| (), &unwanted), asked) })
            .await
            .unwrap();
    assert!(matches!(started, Err(Error::Cancelled)), "{started:?}");
    bench.end().await;
}
