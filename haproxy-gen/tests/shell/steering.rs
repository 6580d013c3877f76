//! A real HAProxy is steered, also where something is wrong: with an app, a template, a port, or with HAProxy itself.

use crate::{
    api::FakeApi,
    balancer::{Balancer, SlowServer, options, server},
};
use futures::{FutureExt, future::join_all};
use harness::{haproxies::haproxies, ports::own_port, process::descendants::is_alive, wait::until};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_server::shutdown::CancellationToken;
use serde_json::{Value, json};
use std::{
    fs,
    io::Write,
    net::TcpListener,
    os::unix::net::UnixStream,
    panic::AssertUnwindSafe,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::Duration,
};

/// Runs each of these scenarios with all versions of HAProxy, at the same time.
macro_rules! with_all_versions {
    ($($scenario:ident),* $(,)?) => {
        mod with_all_versions {
            $(#[harness::test(multi_thread)]
            async fn $scenario() {
                super::with_all_versions(super::$scenario).await;
            })*
        }
    };
}

with_all_versions!(
    servers_come_and_go_without_a_reload_and_a_restart_agrees,
    haproxy_serves_on_while_haproxy_gen_restarts,
    what_the_first_release_left_is_served_on,
    a_task_that_is_being_killed_is_let_go_once_nobody_uses_it,
    an_app_that_haproxy_refuses_is_left_out_and_named,
    templates_with_errors_change_nothing_and_servers_still_come,
    a_haproxy_that_hangs_is_reported_and_taken_up_again,
    a_haproxy_of_somebody_else_is_steered_and_left_running,
    a_haproxy_that_reads_another_file_is_told_of_and_not_reloaded_again_and_again,
);

pub(crate) async fn with_all_versions<F: Future<Output = ()>>(scenario: fn(PathBuf) -> F) {
    let run = |haproxy: PathBuf| async move {
        let ended = AssertUnwindSafe(Box::pin(scenario(haproxy.clone()))).catch_unwind().await;
        ended.is_err().then_some(haproxy)
    };
    let failed: Vec<PathBuf> = join_all(haproxies().into_iter().map(run)).await.into_iter().flatten().collect();
    assert!(failed.is_empty(), "it fails with {failed:?}");
}

/// An app with a virtual host of its name and a task for each of these servers.
pub(crate) fn app(id: &str, servers: &[u16], labels: Value) -> Value {
    let port = own_port().unwrap();
    let mut all = json!({"HAPROXY_0_VHOST": format!("{id}.org"), "HAPROXY_0_BIND_ADDR": "127.0.0.1"});
    all.as_object_mut().unwrap().extend(labels.as_object().cloned().unwrap_or_default());
    let task = |port: &u16| json!({"id": format!("{id}.{port}"), "host": "127.0.0.1", "ports": [port], "state": "TASK_RUNNING"});
    json!({"id": format!("/{id}"), "labels": all, "portDefinitions": [{"port": port}], "tasks": servers.iter().map(task).collect::<Value>()})
}

pub(crate) fn update(app: &str, port: u16, state: &str) -> Value {
    json!({"eventType": "status_update_event", "appId": format!("/{app}"), "taskId": format!("{app}.{port}"),
           "taskStatus": state, "host": "127.0.0.1", "ports": [port], "timestamp": "2026-01-01T00:00:00.000Z"})
}

/// What HAProxy answers at one of its sockets, if it does.
pub(crate) fn ask_haproxy(socket: &Path, line: &str) -> Option<String> {
    let mut stream = UnixStream::connect(socket).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(20))).ok()?;
    stream.write_all(format!("{line}\n").as_bytes()).ok()?;
    std::io::read_to_string(stream).ok()
}

/// A master creates its socket well before it answers there.
fn master_answers(socket: &Path) -> bool {
    ask_haproxy(socket, "show proc;quit").is_some_and(|answer| answer.contains(" worker "))
}

/// The process that serves, which is another than this one.
pub(crate) async fn worker(balancer: &Balancer, other: Option<Pid>) -> Pid {
    let newest = || async {
        let pids = balancer.ask("/_haproxy_getpids").await;
        let pid = pids.split(' ').next()?.parse().ok().map(Pid::from_raw);
        pid.filter(|pid| Some(*pid) != other)
    };
    until("a worker serves", newest).await.unwrap()
}

