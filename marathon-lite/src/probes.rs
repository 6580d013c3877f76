//! Asking instances whether they are healthy and ready.

use crate::{addresses::Addresses, leader::driver::Message};
use framework_durable::Inbox;
use marathon_lite_core::{
    health::{Probe, ProbeResult, ProbeTarget, ReadinessError, ReadinessResponse},
    instances::app_of,
    scheduler::Input,
};
use proto_types::TaskId;
use reqwest::{Client, Url, header};
use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{
    net::TcpStream,
    sync::{Semaphore, SemaphorePermit},
    task::AbortHandle,
    time::Instant,
};

/// Probes at once. More, and a stall of the network makes thousands of connections; fewer, and ten thousand instances
/// are not asked in their intervals.
const PROBES_MAX: usize = 512;

/// The share of one top-level group, so that one team's slow instances leave room for the probes of others.
const GROUP_PROBES_MAX: usize = 384;

/// What is kept of a readiness check's answer.
const BODY_BYTES_MAX: usize = 16 * 1024;

/// The pause before another lookup of a name that has never had an answer.
const LOOKUP_PAUSE: Duration = Duration::from_secs(1);

/// A machine answers a connection within this time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// For so long a silent machine leads to no kill. Otherwise a scheduler that was cut off would kill all instances.
const SILENT_FOR: Duration = Duration::from_secs(300);

/// Hardly any machine listens on the port of the service `discard`.
const CLOSED_PORT: u16 = 9;

/// Which check of an instance; none: its readiness.
type Check = Option<usize>;

/// Everybody who is asked.
pub(crate) struct Probes {
    client: Client,
    addresses: Addresses,
    inbox: Inbox<Message>,
    permits: Arc<Semaphore>,
    /// The permits of each top-level group, while it has probes.
    groups: BTreeMap<String, Weak<Semaphore>>,
    running: BTreeMap<TaskId, BTreeMap<Check, AbortHandle>>,
}

impl Probes {
    /// Nobody yet.
    ///
    /// # Errors
    /// The HTTP client cannot be made, such as for want of TLS.
    pub(crate) fn new(inbox: Inbox<Message>) -> Result<Self, reqwest::Error> {
        let addresses = Addresses::default();
        let client = Client::builder()
            .dns_resolver(Arc::new(addresses.clone()))
            .redirect(reqwest::redirect::Policy::none())
            // Who answers is asked nothing but whether it answers; the certificate is for its users to check.
            .tls_danger_accept_invalid_certs(true)
            .no_proxy()
            // A connection kept from before says nothing about whether another opens.
            .pool_max_idle_per_host(0)
            .build()?;
        let permits = Arc::new(Semaphore::new(PROBES_MAX));
        Ok(Self { client, addresses, inbox, permits, groups: BTreeMap::new(), running: BTreeMap::new() })
    }

    /// Asks an instance for its health again and again.
    pub(crate) fn start_health(&mut self, task: &TaskId, check: usize, probe: Probe) {
        let asking = ask_health(self.prober(task), check, probe);
        self.put(task, Some(check), tokio::spawn(asking).abort_handle());
    }

    /// Asks an instance again and again whether it is ready.
    pub(crate) fn start_readiness(&mut self, task: &TaskId, probe: Probe) {
        let asking = ask_readiness(self.prober(task), probe);
        self.put(task, None, tokio::spawn(asking).abort_handle());
    }

    /// Asks an instance no more whether it is ready.
    pub(crate) fn stop_readiness(&mut self, task: &TaskId) {
        let Some(checks) = self.running.get_mut(task) else { return };
        if let Some(asking) = checks.remove(&None) {
            asking.abort();
        }
        if checks.is_empty() {
            self.running.remove(task);
        }
    }

    /// Asks an instance no more.
    pub(crate) fn stop(&mut self, task: &TaskId) {
        for asking in self.running.remove(task).unwrap_or_default().into_values() {
            asking.abort();
        }
    }

    fn prober(&mut self, task: &TaskId) -> Prober {
        let client = self.client.clone();
        let inbox = self.inbox.clone();
        let permits = Arc::clone(&self.permits);
        Prober {
            client,
            addresses: self.addresses.clone(),
            inbox,
            permits,
            group_permits: self.group_permits(task),
            task: task.clone(),
        }
    }

    fn group_permits(&mut self, task: &TaskId) -> Arc<Semaphore> {
        let app = app_of(task);
        let group = app.as_ref().and_then(|app| app.top_level_group()).unwrap_or_default();
        self.groups.get(group).and_then(Weak::upgrade).unwrap_or_else(|| {
            let permits = Arc::new(Semaphore::new(GROUP_PROBES_MAX));
            self.groups.retain(|_, permits| permits.strong_count() > 0);
            self.groups.insert(group.to_owned(), Arc::downgrade(&permits));
            permits
        })
    }

