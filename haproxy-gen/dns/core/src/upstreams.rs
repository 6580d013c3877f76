//! Chooses the name servers that get queries for external names, and avoids forwarding loops.
//!
//! Each `proffer dns` probes its upstreams with a query for a special name. A `proffer dns` answers that query itself,
//! with its own id and the ids that its upstreams gave it. A server that finds its own id in an answer is in a loop.

use super::UpstreamFault;
use std::{collections::BTreeMap, net::SocketAddr};

/// The most ids in an answer, so that it fits into a datagram.
const PATH_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    Silent,
    /// The answer was an error, such as SERVFAIL or REFUSED.
    Failed,
    /// An ordinary name server answered.
    Resolver,
    /// The query reached a `proffer dns`. These are the ids of that server and of those that it forwards to.
    Forwarder(Vec<String>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Unknown,
    /// It needs a second good probe, because another server may be turning to this one at the same moment.
    Unconfirmed,
    Working,
    Silent,
    Failed,
    Looping,
}

#[derive(Debug, Clone)]
pub struct Upstreams {
    id: String,
    configured: Vec<SocketAddr>,
    last_working: Vec<SocketAddr>,
    probed: BTreeMap<SocketAddr, (State, Probe)>,
}

impl Upstreams {
    /// `id` differs for every server. `last_working` comes from an earlier run.
    #[must_use]
    pub fn new(id: String, last_working: Vec<SocketAddr>) -> Self {
        Self { id, configured: Vec::new(), last_working, probed: BTreeMap::new() }
    }

    /// Sets the upstreams that the operator or the system names.
    pub fn configure(&mut self, servers: Vec<SocketAddr>) {
        // The previous upstreams may work although no probe has shown that yet.
        if self.last_working.is_empty() && servers != self.configured {
            self.last_working = std::mem::take(&mut self.configured);
        }
        self.configured = servers;
        self.probed.retain(|server, _| self.configured.contains(server) || self.last_working.contains(server));
    }

    #[must_use]
    pub fn candidates(&self) -> Vec<SocketAddr> {
        let earlier = self.last_working.iter().filter(|server| !self.configured.contains(server));
        self.configured.iter().chain(earlier).copied().collect()
    }

    pub fn note(&mut self, probes: impl IntoIterator<Item = (SocketAddr, Probe)>) {
        for (server, probe) in probes {
            let state = match (&probe, self.state(&server)) {
                (Probe::Silent, _) => State::Silent,
                (Probe::Failed, _) => State::Failed,
                (Probe::Forwarder(path), _) if path.contains(&self.id) => State::Looping,
                (_, State::Looping) | (Probe::Forwarder(_), State::Unknown | State::Silent | State::Failed) => {
                    State::Unconfirmed
                }
                _ => State::Working,
            };
            self.probed.insert(server, (state, probe));
        }
        // Another `proffer dns` may be part of the next loop, so only ordinary name servers are remembered.
        let is_resolver = |server: &&SocketAddr| self.probed.get(*server) == Some(&(State::Working, Probe::Resolver));
        let resolvers: Vec<SocketAddr> = self.configured.iter().filter(is_resolver).copied().collect();
        if !resolvers.is_empty() {
            self.last_working = resolvers;
        }
    }

    /// The servers that get the queries, in order. A configured one that fails the probes keeps its place, because it may
    /// know internal names. Earlier ones follow if no configured one works. If none works at all, only loops are left out.
    #[must_use]
    pub fn in_use(&self) -> Vec<SocketAddr> {
        let any_works = |servers: &[SocketAddr]| !self.in_state(servers, State::Working).is_empty();
        let configured_works = any_works(&self.configured);
        let earlier_works = any_works(&self.last_working);
        let is_used = |server: &SocketAddr| match self.state(server) {
            State::Looping => false,
            _ if !configured_works && !earlier_works => true,
            State::Unknown | State::Unconfirmed => false,
            State::Silent | State::Failed => self.configured.contains(server),
            State::Working => self.configured.contains(server) || !configured_works,
        };
        self.candidates().into_iter().filter(is_used).collect()
    }

    /// Whether the server did not answer the last probe.
    #[must_use]
    pub fn is_silent(&self, server: &SocketAddr) -> bool {
        self.state(server) == State::Silent
    }

    /// The ordinary name servers that worked last. The next run starts with them.
    #[must_use]
    pub fn last_working(&self) -> &[SocketAddr] {
        &self.last_working
    }

    /// Whether the next probes should come soon. A silent upstream that gets queries may start, and close a loop.
    #[must_use]
    pub fn is_unsettled(&self) -> bool {
        self.probed.values().any(|(state, _)| *state == State::Unconfirmed)
            || !self.in_state(&self.in_use(), State::Silent).is_empty()
    }

    /// The answer to a probe. It includes unused upstreams, so that both sides of a loop keep seeing it.
    #[must_use]
    pub fn path(&self) -> Vec<String> {
        let mut path = vec![self.id.clone()];
        for server in &self.configured {
            let Some((_, Probe::Forwarder(ids))) = self.probed.get(server) else { continue };
            for id in ids {
                if path.len() < PATH_MAX && !path.contains(id) {
                    path.push(id.clone());
                }
            }
        }
        path
    }

    /// None while a configured upstream may work. In a network without internet access, an upstream fails the probes but
    /// knows local names. So errors only count if `queries_fail` for clients too, or if an earlier upstream is used.
    #[must_use]
    pub fn fault(&self, queries_fail: bool) -> Option<UpstreamFault> {
        let [looping, mut silent] = [State::Looping, State::Silent].map(|state| self.in_state(&self.configured, state));
        let fallback = self.in_state(&self.last_working, State::Working);
        if queries_fail || !fallback.is_empty() {
            silent.extend(self.in_state(&self.configured, State::Failed));
        }
        let all_fail = !self.configured.is_empty() && looping.len() + silent.len() == self.configured.len();
        all_fail.then_some(UpstreamFault { looping, silent, fallback })
    }