async fn servers_come_and_go_without_a_reload_and_a_restart_agrees(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let one = server("one").await;
    let two = server("two").await;
    let api = FakeApi::start().await;
    api.has(&[app("web", &[one], json!({}))]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    let stream = api.stream().await;
    balancer.serves("web.org", "one").await;
    let loads = balancer.loads().await;
    stream.send_event(Some("1-1"), &update("web", two, "TASK_RUNNING"));
    balancer.serves("web.org", "two").await;
    stream.send_event(Some("1-2"), &update("web", one, "TASK_KILLING"));
    let drains = |status: &Value| (status["services"][0]["draining"] == 1).then_some(());
    balancer.shows("one drains", drains).await;
    balancer.serves("web.org", "two").await;
    assert_eq!((balancer.get("web.org").await.as_deref(), balancer.loads().await), (Some("two"), loads));
    let config = balancer.ask("/_haproxy_getconfig").await;
    assert!(config.contains(&format!("127.0.0.1:{two} ")), "the file agrees: {config}");
    // An operator's hand is set right.
    let server = config.lines().find_map(|line| line.strip_prefix("listen web_")).unwrap();
    let socket = directory.path().join("haproxy.sock");
    let command = format!("set server web_{server}/127_0_0_1_{two} state maint");
    assert_eq!(ask_haproxy(&socket, &command).unwrap().trim(), "", "HAProxy has done it");
    // The next round may come at any moment.
    let meanwhile = balancer.get("web.org").await;
    assert!(matches!(meanwhile.as_deref(), Some("503" | "two")), "{meanwhile:?}");
    balancer.serves("web.org", "two").await;
    stream.send_event(Some("1-3"), &update("web", one, "TASK_KILLED"));
    let gone =
        || async { (!balancer.ask("/_haproxy_getconfig").await.contains(&format!("127.0.0.1:{one} "))).then_some(()) };
    until("the file forgets it", gone).await.unwrap();
    let dead = worker(&balancer, None).await;
    kill(dead, Signal::SIGKILL).unwrap();
    worker(&balancer, Some(dead)).await;
    balancer.serves("web.org", "two").await;
    balancer.stop().await;
    assert!(UnixStream::connect(socket).is_err(), "HAProxy ends too");
}

/// The configuration that the first release wrote for one service: its frontend and its backend have the same name.
fn earlier_config(directory: &Path, service: u16, server: u16) -> String {
    let socket = directory.join("haproxy.sock");
    let name = format!("web_{service}");
    format!(
        "global\n  stats socket {} mode 600 level admin expose-fd listeners\n\n\
         defaults\n  timeout connect 3s\n  timeout client 50s\n  timeout server 50s\n\n\
         frontend {name}\n  bind 127.0.0.1:{service}\n  mode tcp\n  default_backend {name}\n\n\
         backend {name}\n  mode tcp\n  server 127_0_0_1_{server} 127.0.0.1:{server} id 7 weight 100\n",
        socket.display()
    )
}

async fn what_the_first_release_left_is_served_on(haproxy: PathBuf) {
    for is_running in [true, false] {
        let directory = harness::directory("files").unwrap();
        let one = server("one").await;
        let two = server("two").await;
        let mut web = app("web", &[one], json!({"HAPROXY_0_VHOST": ""}));
        let service = u16::try_from(web["portDefinitions"][0]["port"].as_u64().unwrap()).unwrap();
        fs::write(directory.path().join("haproxy.cfg"), earlier_config(directory.path(), service, one)).unwrap();
        let master = directory.path().join("master.sock");
        let earlier = is_running.then(|| Operated::start_at(&haproxy, directory.path(), "haproxy.cfg", &master));
        if let Some(Operated(process)) = &earlier {
            let process = Pid::from_raw(process.id().cast_signed());
            // Since 3.3 HAProxy does not start with such names.
            let decided = || async { (master_answers(&master) || !is_alive(process)).then_some(()) };
            until("it runs or does not", decided).await.unwrap();
        }
        let api = FakeApi::start().await;
        api.always_answers("<html>");
        let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
        let page = format!("http://127.0.0.1:{service}/");
        let serves = async |expected: &str| {
            let so = || async { (reqwest::get(&page).await.ok()?.text().await.ok()? == expected).then_some(()) };
            until(&format!("{expected} answers"), so).await.unwrap();
        };
        serves("one").await;
        web["tasks"] = app("web", &[two], json!({}))["tasks"].clone();
        api.has(&[web]);
        serves("two").await;
        balancer.shows("all is well", |status| status["trouble"].is_null().then_some(())).await;
        // Statistics show both parts of the service under their old name.
        let has_both = || async {
            let statistics = ask_haproxy(&directory.path().join("haproxy.sock"), "show stat")?;
            let has = |part: &str| statistics.contains(&format!("\nweb_{service},{part},"));
            (has("FRONTEND") && has("BACKEND")).then_some(())
        };
        until("both have that name", has_both).await.unwrap();
        balancer.stop().await;
        drop(earlier);
    }
}

async fn haproxy_serves_on_while_haproxy_gen_restarts(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let one = server("one").await;
    let two = server("two").await;
    let api = FakeApi::start().await;
    let web = app("web", &[one], json!({}));
    api.has(std::slice::from_ref(&web));
    let http = own_port().unwrap();
    let first = Balancer::start_leaving_haproxy(&haproxy, directory.path(), &api.address, http).await;
    first.serves("web.org", "one").await;
    let noted =
        || fs::read_to_string(directory.path().join("haproxy.pid")).ok()?.trim().parse().ok().map(Pid::from_raw);
    let master: Pid = noted().unwrap();
    first.stop().await;
    let question = reqwest::Client::new().get(format!("http://127.0.0.1:{http}/")).header("host", "web.org");
    assert_eq!(question.send().await.unwrap().text().await.unwrap(), "one");
    let second = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &[]).await;
    // It has the same HAProxy read its configuration anew, which takes another worker.
    second.serves("web.org", "one").await;
    assert_eq!(noted(), Some(master), "the same HAProxy");
    // Servers come without a reload, other apps by one.
    let stream = api.stream().await;
    let next = api.stream().await;
    drop(stream);
    api.has(&[web, app("new", &[two], json!({}))]);
    next.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
    second.serves("new.org", "two").await;
    assert_eq!(noted(), Some(master));
    second.stop().await;
    assert!(noted().is_none() && kill(master, None).is_err(), "it ends when the operator wants that");
}

