//! Asks upstream name servers in their order, as the C library does. They may know different names, so the fastest
//! answer is not always the right one.

use super::{answer::Reply, probe};
use futures::{StreamExt, stream::FuturesUnordered};
use hickory_server::{
    net::{DnsError, NetError, runtime::TokioRuntimeProvider, xfer::DnsHandle},
    proto::{
        op::{DnsRequest, DnsRequestOptions, Message, ResponseCode},
        rr::RecordType,
    },
    resolver::{
        NameServerPool, PoolContext, TlsConfig,
        config::{NameServerConfig, ResolverOpts},
    },
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout, timeout_at};

/// For all servers together. Most clients wait for five seconds, and should get the failure before they give up.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(4);

/// A server that ignores probes is probably down. But it may only lack internet access, and answer for its own names.
const SILENT_TIMEOUT: Duration = Duration::from_millis(300);

type Pool = NameServerPool<TokioRuntimeProvider>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Target {
    address: SocketAddr,
    is_silent: bool,
    /// After this time, the next server gets the query too.
    timeout: Duration,
}

impl Target {
    /// Leaves a quarter of the client's time to the next server.
    pub(crate) fn new(address: SocketAddr, is_silent: bool, client_timeout: Duration) -> Self {
        let usual = client_timeout.clamp(Duration::from_secs(1), TOTAL_TIMEOUT) * 3 / 4;
        Self { address, is_silent, timeout: if is_silent { SILENT_TIMEOUT } else { usual } }
    }
}

/// Each server has its own pool, because a shared one gives up at a refusal or a timeout.
#[derive(Default)]
pub(crate) struct Targets(Vec<(Target, Pool)>);

impl Targets {
    pub(crate) fn connect(targets: &[Target]) -> Self {
        Self(targets.iter().filter_map(|target| Some((*target, pool(target.address)?))).collect())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Target> {
        self.0.iter().map(|(target, _)| target)
    }

    pub(crate) async fn ask(&self, message: &Message) -> Reply {
        if self.0.is_empty() {
            return Reply::bare(ResponseCode::Refused);
        }
        let queries = self.0.iter().map(|(target, pool)| (*target, ask(pool, message))).collect();
        timeout(TOTAL_TIMEOUT, in_order(queries)).await.unwrap_or_else(|_| Reply::bare(ResponseCode::ServFail))
    }
}

/// Starts each query when the one before it has failed or is late. Returns the first final reply, or the last failure.
async fn in_order(queries: Vec<(Target, impl Future<Output = Reply>)>) -> Reply {
    let one_works = queries.iter().any(|(target, _)| !target.is_silent);
    let mut running = FuturesUnordered::new();
    let mut failure = Reply::bare(ResponseCode::ServFail);
    let count = queries.len();
    for (index, (target, query)) in queries.into_iter().enumerate() {
        let limit = if target.is_silent && one_works { SILENT_TIMEOUT } else { TOTAL_TIMEOUT };
        running.push(async move { (index, timeout(limit, query).await) });
        let is_last = index + 1 == count;
        let deadline = Instant::now() + if is_last { TOTAL_TIMEOUT } else { target.timeout };
        while let Ok(Some((ended, reply))) = timeout_at(deadline, running.next()).await {
            match reply {
                Ok(reply) if is_final(&reply) => return reply,
                Ok(reply) => failure = reply,
                Err(_) => {}
            }
            if ended == index && !is_last {
                break;
            }
        }
    }
    failure
}

/// "No such name" is final too. A server without recursion refuses, or only refers to other servers.
fn is_final(reply: &Reply) -> bool {
    let has = |kind| reply.authorities.iter().any(|record| record.record_type() == kind);
    let is_empty = reply.code == ResponseCode::NoError && reply.answers.is_empty();
    let is_referral = is_empty && has(RecordType::NS) && !has(RecordType::SOA);
    probe::is_success(reply.code) && !is_referral
}

fn pool(server: SocketAddr) -> Option<Pool> {
    let mut config = NameServerConfig::udp_and_tcp(server.ip());
    config.connections.iter_mut().for_each(|connection| connection.port = server.port());
    let mut options = ResolverOpts::default();
    options.timeout = TOTAL_TIMEOUT;
    // This cannot fail in a build without TLS.
    let context = Arc::new(PoolContext::new(options, TlsConfig::new().ok()?));
    Some(Pool::from_config([config], context, TokioRuntimeProvider::default()))
}

async fn ask(pool: &Pool, message: &Message) -> Reply {
    match pool.send(DnsRequest::new(message.clone(), DnsRequestOptions::default())).next().await {
        Some(Ok(answer)) => {
            let Message { metadata, answers, authorities, additionals, .. } = answer.into_message();
            let code = metadata.response_code;
            let authentic = metadata.authentic_data;
            Reply { code, authoritative: false, authentic, answers, authorities, additionals }
        }
        Some(Err(NetError::Dns(DnsError::NoRecordsFound(none)))) => {
            let authorities = none.authorities.map(|records| records.to_vec()).unwrap_or_default();
            Reply { code: none.response_code, authorities, ..Reply::default() }
        }
        Some(Err(NetError::Dns(DnsError::ResponseCode(code)))) => Reply::bare(code),
        Some(Err(error)) => {
            tracing::debug!(%error, "a name server does not answer");
            Reply::bare(ResponseCode::ServFail)
        }
        None => Reply::bare(ResponseCode::ServFail),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{
        FutureExt,
        future::{pending, ready},
    };

    fn target(is_silent: bool) -> Target {
        Target::new(([127, 0, 0, 1], 53).into(), is_silent, Duration::ZERO)
    }

    #[tokio::test]
    async fn a_refusal_is_passed_on_although_the_last_server_is_silent() {
        let refusal = ready(Reply::bare(ResponseCode::Refused)).boxed();
        let reply = in_order(vec![(target(false), refusal), (target(true), pending().boxed())]).await;
        assert_eq!(reply.code, ResponseCode::Refused);
    }

    #[tokio::test]
    async fn a_slow_server_can_answer_after_the_next_one_was_asked() {
        let (asked, is_asked) = tokio::sync::oneshot::channel();
        let slow = is_asked.map(|_| Reply::bare(ResponseCode::NXDomain)).boxed();
        let dead = async move {
            asked.send(()).unwrap();
            pending().await
        };
        let reply = in_order(vec![(target(false), slow), (target(true), dead.boxed())]).await;
        assert_eq!(reply.code, ResponseCode::NXDomain);
    }
}