    fn put(&mut self, task: &TaskId, check: Check, asking: AbortHandle) {
        if let Some(before) = self.running.entry(task.clone()).or_default().insert(check, asking) {
            before.abort();
        }
    }
}

impl Drop for Probes {
    fn drop(&mut self) {
        self.running.values().flat_map(BTreeMap::values).for_each(AbortHandle::abort);
    }
}

/// Who asks one instance.
struct Prober {
    client: Client,
    addresses: Addresses,
    inbox: Inbox<Message>,
    permits: Arc<Semaphore>,
    group_permits: Arc<Semaphore>,
    task: TaskId,
}

impl Prober {
    /// The group's permit comes first, so that a group's waiting probes are not ahead of all others.
    async fn acquire(&self) -> Option<[SemaphorePermit<'_>; 2]> {
        Some([self.group_permits.acquire().await.ok()?, self.permits.acquire().await.ok()?])
    }

    async fn connect(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        TcpStream::connect(&self.addresses.of(host, port)?[..]).await
    }

    /// A machine that is there accepts or refuses a connection. The port of a hanging instance is silent once its queue is
    /// full, and a firewall may hide the other one, so both are tried.
    async fn is_machine_silent(&self, probe: &Probe) -> bool {
        let of_url =
            |url: Url| Some((url.host_str()?.trim_matches(['[', ']']).to_owned(), url.port_or_known_default()?));
        let address = match &probe.target {
            ProbeTarget::Tcp { host, port } => Some((host.clone(), *port)),
            ProbeTarget::Http { url, .. } => Url::parse(url).ok().and_then(of_url),
        };
        let Some((host, port)) = address else { return false };
        for port in [port, CLOSED_PORT] {
            match tokio::time::timeout(CONNECT_TIMEOUT.min(probe.timeout), self.connect(&host, port)).await {
                Ok(Err(error))
                    if matches!(error.kind(), ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable) => {}
                Ok(_) => return false,
                Err(_) => {}
            }
        }
        true
    }

    /// Waits until the name server has answered for the target's host once. Its outage says nothing about the instance.
    async fn look_up(&self, Probe { target, interval, .. }: &Probe) {
        let host = match target {
            ProbeTarget::Http { url, .. } => Url::parse(url).ok().and_then(|url| url.domain().map(str::to_owned)),
            ProbeTarget::Tcp { host, .. } => Some(host.clone()),
        };
        let Some(host) = host else { return };
        let mut has_warned = false;
        while !self.addresses.refresh(&host).await {
            if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(task = %self.task, host, "a check waits, because the name server does not answer");
            }
            tokio::time::sleep(LOOKUP_PAUSE.min(*interval)).await;
        }
    }
}

/// Since when an instance's machine has been silent.
#[derive(Default)]
struct Silence(Option<Instant>);

impl Silence {
    /// A long silence becomes an ordinary failure.
    fn limit(&mut self, result: ProbeResult, now: Instant) -> ProbeResult {
        let since = self.0.take().unwrap_or(now);
        let ProbeResult::Silent(why) = result else { return result };
        self.0 = Some(since);
        if now < since + SILENT_FOR { ProbeResult::Silent(why) } else { ProbeResult::Failed(why) }
    }
}

async fn ask_health(prober: Prober, check: usize, probe: Probe) {
    let mut due = Instant::now() + probe.first_after;
    let mut silence = Silence::default();
    loop {
        tokio::time::sleep_until(due).await;
        prober.look_up(&probe).await;
        let Some(permit) = prober.acquire().await else { return };
        // The wait for a permit is not the instance's fault, and does not count.
        let begin = Instant::now();
        let answer = tokio::time::timeout(probe.timeout, health(&prober, &probe.target)).await;
        let result = match answer.unwrap_or_else(|_| Err(format!("no answer within {} s", probe.timeout.as_secs_f64())))
        {
            Ok(result) => result,
            Err(why) if prober.is_machine_silent(&probe).await => ProbeResult::Silent(why),
            Err(why) => ProbeResult::Failed(why),
        };
        drop(permit);
        let result = silence.limit(result, begin);
        if !prober.inbox.put(Input::Health { instance: prober.task.clone(), check, result }).await {
            return;
        }
        due = (begin + probe.interval).max(Instant::now());
    }
}