async fn a_task_that_is_being_killed_is_let_go_once_nobody_uses_it(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let slow = SlowServer::start().await;
    let other = server("other").await;
    let api = FakeApi::start().await;
    let web = app("web", &[slow.port], json!({}));
    api.has(std::slice::from_ref(&web));
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    let stream = api.stream().await;
    balancer.loads().await;
    let released = || api.asked(&format!("/v2/tasks/web.{}/drained", slow.port));
    let meanwhile = async {
        slow.asked.notified().await;
        // A reload leaves the request to a worker that takes no others.
        api.has(&[web, app("other", &[other], json!({}))]);
        stream.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
        balancer.serves("other.org", "other").await;
        stream.send_event(Some("1-2"), &update("web", slow.port, "TASK_KILLING"));
        let drains = |status: &Value| {
            status["services"].as_array()?.iter().any(|service| service["draining"] == 1).then_some(())
        };
        balancer.shows("it drains", drains).await;
        balancer.looks_again().await;
        assert_eq!(released(), 0, "it is in use");
        slow.may_answer.notify_one();
    };
    let (answer, ()) = tokio::join!(balancer.get("web.org"), meanwhile);
    assert_eq!(answer.as_deref(), Some("at last"));
    until("it is let go", || async { (released() > 0).then_some(()) }).await.unwrap();
    balancer.stop().await;
}