    fn state(&self, server: &SocketAddr) -> State {
        self.probed.get(server).map_or(State::Unknown, |(state, _)| *state)
    }

    fn in_state(&self, servers: &[SocketAddr], state: State) -> Vec<SocketAddr> {
        servers.iter().filter(|server| self.state(server) == state).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESOLVER: u8 = 53;
    const DEAD: u8 = 99;

    fn addresses(numbers: &[u8]) -> Vec<SocketAddr> {
        numbers.iter().map(|number| ([10, 0, 0, *number], 53).into()).collect()
    }

    /// Three servers with the addresses 0 to 2, which have forwarded to a resolver so far.
    fn cluster() -> Vec<Upstreams> {
        let mut servers: Vec<Upstreams> = (0..3).map(|id| Upstreams::new(id.to_string(), Vec::new())).collect();
        servers.iter_mut().for_each(|server| server.configure(addresses(&[RESOLVER])));
        probe(&mut servers);
        servers
    }

    /// All servers probe at the same moment.
    fn probe(servers: &mut [Upstreams]) {
        let paths = servers.iter().map(|server| Probe::Forwarder(server.path()));
        let answers: BTreeMap<_, _> =
            addresses(&[RESOLVER, 0, 1, 2]).into_iter().zip([Probe::Resolver].into_iter().chain(paths)).collect();
        for server in servers {
            let answer = |address| (address, answers.get(&address).cloned().unwrap_or(Probe::Silent));
            server.note(server.candidates().into_iter().map(answer));
        }
    }

    #[test]
    fn servers_that_name_each_other_keep_their_last_working_upstream() {
        let mut servers = cluster();
        servers.iter_mut().for_each(|server| server.configure(addresses(&[0, 1, 2])));
        for _ in 0..5 {
            probe(&mut servers);
            assert!(servers.iter().all(|server| server.in_use() == addresses(&[RESOLVER])));
        }
        let fault = servers[0].fault(false).expect("a loop");
        assert_eq!((fault.looping, fault.fallback), (addresses(&[0, 1, 2]), addresses(&[RESOLVER])));

        servers[0].configure(addresses(&[RESOLVER]));
        (0..3).for_each(|_| probe(&mut servers));
        assert_eq!((servers[1].in_use(), servers[1].fault(false)), (addresses(&[0]), None));
    }

    #[test]
    fn an_upstream_that_was_never_probed_is_kept_too() {
        let mut servers = [Upstreams::new("0".to_owned(), Vec::new())];
        servers[0].configure(addresses(&[RESOLVER]));
        servers[0].configure(addresses(&[0]));
        probe(&mut servers);
        assert_eq!(servers[0].in_use(), addresses(&[RESOLVER]));
    }

    #[test]
    fn a_longer_loop_is_found_too() {
        let mut servers: Vec<Upstreams> = (0..3).map(|id| Upstreams::new(id.to_string(), Vec::new())).collect();
        servers.iter_mut().zip([1, 2, 0]).for_each(|(server, next)| server.configure(addresses(&[next])));
        (0..3).for_each(|_| probe(&mut servers));
        assert!(servers.iter().all(|server| server.in_use().is_empty() && server.fault(false).is_some()));
    }

    #[test]
    fn a_loop_beside_a_working_upstream_is_left_out() {
        let mut servers = cluster();
        servers.iter_mut().for_each(|server| server.configure(addresses(&[0, 1, RESOLVER])));
        (0..3).for_each(|_| probe(&mut servers));
        assert_eq!((servers[0].in_use(), servers[0].fault(false)), (addresses(&[RESOLVER]), None));
    }

    #[test]
    fn an_internal_server_that_fails_the_probes_stays_before_a_public_one() {
        for failure in [Probe::Failed, Probe::Silent] {
            let mut server = Upstreams::new("0".to_owned(), Vec::new());
            server.configure(addresses(&[DEAD, RESOLVER]));
            server.note(server.candidates().into_iter().zip([failure, Probe::Resolver]));
            assert_eq!((server.in_use(), server.fault(false)), (addresses(&[DEAD, RESOLVER]), None));
        }
    }

    #[test]
    fn an_earlier_upstream_follows_one_that_answers_with_errors() {
        let mut server = cluster().remove(0);
        server.configure(addresses(&[DEAD]));
        server.note(server.candidates().into_iter().zip([Probe::Failed, Probe::Resolver]));
        assert!(server.in_use() == addresses(&[DEAD, RESOLVER]) && server.fault(false).is_some());

        let mut isolated = Upstreams::new("0".to_owned(), Vec::new());
        isolated.configure(addresses(&[DEAD]));
        isolated.note([(addresses(&[DEAD])[0], Probe::Failed)]);
        assert_eq!(isolated.in_use(), addresses(&[DEAD]));
        assert!(isolated.fault(false).is_none() && isolated.fault(true).is_some());
    }

    #[test]
    fn a_silent_upstream_does_not_replace_a_working_one() {
        let mut servers = cluster();
        servers[0] = Upstreams::new("restarted".to_owned(), servers[0].last_working().to_vec());
        servers[0].configure(addresses(&[DEAD]));
        probe(&mut servers);
        assert_eq!(servers[0].in_use(), addresses(&[DEAD, RESOLVER]));
        assert_eq!(servers[0].fault(false).expect("a fault").silent, addresses(&[DEAD]));
    }
}