async fn ask_readiness(prober: Prober, probe: Probe) {
    let mut due = Instant::now() + probe.first_after;
    loop {
        tokio::time::sleep_until(due).await;
        prober.look_up(&probe).await;
        let Some(permit) = prober.acquire().await else { return };
        let begin = Instant::now();
        let asked = readiness(&prober.client, &probe.target);
        let response = tokio::time::timeout(probe.timeout, asked).await.unwrap_or(Err(ReadinessError::Timeout));
        drop(permit);
        if !prober.inbox.put(Input::Readiness { instance: prober.task.clone(), response }).await {
            return;
        }
        due = (begin + probe.interval).max(Instant::now());
    }
}

/// The error says why there is no answer.
async fn health(prober: &Prober, target: &ProbeTarget) -> Result<ProbeResult, String> {
    match target {
        ProbeTarget::Http { url, host, ignore_1xx } => match request(&prober.client, url, host.as_deref()).send().await
        {
            Ok(response) => Ok(ProbeResult::of_status(response.status().as_u16(), *ignore_1xx)),
            Err(error) => Err(proffer_client::exit::chain(&error)),
        },
        ProbeTarget::Tcp { host, port } => {
            prober.connect(host, *port).await.map(|_| ProbeResult::Passed).map_err(|error| error.to_string())
        }
    }
}

fn request(client: &Client, url: &str, host: Option<&str>) -> reqwest::RequestBuilder {
    match host {
        Some(host) => client.get(url).header(header::HOST, host),
        None => client.get(url),
    }
}

