//! The query that finds forwarding loops, and its answer. `haproxy_gen_dns_core::Upstreams` explains the method.

use super::answer::Reply;
use haproxy_gen_dns_core::Probe;
use hickory_server::proto::{
    op::{Message, Query, ResponseCode},
    rr::{Name, RData, Record, RecordType, rdata::TXT},
};
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};
use tokio::{net::UdpSocket, time::timeout};

/// The last label of a probe's name. Resolvers would answer for a reserved domain such as `invalid` themselves.
const DOMAIN: &str = "proffer-loop-check";

/// Of each attempt. The last is as long as that of a forwarded query, so that a slow server does not count as silent.
const TIMEOUTS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];

pub(crate) fn random_id() -> String {
    format!("{:016x}", rand::random::<u64>())
}

pub(crate) fn is_probe(query: &Query) -> bool {
    query.name.iter().next_back().is_some_and(|label| label.eq_ignore_ascii_case(DOMAIN.as_bytes()))
}

/// Answers a probe with the ids of this server and of those that it forwards to.
pub(crate) fn answer(query: &Query, path: &[String]) -> Reply {
    let ids = TXT::try_new(path.iter().map(String::as_bytes));
    let record = ids.map(|ids| Record::from_rdata(query.name.clone(), 0, RData::TXT(ids)));
    Reply { answers: record.into_iter().collect(), ..Reply::default() }
}

pub(crate) fn is_success(code: ResponseCode) -> bool {
    matches!(code, ResponseCode::NoError | ResponseCode::NXDomain)
}

pub(crate) async fn probe(server: SocketAddr) -> Probe {
    for limit in TIMEOUTS {
        let Ok(Some(answer)) = timeout(limit, ask(server)).await else { continue };
        if !is_success(answer.metadata.response_code) {
            return Probe::Failed;
        }
        let path = answer.answers.iter().find_map(|record| match &record.data {
            RData::TXT(ids) => Some(ids.txt_data.iter().map(|id| String::from_utf8_lossy(id).into_owned()).collect()),
            _ => None,
        });
        return path.map_or(Probe::Resolver, Probe::Forwarder);
    }
    Probe::Silent
}

async fn ask(server: SocketAddr) -> Option<Message> {
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    // A new name each time, so that no cache answers.
    message.add_query(Query::query(Name::from_ascii(format!("{}.{DOMAIN}.", random_id())).ok()?, RecordType::TXT));
    let any: IpAddr = if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await.ok()?;
    socket.connect(server).await.ok()?;
    socket.send(&message.to_vec().ok()?).await.ok()?;
    let mut bytes = vec![0; 4096];
    let length = socket.recv(&mut bytes).await.ok()?;
    Message::from_vec(&bytes[..length]).ok().filter(|answer| answer.metadata.id == message.metadata.id)
}
