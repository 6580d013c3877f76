//! Forwards queries for external names to upstream name servers.

use super::{
    answer::Reply,
    probe,
    server::DATAGRAM_BYTES_MAX,
    targets::{Target, Targets},
};
use arc_swap::ArcSwap;
use futures::future::join_all;
use haproxy_gen_dns_core::{Probe, UpstreamFault, Upstreams};
use hickory_server::{
    proto::op::{Edns, Message, Query, ResponseCode},
    resolver::system_conf::read_system_conf,
    server::Request,
};
use std::{
    fmt, fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    str::FromStr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Semaphore, watch},
    time::{sleep, timeout},
};

/// Questions that may wait for others at once. More are answered with a failure, so that a dead name server cannot fill
/// the memory.
const WAITING_MAX: usize = 4096;

/// How often the system is asked for its name servers, and how often these are probed.
const POLL: Duration = Duration::from_secs(10);

/// The same while it is not clear whether the upstreams work.
const POLL_UNSETTLED: Duration = Duration::from_secs(2);

/// The file in `--dir` with the last working upstreams.
const STATE_FILE: &str = "upstreams.json";

const PORT: u16 = 53;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Forward {
    /// The name servers of `/etc/resolv.conf`.
    #[default]
    System,
    Servers(Vec<SocketAddr>),
    Disabled,
}

impl FromStr for Forward {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let server = |text: &str| {
            let address = text.parse().or_else(|_| text.parse().map(|ip| SocketAddr::new(ip, PORT)));
            address.map_err(|_| format!("{text:?} is not an address such as 10.0.0.53 or 10.0.0.53:5353"))
        };
        match text {
            "system" => Ok(Self::System),
            "none" => Ok(Self::Disabled),
            _ => text.split(',').map(|part| server(part.trim())).collect::<Result<_, _>>().map(Self::Servers),
        }
    }
}

impl fmt::Display for Forward {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System => f.write_str("system"),
            Self::Disabled => f.write_str("none"),
            Self::Servers(servers) => {
                let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
                f.write_str(&servers.join(","))
            }
        }
    }
}

pub(crate) struct Forwarder {
    own: SocketAddr,
    id: String,
    is_system: bool,
    state_file: Option<PathBuf>,
    upstreams: watch::Sender<Upstreams>,
    fault: watch::Sender<Option<UpstreamFault>>,
    /// False until a loop is possible, so that an unused server sends no probes.
    should_probe: watch::Sender<bool>,
    /// Whether the last forwarded query failed.
    is_failing: AtomicBool,
    targets: ArcSwap<Targets>,
    permits: Semaphore,
}

impl Forwarder {
    /// Asks those, but never the server at `own`, which is this one.
    pub(crate) fn new(forward: &Forward, own: SocketAddr, directory: &Path) -> Self {
        let servers = match forward {
            Forward::Disabled => Vec::new(),
            Forward::Servers(servers) => servers.clone(),
            Forward::System => system(),
        };
        // Only a server on the standard port can be listed in resolv.conf.
        let is_system = *forward == Forward::System;
        let is_listable = own.port() == PORT;
        let state_file = (is_system && is_listable).then(|| directory.join(STATE_FILE));
        let id = probe::random_id();
        let mut upstreams = Upstreams::new(id.clone(), state_file.as_deref().map(stored).unwrap_or_default());
        upstreams.configure(servers);
        let forwarder = Self {
            own,
            id,
            is_system,
            state_file,
            upstreams: watch::Sender::new(upstreams),
            fault: watch::Sender::new(None),
            should_probe: watch::Sender::new(!is_system || is_listable),
            is_failing: AtomicBool::new(false),
            targets: ArcSwap::default(),
            permits: Semaphore::new(WAITING_MAX),
        };
        forwarder.apply();
        if *forward != Forward::Disabled && !forwarder.can_forward() {
            tracing::warn!(%forward, "there is no other name server to ask for external names; set one with --forward");
        }
        forwarder
    }

    /// Keeps probing the upstreams, and follows changes of the system's name servers.
    pub(crate) async fn follow(&self) {
        let mut should_probe = self.should_probe.subscribe();
        loop {
            // A file that is just being written says nothing.
            if let Some(found) = self.is_system.then(system).filter(|found| !found.is_empty()) {
                self.upstreams.send_modify(|upstreams| upstreams.configure(found));
            }
            if timeout(POLL, should_probe.wait_for(|should| *should)).await.is_err() {
                self.apply();
                continue;
            }
            self.probe().await;
            self.apply();
            let is_unsettled = self.upstreams.borrow().is_unsettled();
            sleep(if is_unsettled { POLL_UNSETTLED } else { POLL }).await;
        }
    }

    /// Why the configured upstreams are not used, while that is so.
    pub(crate) fn faults(&self) -> watch::Receiver<Option<UpstreamFault>> {
        self.fault.subscribe()
    }

    pub(crate) fn can_forward(&self) -> bool {
        self.targets.load().iter().next().is_some()
    }

