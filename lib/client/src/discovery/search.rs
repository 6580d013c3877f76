//! One search for the leading master, among the given and the stored addresses.

use super::{
    Discovery, FAILOVER_TIME, Leader, NotFound, RESTART_TIME, Source,
    known::KnownCluster,
    probe::{Reply, probe},
    race::Race,
};
use futures_util::FutureExt;
use proffer_proto::v1::ClusterAddresses;
use std::{collections::BTreeMap, time::Duration};

/// The most addresses that standbys may add to one search.
const REDIRECTS_MAX: usize = 8;

pub(super) struct Search<'a> {
    discovery: &'a Discovery,
    known: Option<KnownCluster>,
    /// The cluster that the stored addresses must belong to.
    cluster: Option<String>,
    /// Whether that cluster is preferred to another one at a given address. A user who names an address means the
    /// cluster that is there now. A running client, and a server that restarts, mean the one that they have used.
    prefers_known: bool,
    first: Option<(String, bool)>,
}

/// What the masters have said so far.
#[derive(Default)]
struct Replies {
    /// For each standby: the leader that it has named.
    standbys: BTreeMap<String, Option<String>>,
    /// A leader of another cluster, which a given address has led to.
    foreign: Option<Leader>,
    is_rejection: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(discovery: &'a Discovery) -> Self {
        let state = discovery.state();
        let known = discovery.known();
        let prefers_known = state.cluster.is_some() || discovery.store.is_of_server();
        let cluster = state.cluster.or_else(|| known.as_ref().map(|known| known.cluster.clone()));
        Self { discovery, known, cluster, prefers_known, first: state.first }
    }

    /// Whether a leader is not of the cluster that this client prefers.
    pub(super) fn is_foreign(&self, reported: &ClusterAddresses) -> bool {
        let is_other = |cluster: &String| *cluster != reported.cluster_id;
        self.prefers_known && !reported.cluster_id.is_empty() && self.cluster.as_ref().is_some_and(is_other)
    }

    pub(super) async fn run(&self) -> Result<Leader, NotFound> {
        let mut race = Race::new(self.groups(), self.discovery.pause(), |address| self.ask(address).boxed());
        let mut replies = Replies::default();
        let mut redirects = 0;
        while let Some((address, reply)) = race.next().await {
            replies.standbys.remove(&address);
            let why = match reply {
                Reply::Leads(channel, reported) => {
                    let contact = self.contact(&address, &replies);
                    let is_named = contact.is_some() || self.is_redirect(&address);
                    let leader = Leader { address: address.clone(), channel, contact, reported: *reported };
                    let is_usable = is_named && !self.discovery.is_strict;
                    if self.is_of_cluster(&leader.reported) || is_usable && !self.is_foreign(&leader.reported) {
                        return Ok(leader);
                    }
                    replies.foreign = replies.foreign.or(is_usable.then_some(leader));
                    "it belongs to another cluster".to_owned()
                }
                Reply::Standby(leader) => {
                    replies.standbys.insert(address.clone(), leader.clone());
                    let why = leader.as_ref().map_or_else(
                        || "it does not lead, and knows of no leader".to_owned(),
                        |leader| format!("it names {leader} as the leader"),
                    );
                    if let Some(leader) = leader.filter(|_| redirects < REDIRECTS_MAX) {
                        redirects += usize::from(race.add(leader));
                    }
                    why
                }
                Reply::Rejected(why) => {
                    replies.is_rejection |= self.contact(&address, &replies).is_some() || self.is_redirect(&address);
                    why
                }
                Reply::Failed(why) => why,
            };
            race.fail(address, why);
        }
        self.conclude(replies, race.failures().collect())
    }

    /// The addresses in the order in which they are asked.
    fn groups(&self) -> Vec<Vec<String>> {
        let given = &self.discovery.given;
        let stored = self.known.iter().flat_map(|known| known.masters.clone());
        match &self.first {
            Some((first, _)) => vec![vec![first.clone()], given.iter().cloned().chain(stored).collect()],
            None => vec![given.iter().take(1).cloned().collect(), given.to_vec(), stored.collect()],
        }
    }

    async fn ask(&self, address: String) -> Reply {
        if self.discovery.is_default()
            && let Some(owner) = crate::listeners::other_person(&address)
        {
            return Reply::Failed(owner.to_string());
        }
        match self.discovery.election.as_ref().filter(|_| self.discovery.given.contains(&address)) {
            Some(election) => match election().await {
                Ok(leader) => Reply::Standby(Some(leader)),
                Err(error) => Reply::Failed(error.to_string()),
            },
            None => probe(&address, self.discovery.credential.clone()).await,
        }
    }

    /// The given address that is this leader's, or that has named it.
    fn contact(&self, leader: &String, replies: &Replies) -> Option<String> {
        let leads_there = |given: &&String| {
            let named = std::iter::successors(Some(*given), |standby| replies.standbys.get(*standby)?.as_ref());
            named.take(REDIRECTS_MAX).any(|address| address == leader)
        };
        self.discovery.given.iter().find(leads_there).cloned()
    }

    fn is_redirect(&self, address: &String) -> bool {
        matches!(&self.first, Some((first, true)) if first == address)
    }

    fn is_of_cluster(&self, reported: &ClusterAddresses) -> bool {
        // A master of an earlier release tells an agent nothing, but the agent's own authority has signed its certificate.
        let is_verified = self.discovery.credential.as_ref().is_some_and(|own| !own.auth_methods().may_be_plain);
        self.cluster.as_ref() == Some(&reported.cluster_id) || reported.cluster_id.is_empty() && is_verified
    }

    /// No leader of the preferred cluster has answered.
    fn conclude(&self, replies: Replies, failures: Vec<(String, String)>) -> Result<Leader, NotFound> {
        let Replies { standbys, foreign, is_rejection } = replies;
        // Any other standby may be electing the leader of the preferred cluster.
        let is_unopposed = |foreign: &Leader| {
            let names_it = |leader: &Option<String>| leader.as_ref() == Some(&foreign.address);
            standbys.iter().all(|(address, leader)| names_it(leader) || self.discovery.given.contains(address))
        };
        if let Some(leader) = foreign.filter(is_unopposed) {
            return Ok(leader);
        }
        let is_rejection = is_rejection && standbys.keys().all(|address| self.discovery.given.contains(address));
        let retry_for = match () {
            () if is_rejection => Duration::ZERO,
            () if !standbys.is_empty() || self.discovery.election.is_some() => FAILOVER_TIME,
            () if self.known.is_some() || self.discovery.source == Some(Source::LoginNode) => RESTART_TIME,
            () => Duration::ZERO,
        };
        Err(NotFound { failures, retry_for, is_rejection, source: self.discovery.source })
    }
}