async fn an_app_that_haproxy_refuses_is_left_out_and_named(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let certificate = directory.path().join("odd.pem").display().to_string();
    fs::write(&certificate, "-----BEGIN CERTIFICATE-----\nnonsense\n").unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let good = server("good").await;
    let api = FakeApi::start().await;
    let apps = [
        app("good", &[good], json!({})),
        app("odd", &[good], json!({"HAPROXY_0_SSL_CERT": certificate})),
        app("taken", &[good], json!({"HAPROXY_0_PORT": port})),
    ];
    api.has(&apps);
    let root = directory.path().display().to_string();
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &["--certificate-root", &root]).await;
    balancer.serves("good.org", "good").await;
    balancer.serves("odd.org", "503").await;
    let reports = balancer.shows("both are named", |status| {
        let reports = status["reports"].as_array()?;
        (reports.len() == 2).then(|| reports.clone())
    });
    let reports = reports.await;
    assert_eq!((&reports[0]["app"], &reports[1]["app"]), (&json!("/odd"), &json!("/taken")));
    assert!(reports[0]["why"].as_str().unwrap().contains("odd.pem"), "{}", reports[0]);
    assert!(reports[1]["why"].as_str().unwrap().contains(&format!("listens on port {port}")), "{}", reports[1]);
    balancer.serves("taken.org", "good").await;
    let received = balancer.events_until("/taken").await;
    assert!(received.starts_with("event: report\ndata: {\"app\":\"/odd\""), "{received}");
    let page = balancer.ask("/").await;
    assert!(page.contains("2 problems") && page.contains("gets no traffic from HAProxy"), "{page}");
    // What was in the way goes away by itself.
    drop(taken);
    let page = format!("http://127.0.0.1:{port}/");
    let answers = || async { (reqwest::get(&page).await.ok()?.text().await.ok()? == "good").then_some(()) };
    until("its own port answers", answers).await.unwrap();
    let mut healed = apps.clone();
    healed[1] = app("odd", &[good], json!({}));
    api.has(&healed);
    api.stream().await.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
    balancer.serves("odd.org", "good").await;
    balancer.stop().await;
}

async fn templates_with_errors_change_nothing_and_servers_still_come(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let templates = directory.path().join("templates");
    fs::create_dir(&templates).unwrap();
    let one = server("one").await;
    let two = server("two").await;
    let api = FakeApi::start().await;
    api.has(&[app("web", &[one], json!({}))]);
    let flags = ["--templates", templates.to_str().unwrap()];
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &flags).await;
    let stream = api.stream().await;
    balancer.serves("web.org", "one").await;
    let error = |wanted: &'static str| move |status: &Value| status["trouble"].as_str()?.contains(wanted).then_some(());
    // One that does not read, one that HAProxy does not take.
    fs::write(templates.join("userlist.cfg"), "{% if %}").unwrap();
    balancer.shows("the template is named", error("userlist.cfg line 1")).await;
    fs::remove_file(templates.join("userlist.cfg")).unwrap();
    fs::write(templates.join("http_frontend.cfg"), "frontend x\n  bidn *:1\n").unwrap();
    balancer.shows("HAProxy's complaint is told", error("unknown keyword 'bidn'")).await;
    fs::remove_file(templates.join("http_frontend.cfg")).unwrap();
    // A mistake that spoils every service is not the fault of their labels.
    fs::write(templates.join("backend.cfg"), "backend {{ service.name }}\n  mode http\n  balnace x\n").unwrap();
    balancer.shows("HAProxy's complaint is told", error("unknown keyword 'balnace'")).await;
    let page = balancer.ask("/").await;
    assert!(page.contains("cannot update HAProxy") && page.contains("balnace"), "{page}");
    balancer.serves("web.org", "one").await;
    stream.send_event(Some("1-1"), &update("web", two, "TASK_RUNNING"));
    stream.send_event(Some("1-2"), &update("web", one, "TASK_KILLED"));
    balancer.serves("web.org", "two").await;
    fs::remove_file(templates.join("backend.cfg")).unwrap();
    balancer.shows("all is well", |status| status["trouble"].is_null().then_some(())).await;
    balancer.stop().await;
}