    /// Asks the question of a request elsewhere.
    pub(crate) async fn ask(&self, query: &Query, request: &Request) -> Reply {
        self.should_probe.send_if_modified(|should| !std::mem::replace(should, true));
        if probe::is_probe(query) {
            return probe::answer(query, &self.upstreams.borrow().path());
        }
        let reply = self.forward(query, request).await;
        self.is_failing.store(!probe::is_success(reply.code), Ordering::Relaxed);
        reply
    }

    async fn forward(&self, query: &Query, request: &Request) -> Reply {
        let Ok(_permit) = self.permits.try_acquire() else { return Reply::bare(ResponseCode::ServFail) };
        let mut edns = Edns::new();
        edns.set_max_payload(DATAGRAM_BYTES_MAX);
        edns.set_dnssec_ok(request.edns.as_ref().is_some_and(|edns| edns.flags().dnssec_ok));
        let mut message = Message::query();
        message.metadata.recursion_desired = request.metadata.recursion_desired;
        message.metadata.checking_disabled = request.metadata.checking_disabled;
        message.add_query(query.clone());
        message.set_edns(edns);
        self.targets.load_full().ask(&message).await
    }

    async fn probe(&self) {
        let probe = |server| async move {
            let is_own = without(self.own, &[server]).is_empty();
            (server, if is_own { Probe::Forwarder(vec![self.id.clone()]) } else { probe::probe(server).await })
        };
        let candidates = self.upstreams.borrow().candidates();
        let probes = join_all(candidates.into_iter().map(probe)).await;
        self.upstreams.send_modify(|upstreams| upstreams.note(probes));
        let working = self.upstreams.borrow().last_working().to_vec();
        if let Some(path) = self.state_file.as_ref().filter(|path| stored(path) != working)
            && let Err(error) = store(path, &working)
        {
            tracing::warn!(path = %path.display(), %error, "cannot store the working name servers");
        }
    }

    /// Turns to the upstreams that the core has chosen.
    fn apply(&self) {
        let upstreams = self.upstreams.borrow().clone();
        self.set_targets(&upstreams);
        let fault = upstreams.fault(self.is_failing.load(Ordering::Relaxed));
        if *self.fault.borrow() != fault {
            if let Some(UpstreamFault { looping, silent, fallback }) = &fault {
                tracing::warn!(
                    ?looping,
                    ?silent,
                    ?fallback,
                    "no configured name server works for external names; set one with --forward"
                );
            }
            self.fault.send_replace(fault);
        }
    }

    fn set_targets(&self, upstreams: &Upstreams) {
        let servers = without(self.own, &upstreams.in_use());
        let timeout = client_timeout();
        let target = |address: &SocketAddr| Target::new(*address, upstreams.is_silent(address), timeout);
        let targets: Vec<Target> = servers.iter().map(target).collect();
        if !self.targets.load().iter().eq(&targets) {
            tracing::info!(?servers, "forwarding queries for external names");
            self.targets.store(Arc::new(Targets::connect(&targets)));
        }
    }
}

/// How long the machine's programs wait for a name server. Tasks inherit this setting.
fn client_timeout() -> Duration {
    read_system_conf().map(|(_, options)| options).unwrap_or_default().timeout
}

fn system() -> Vec<SocketAddr> {
    let config = read_system_conf().map(|(config, _)| config);
    let found = config.iter().flat_map(|config| config.name_servers());
    found.map(|server| SocketAddr::new(server.ip, PORT)).collect()
}

fn stored(path: &Path) -> Vec<SocketAddr> {
    fs::read(path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

fn store(path: &Path, servers: &[SocketAddr]) -> std::io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let draft = path.with_extension("new");
    fs::write(&draft, serde_json::to_vec(servers)?)?;
    fs::rename(draft, path)
}

/// Those that are not this server itself: what it asked itself would go round and round.
fn without(own: SocketAddr, servers: &[SocketAddr]) -> Vec<SocketAddr> {
    let is_own = |server: &SocketAddr| {
        let is_here =
            server.ip() == own.ip() || own.ip().is_unspecified() && proffer_client::own_address::is_here(server.ip());
        server.port() == own.port() && is_here
    };
    servers.iter().filter(|server| !is_own(server)).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_read() {
        let read = |text: &str| text.parse::<Forward>().map(|forward| forward.to_string());
        assert_eq!(read("10.0.0.53, [::1]:5353").as_deref(), Ok("10.0.0.53:53,[::1]:5353"));
        assert_eq!((read("none").as_deref(), read("system").as_deref()), (Ok("none"), Ok("system")));
        for wrong in ["", "dns.example.com", "10.0.0.53:x", "10.0.0.53,"] {
            assert!(read(wrong).unwrap_err().contains("10.0.0.53:5353"), "{wrong}");
        }
    }

    #[test]
    fn nobody_asks_itself() {
        let own: SocketAddr = "127.0.0.1:53".parse().unwrap();
        let others = ["10.0.0.53:53", "127.0.0.1:5353"].map(|text| text.parse().unwrap());
        assert_eq!(without(own, &[others[0], own, others[1]]), others);
        assert_eq!(without("0.0.0.0:53".parse().unwrap(), &[own, others[1]]), others[1..]);
    }
}
