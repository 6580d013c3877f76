//! Checks that the machine's firewall lets containers reach the resolver and the stable addresses.
//!
//! Docker's own rules only cover forwarded traffic, and these addresses are local. The check sends real packets, so it
//! works with every kind of firewall.

use crate::bridge_port::{BRIDGE, Bridge, BridgePort};
use agent::network::{RESOLVER_PORT, state::Problem};
use haproxy_gen::source::Snapshot;
use ipnet::Ipv4Net;
use proto_types::retry::Backoff;
use std::{
    collections::BTreeSet,
    io::{self, ErrorKind},
    net::Ipv4Addr,
    path::Path,
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::{TcpSocket, UdpSocket},
    sync::watch,
    task::spawn_blocking,
    time::{sleep, timeout},
};

const INTERVAL: Duration = Duration::from_secs(10);

/// The first and the longest pause after a check could not run.
const RETRY_PAUSES: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(300));

/// A new port of a bridge can drop packets for a second.
const ATTEMPTS: usize = 12;
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(250);

/// The most ports of stable addresses that are checked.
const PORTS_MAX: usize = 32;

/// A query of the class CHAOS, which the resolver refuses without asking other servers.
const QUERY: [u8; 17] = [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 16, 0, 3];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Pending,
    /// The packets arrive, or the check cannot run.
    NoFinding,
    Blocked(Problem),
}

/// Keeps the verdict current, for ever. The resolver has the first address of the range.
pub(crate) async fn keep_checking(
    range: Ipv4Net,
    snapshots: watch::Receiver<Arc<Snapshot>>,
    verdict: watch::Sender<Verdict>,
) {
    let mut source = None;
    let mut backoff = Backoff::new(RETRY_PAUSES.0, RETRY_PAUSES.1);
    let mut logged = String::new();
    loop {
        let ports = stable_ports(&snapshots.borrow());
        match check(&mut source, range, ports).await {
            Ok(found) => {
                verdict.send_replace(found);
                backoff.reset();
                sleep(INTERVAL).await;
            }
            Err(error) => {
                if std::mem::replace(&mut logged, error.to_string()) != logged {
                    tracing::warn!(%error, "cannot check whether the firewall blocks containers");
                }
                verdict.send_replace(Verdict::NoFinding);
                sleep(backoff.next_pause()).await;
            }
        }
    }
}

fn stable_ports(snapshot: &Snapshot) -> BTreeSet<u16> {
    let apps = snapshot.apps.iter().flat_map(|apps| apps.values());
    apps.flat_map(|app| app.stable_addresses().map(|address| address.port)).collect()
}

async fn check(source: &mut Option<BridgePort>, range: Ipv4Net, ports: BTreeSet<u16>) -> io::Result<Verdict> {
    source.take_if(|source| !source.is_attached());
    if source.is_none()
        && let Some(bridge) = Bridge::find()
    {
        *source = Some(spawn_blocking(move || BridgePort::attach(bridge)).await??);
    }
    let Some(source) = source else { return Ok(Verdict::NoFinding) };
    // A new socket each time, because firewalls let established flows pass.
    let bind = || std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0));
    if !resolver_answers(source.open(bind)?, range.network()).await? {
        return Ok(blocked("look up any name", range));
    }
    for port in ports.into_iter().take(PORTS_MAX) {
        if !connection_arrives(source, range.network(), port).await? {
            return Ok(blocked(&format!("reach stable addresses with port {port}"), range));
        }
    }
    Ok(Verdict::NoFinding)
}

async fn resolver_answers(socket: std::net::UdpSocket, resolver: Ipv4Addr) -> io::Result<bool> {
    socket.set_nonblocking(true)?;
    let socket = UdpSocket::from_std(socket)?;
    for _ in 0..ATTEMPTS {
        socket.send_to(&QUERY, (resolver, RESOLVER_PORT)).await?;
        if let Ok(answer) = timeout(ATTEMPT_TIMEOUT, socket.recv_from(&mut [0; 64])).await {
            return answer.map(|_| true);
        }
    }
    Ok(false)
}

/// It connects to the resolver's address, so that no app sees the check. The kernel's refusal shows the arrival.
async fn connection_arrives(source: &BridgePort, resolver: Ipv4Addr, port: u16) -> io::Result<bool> {
    for _ in 0..ATTEMPTS {
        let socket = source.open(TcpSocket::new_v4)?;
        if let Ok(result) = timeout(ATTEMPT_TIMEOUT, socket.connect((resolver, port).into())).await {
            return Ok(result.err().is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused));
        }
    }
    Ok(false)
}

fn blocked(action: &str, range: Ipv4Net) -> Verdict {
    // The networks of Compose have bridges of their own, which the check does not reach.
    let ufw = format!("ufw allow in on {BRIDGE} to {range} && ufw allow in on br-+ to {range}");
    let reason = format!(
        "Containers in bridge networks cannot {action}. Allow incoming traffic from Docker's bridges to {range}: run \
         `{ufw}`, or add `iifname {BRIDGE} ip daddr {range} accept` and `iifname \"br-*\" ip daddr {range} accept` to \
         the input chain of nftables."
    );
    let command = if Path::new("/usr/sbin/ufw").exists() { ufw } else { "nft list ruleset".to_owned() };
    Verdict::Blocked(Problem { state: "has a firewall that blocks its containers".to_owned(), reason, command })
}