async fn a_haproxy_that_hangs_is_reported_and_taken_up_again(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let one = server("one").await;
    let api = FakeApi::start().await;
    api.has(&[app("web", &[one], json!({}))]);
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &[]).await;
    balancer.serves("web.org", "one").await;
    let hung = worker(&balancer, None).await;
    kill(hung, Signal::SIGSTOP).unwrap();
    let is_told = |status: &Value| status["trouble"].as_str()?.contains("does not answer").then_some(());
    balancer.shows("it is told", is_told).await;
    kill(hung, Signal::SIGCONT).unwrap();
    balancer.shows("all is well", |status| status["trouble"].is_null().then_some(())).await;
    balancer.serves("web.org", "one").await;
    balancer.stop().await;
}

/// A HAProxy that an operator runs.
struct Operated(Child);

impl Operated {
    fn start(haproxy: &Path, directory: &Path) -> Self {
        Self::start_with(haproxy, directory, "haproxy.cfg")
    }

    fn start_with(haproxy: &Path, directory: &Path, file: &str) -> Self {
        Self::start_at(haproxy, directory, file, &directory.join("operated.sock"))
    }

    /// With its master's socket there.
    fn start_at(haproxy: &Path, directory: &Path, file: &str, socket: &Path) -> Self {
        let mut command = Command::new(haproxy);
        let command = command.arg("-W").arg("-S").arg(socket).arg("-f").arg(directory.join(file));
        Self(command.current_dir(directory).spawn().unwrap())
    }
}

impl Drop for Operated {
    fn drop(&mut self) {
        // Its workers end with it.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

async fn a_haproxy_of_somebody_else_is_steered_and_left_running(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let one = server("one").await;
    let two = server("two").await;
    let api = FakeApi::start().await;
    let web = app("web", &[one], json!({}));
    api.has(std::slice::from_ref(&web));
    let http = own_port().unwrap();
    let once = options(&haproxy, directory.path(), &api.address, http, &["--once"]);
    haproxy_gen::run(once, CancellationToken::new(), |_| {}).await.unwrap();
    api.stream().await;
    let socket = directory.path().join("operated.sock").display().to_string();
    let flags = ["--master-socket", &socket];
    let balancer = Balancer::start_at(&haproxy, directory.path(), &api.address, http, &flags).await;
    let is_told = |status: &Value| status["trouble"].as_str()?.contains("no HAProxy listens at").then_some(());
    balancer.shows("it is missed", is_told).await;
    let operated = Operated::start(&haproxy, directory.path());
    balancer.shows("all is well", |status| status["trouble"].is_null().then_some(())).await;
    balancer.serves("web.org", "one").await;
    api.has(&[web, app("new", &[two], json!({}))]);
    let stream = api.stream().await;
    stream.send_event(Some("1-1"), &json!({"eventType": "events_lost"}));
    balancer.serves("new.org", "two").await;
    balancer.stop().await;
    let question = reqwest::Client::new().get(format!("http://127.0.0.1:{http}/")).header("host", "new.org");
    assert_eq!(question.send().await.unwrap().text().await.unwrap(), "two", "it is not ours to end");
    drop(operated);
}

async fn a_haproxy_that_reads_another_file_is_told_of_and_not_reloaded_again_and_again(haproxy: PathBuf) {
    let directory = harness::directory("files").unwrap();
    let api = FakeApi::start().await;
    api.has(&[app("web", &[1], json!({}))]);
    let port = own_port().unwrap();
    let other = format!("defaults\n  timeout client 1s\nfrontend other\n  mode http\n  bind 127.0.0.1:{port}\n");
    fs::write(directory.path().join("other.cfg"), other).unwrap();
    let operated = Operated::start_with(&haproxy, directory.path(), "other.cfg");
    let socket = directory.path().join("operated.sock");
    until("it runs", || async { master_answers(&socket).then_some(()) }).await.unwrap();
    let socket = socket.display().to_string();
    let balancer = Balancer::start(&haproxy, directory.path(), &api.address, &["--master-socket", &socket]).await;
    let is_told =
        |status: &Value| status["trouble"].as_str()?.contains("check that it uses the haproxy.cfg").then_some(());
    balancer.shows("it is told", is_told).await;
    balancer.looks_again().await;
    let metrics = balancer.ask("/metrics").await;
    assert!(metrics.contains("loads_total{outcome=\"failed\"} 1\n"), "{metrics}");
    balancer.stop().await;
    drop(operated);
}