async fn readiness(client: &Client, target: &ProbeTarget) -> ReadinessResponse {
    let ProbeTarget::Http { url, host, .. } = target else { return Err(ReadinessError::NotHttp) };
    let failed = |error: reqwest::Error| ReadinessError::Request(proffer_client::exit::chain(&error));
    let mut response = request(client, url, host.as_deref()).send().await.map_err(failed)?;
    let kind = response.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let kind = kind.unwrap_or("text/plain").to_owned();
    let mut body = Vec::new();
    while body.len() < BODY_BYTES_MAX {
        let Some(piece) = response.chunk().await.map_err(failed)? else { break };
        body.extend_from_slice(&piece[..piece.len().min(BODY_BYTES_MAX - body.len())]);
    }
    Ok((response.status().as_u16(), kind, String::from_utf8_lossy(&body).into_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, http::StatusCode, routing::get};
    use futures::FutureExt;
    use tokio::{net::TcpListener, sync::mpsc};

    fn probes() -> (Probes, mpsc::Receiver<Message>) {
        proffer_client::tls::install_provider();
        let bell = proffer_framework::Framework::builder("test").build().unwrap().handle();
        let (inbox, messages) = Inbox::new(bell);
        (Probes::new(inbox).unwrap(), messages)
    }

    fn probe(target: ProbeTarget) -> Probe {
        let first_after = Duration::from_millis(1);
        let interval = Duration::from_millis(20);
        let timeout = Duration::from_secs(60);
        Probe { target, first_after, interval, timeout }
    }

    fn http(address: &str, path: &str) -> Probe {
        probe(ProbeTarget::Http { url: format!("http://{address}{path}"), host: None, ignore_1xx: true })
    }

    async fn named(headers: header::HeaderMap) -> StatusCode {
        if headers[header::HOST] == "shop.org" { StatusCode::OK } else { StatusCode::BAD_REQUEST }
    }

    async fn server() -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let slow = || async { tokio::time::sleep(Duration::from_secs(60)).await };
        let router = Router::new()
            .route("/ok", get(|| async { "ready" }))
            .route("/moved", get(|| async { StatusCode::FOUND }))
            .route("/sick", get(|| async { (StatusCode::SERVICE_UNAVAILABLE, "not yet") }))
            .route("/named", get(named))
            .route("/slow", get(slow));
        tokio::spawn(async move { axum::serve(listener, router).await });
        address
    }

    async fn next(messages: &mut mpsc::Receiver<Message>) -> Input {
        match tokio::time::timeout(Duration::from_secs(10), messages.recv()).await.unwrap().unwrap() {
            Message::Input(input) => input,
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test]
    async fn checks_send_the_apps_host_name() {
        let (mut probes, _messages) = probes();
        let prober = probes.prober(&TaskId::new("web.1").unwrap());
        let url = format!("http://{}/named", server().await);
        for (host, status) in [(None, 400), (Some("shop.org".to_owned()), 200)] {
            let target = ProbeTarget::Http { url: url.clone(), host, ignore_1xx: false };
            assert_eq!(health(&prober, &target).await, Ok(ProbeResult::of_status(status, false)));
            assert_eq!(readiness(&prober.client, &target).await.unwrap().0, status);
        }
    }

    #[tokio::test]
    async fn one_group_cannot_take_all_permits() {
        let (mut probes, _messages) = probes();
        let [lab, more, shop] = ["lab_a", "lab_b", "shop_a"]
            .map(|app| probes.prober(&TaskId::new(format!("{app}.00000000-0000-4000-8000-000000000001")).unwrap()));
        let mut held = Vec::new();
        for _ in 0..GROUP_PROBES_MAX {
            held.push(lab.acquire().await);
        }
        let is_free = |prober: &Prober| tokio::task::unconstrained(prober.acquire()).now_or_never().is_some();
        assert_eq!((is_free(&more), is_free(&shop)), (false, true));
    }

    /// Waits until nobody is left who asks, and takes what was said before.
    async fn silence(messages: &mut mpsc::Receiver<Message>) {
        let silent = async {
            // The last one belongs to the probes themselves.
            while messages.sender_strong_count() > 1 {
                tokio::task::yield_now().await;
                while messages.try_recv().is_ok() {}
            }
        };
        tokio::time::timeout(Duration::from_secs(10), silent).await.expect("whoever asks is told to stop");
        while messages.try_recv().is_ok() {}
    }

    #[tokio::test]
    async fn instances_are_asked_again_and_again_until_told_to_stop() {
        let (mut probes, mut messages) = probes();
        let task = TaskId::new("web.1").unwrap();
        let address = server().await;
        for (path, expected) in [
            ("/ok", ProbeResult::Passed),
            ("/moved", ProbeResult::Passed),
            ("/sick", ProbeResult::Failed("HTTP status 503".into())),
            ("/slow", ProbeResult::Failed("no answer within 0.3 s".into())),
        ] {
            let mut probe = http(&address, path);
            if path == "/slow" {
                probe.timeout = Duration::from_millis(300);
            }
            probes.start_health(&task, 2, probe);
            for _ in 0..2 {
                let Input::Health { instance, check, result } = next(&mut messages).await else { panic!("no health") };
                assert_eq!((instance, check, result), (task.clone(), 2, expected.clone()));
            }
            probes.stop(&task);
            silence(&mut messages).await;
        }
        assert!(messages.try_recv().is_err(), "nobody asks any more");
    }

    #[test]
    fn a_silent_machine_is_a_failure_after_five_minutes() {
        let mut silence = Silence::default();
        let begin = Instant::now();
        let silent = ProbeResult::Silent(String::new());
        let mut at = |second, result: &ProbeResult| silence.limit(result.clone(), begin + Duration::from_secs(second));
        assert_eq!([at(0, &silent), at(299, &silent)], [silent.clone(), silent.clone()]);
        assert_eq!(at(300, &silent), ProbeResult::Failed(String::new()));
        assert_eq!([at(301, &ProbeResult::Passed), at(302, &silent)], [ProbeResult::Passed, silent.clone()]);
    }

    #[tokio::test]
    async fn connections_are_tried() {
        let (mut probes, mut messages) = probes();
        let task = TaskId::new("web.1").unwrap();
        let address = server().await;
        let port = address.rsplit_once(':').unwrap().1.parse().unwrap();
        probes.start_health(&task, 0, probe(ProbeTarget::Tcp { host: "127.0.0.1".into(), port }));
        assert!(matches!(next(&mut messages).await, Input::Health { result: ProbeResult::Passed, .. }));
        probes.start_health(&task, 0, probe(ProbeTarget::Tcp { host: "127.0.0.1".into(), port: 1 }));
        loop {
            // The one before may have had its answer.
            let Input::Health { result, .. } = next(&mut messages).await else { panic!("no health") };
            if matches!(&result, ProbeResult::Failed(why) if why.contains("refused")) {
                break;
            }
        }
    }

    #[tokio::test]
    async fn readiness_comes_with_its_answer() {
        let (mut probes, mut messages) = probes();
        let task = TaskId::new("web.1").unwrap();
        let address = server().await;
        probes.start_readiness(&task, http(&address, "/sick"));
        let Input::Readiness { response, .. } = next(&mut messages).await else { panic!("no readiness") };
        assert_eq!(response.unwrap(), (503, "text/plain; charset=utf-8".into(), "not yet".into()));
        probes.stop_readiness(&task);
        assert!(probes.running.is_empty());
        probes.start_readiness(&task, http("127.0.0.1:1", "/"));
        let Input::Readiness { response, .. } = next(&mut messages).await else { panic!("no readiness") };
        assert!(response.unwrap_err().to_string().contains("refused"));
    }
}
