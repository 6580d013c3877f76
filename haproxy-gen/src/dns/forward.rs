//! Questions about names elsewhere: others are asked.

use super::{answer::Reply, server::DATAGRAM_BYTES_MAX};
use arc_swap::ArcSwap;
use futures::StreamExt;
use hickory_server::{
    net::{DnsError, NetError, runtime::TokioRuntimeProvider, xfer::DnsHandle},
    proto::op::{DnsRequest, DnsRequestOptions, Edns, Message, Query, ResponseCode},
    resolver::{
        NameServerPool, PoolContext, TlsConfig,
        config::{NameServerConfig, ResolverOpts},
        system_conf::read_system_conf,
    },
    server::Request,
};
use std::{fmt, net::SocketAddr, str::FromStr, sync::Arc, time::Duration};
use tokio::{sync::Semaphore, time::sleep};

/// How long others have to answer. Most of those who ask here wait for five seconds, and shall hear that nobody knows
/// before they give up.
const PATIENCE: Duration = Duration::from_secs(4);

/// Questions that may wait for others at once. More are answered with a failure, so that a dead name server cannot fill
/// the memory.
const WAITING_MAX: usize = 4096;

/// How often the system is asked for its name servers.
const LOOK: Duration = Duration::from_secs(30);

/// The port of name servers.
const PORT: u16 = 53;

/// The connections to name servers.
type Pool = NameServerPool<TokioRuntimeProvider>;

/// Who is asked about names elsewhere.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Forward {
    /// The name servers of `/etc/resolv.conf`.
    #[default]
    System,
    /// These.
    Servers(Vec<SocketAddr>),
    /// Nobody.
    Nobody,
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
            "none" => Ok(Self::Nobody),
            _ => text.split(',').map(|part| server(part.trim())).collect::<Result<_, _>>().map(Self::Servers),
        }
    }
}

impl fmt::Display for Forward {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System => f.write_str("system"),
            Self::Nobody => f.write_str("none"),
            Self::Servers(servers) => {
                let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
                f.write_str(&servers.join(","))
            }
        }
    }
}

/// Asks others.
pub(super) struct Forwarder {
    own: SocketAddr,
    is_system: bool,
    asked: ArcSwap<Asked>,
    places: Semaphore,
}

/// The name servers that are asked; none without a pool.
#[derive(Default)]
struct Asked {
    servers: Vec<SocketAddr>,
    pool: Option<Pool>,
}

impl Forwarder {
    /// Asks those, but never the server at `own`, which is this one.
    pub(super) fn new(forward: &Forward, own: SocketAddr) -> Self {
        let servers = match forward {
            Forward::Nobody => Some(Vec::new()),
            Forward::Servers(servers) => Some(without(own, servers)),
            Forward::System => None,
        };
        let places = Semaphore::new(WAITING_MAX);
        let forwarder = Self { own, is_system: servers.is_none(), asked: ArcSwap::default(), places };
        forwarder.turn_to(servers.unwrap_or_else(|| forwarder.system()));
        if *forward != Forward::Nobody && !forwarder.asks_others() {
            tracing::warn!(%forward, "there is no other name server to ask for external names; set one with --forward");
        }
        forwarder
    }

    /// Keeps asking the name servers of the system, whichever they are by now.
    pub(super) async fn follow(&self) {
        if !self.is_system {
            return std::future::pending().await;
        }
        loop {
            sleep(LOOK).await;
            let found = self.system();
            // A file that is just being written says nothing.
            if !found.is_empty() {
                self.turn_to(found);
            }
        }
    }

    /// Whether questions about names elsewhere are answered at all.
    pub(super) fn asks_others(&self) -> bool {
        self.asked.load().pool.is_some()
    }

    /// Asks the question of a request elsewhere.
    pub(super) async fn ask(&self, question: &Query, request: &Request) -> Reply {
        let Some(pool) = self.asked.load().pool.clone() else { return Reply::bare(ResponseCode::Refused) };
        let Ok(_place) = self.places.try_acquire() else { return Reply::bare(ResponseCode::ServFail) };
        let mut edns = Edns::new();
        edns.set_max_payload(DATAGRAM_BYTES_MAX);
        edns.set_dnssec_ok(request.edns.as_ref().is_some_and(|edns| edns.flags().dnssec_ok));
        let mut message = Message::query();
        message.metadata.recursion_desired = request.metadata.recursion_desired;
        message.metadata.checking_disabled = request.metadata.checking_disabled;
        message.add_query(question.clone());
        message.set_edns(edns);
        match pool.send(DnsRequest::new(message, DnsRequestOptions::default())).next().await {
            Some(Ok(answer)) => {
                let Message { metadata, answers, authorities, additionals, .. } = answer.into_message();
                let (code, authentic) = (metadata.response_code, metadata.authentic_data);
                Reply { code, authoritative: false, authentic, answers, authorities, additionals }
            }
            Some(Err(NetError::Dns(DnsError::NoRecordsFound(none)))) => {
                let authorities = none.authorities.map(|records| records.to_vec()).unwrap_or_default();
                Reply { code: none.response_code, authorities, ..Reply::default() }
            }
            Some(Err(NetError::Dns(DnsError::ResponseCode(code)))) => Reply::bare(code),
            Some(Err(error)) => {
                tracing::debug!(%error, "no name server answers");
                Reply::bare(ResponseCode::ServFail)
            }
            None => Reply::bare(ResponseCode::ServFail),
        }
    }

    fn system(&self) -> Vec<SocketAddr> {
        let config = read_system_conf().map(|(config, _)| config);
        let found = config.iter().flat_map(|config| config.name_servers());
        let found: Vec<SocketAddr> = found.map(|server| SocketAddr::new(server.ip, PORT)).collect();
        without(self.own, &found)
    }

    fn turn_to(&self, servers: Vec<SocketAddr>) {
        if self.asked.load().servers == servers {
            return;
        }
        let config = |server: &SocketAddr| {
            let mut config = NameServerConfig::udp_and_tcp(server.ip());
            config.connections.iter_mut().for_each(|connection| connection.port = server.port());
            config
        };
        let mut options = ResolverOpts::default();
        options.timeout = PATIENCE;
        // Without TLS nothing of it can fail.
        let context = TlsConfig::new().ok().filter(|_| !servers.is_empty());
        let pool = context.map(|tls| {
            let context = Arc::new(PoolContext::new(options, tls));
            Pool::from_config(servers.iter().map(config), context, TokioRuntimeProvider::default())
        });
        tracing::info!(?servers, "forwarding queries for external names");
        self.asked.store(Arc::new(Asked { servers, pool }));
    }
}

/// Those that are not this server itself: what it asked itself would go round and round.
fn without(own: SocketAddr, servers: &[SocketAddr]) -> Vec<SocketAddr> {
    let is_own = |server: &SocketAddr| {
        let is_here = server.ip() == own.ip() || own.ip().is_unspecified() && kit::listen::is_here(server.ip());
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
