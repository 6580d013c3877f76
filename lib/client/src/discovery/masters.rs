//! Finds the leading master, and notices when another one takes over.

use super::{
    Leader, NotFound, Source, Store, distinct,
    known::{Framework, KnownCluster},
    lock,
    probe::discover,
    race::STAGGER_DELAY,
    search::Search,
};
use crate::credentials::{Credential, is_loopback};
use futures_util::future::BoxFuture;
use proffer_proto::v1::ClusterAddresses;
use proto_types::retry::Backoff;
use std::{
    error::Error,
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};

/// Where a master listens by default.
pub const DEFAULT_MASTER: &str = "127.0.0.1:5050";

/// How late a heartbeat or an answer may be before the other masters are asked who leads.
const LATENESS_MAX: Duration = Duration::from_secs(1);

/// How often a master of an earlier release is asked whether it still leads. It sends no heartbeats.
const HEALTH_INTERVAL: Duration = Duration::from_secs(5);

/// Asks ZooKeeper for the leader's address. The error says why there is none.
pub type Election = Arc<dyn Fn() -> BoxFuture<'static, Result<String, Box<dyn Error + Send + Sync>>> + Send + Sync>;

/// Finds the leading master of one cluster. Clones share their connection.
#[derive(Clone)]
pub struct Discovery {
    /// The addresses that the user gave. With an election, its name.
    pub(super) given: Arc<[String]>,
    pub(super) election: Option<Election>,
    /// None: that of the process.
    pub(super) credential: Option<Credential>,
    pub(super) store: Store,
    /// Whether masters of other clusters are refused even at the given addresses.
    pub(super) is_strict: bool,
    /// Where `given` comes from. None: a program or a server has its own settings.
    pub(super) source: Option<Source>,
    state: Arc<Mutex<State>>,
}

#[derive(Clone, Default)]
pub(super) struct State {
    /// The cluster that this client has used.
    pub(super) cluster: Option<String>,
    /// The connection that worked last.
    leader: Option<Leader>,
    /// The address to ask first, and whether a master that the client already uses has named it.
    pub(super) first: Option<(String, bool)>,
    /// The leader's heartbeat interval, which grows with the number of clients.
    heartbeat: Duration,
}

impl fmt::Debug for Discovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Discovery({:?})", self.given)
    }
}

impl Discovery {
    #[must_use]
    pub fn new(given: Vec<String>, store: Store) -> Self {
        Self {
            given: given.into(),
            election: None,
            credential: None,
            store,
            is_strict: false,
            source: None,
            state: Arc::default(),
        }
    }

    /// Starts from the default address, for a client that knows no cluster.
    #[must_use]
    pub fn by_default(store: Store) -> Self {
        Self::new(vec![DEFAULT_MASTER.to_owned()], store).with_source(Some(Source::Default))
    }

    /// Records where its addresses come from, for errors.
    #[must_use]
    pub fn with_source(self, source: Option<Source>) -> Self {
        Self { source, ..self }
    }

    /// Whether nothing names a cluster, so that `given` is only the default address.
    pub(super) fn is_default(&self) -> bool {
        self.source == Some(Source::Default)
    }

    /// Starts from an election. Its name is shown and stored, so it must not contain a password.
    #[must_use]
    pub fn elected(name: String, election: Election, store: Store) -> Self {
        Self { election: Some(election), ..Self::new(vec![name], store) }
    }

    #[must_use]
    pub fn with_credential(&self, credential: Credential) -> Self {
        let state = State { leader: None, ..self.state() };
        Self { credential: Some(credential), state: Arc::new(Mutex::new(state)), ..self.clone() }
    }

    /// The masters of this cluster, and of no other.
    pub(super) fn only_of(&self, cluster: String) -> Self {
        let state = State { cluster: Some(cluster), ..State::default() };
        Self { is_strict: true, state: Arc::new(Mutex::new(state)), ..self.clone() }
    }

    /// The connection that worked last, unless it was forgotten.
    #[must_use]
    pub fn connected(&self) -> Option<Leader> {
        lock(&self.state).leader.clone()
    }

    /// Drops the connection that worked last. `redirect` is the leader that it has named instead.
    pub fn forget(&self, redirect: Option<String>) {
        let mut state = lock(&self.state);
        state.leader = None;
        state.first = redirect.map(|address| (address, true)).or(state.first.take());
    }

    /// The connection that worked last, or else a new one.
    pub async fn leader(&self) -> Result<Leader, NotFound> {
        match self.connected() {
            Some(leader) => Ok(leader),
            None => self.connect().await,
        }
    }

    /// Opens a new connection to the leader, and stores the addresses that it lists.
    pub fn connect(&self) -> BoxFuture<'_, Result<Leader, NotFound>> {
        Box::pin(async move {
            let search = Search::new(self);
            let leader = search.run().await?;
            // A server forgets its cluster only once it works with the new one: see `replaced`.
            if !search.is_foreign(&leader.reported) {
                self.learn(&leader, &leader.reported);
            }
            let mut state = lock(&self.state);
            state.leader = Some(leader.clone());
            state.first = Some((leader.address.clone(), false));
            Ok(leader)
        })
    }

    /// Keeps the stored addresses current until another term has begun, and returns its leader. A leader that is only
    /// slow or cut off is not given up while no other one leads.
    pub fn replaced<'a>(&'a self, leader: &'a Leader) -> BoxFuture<'a, Leader> {
        Box::pin(async move {
            let mut watched = leader.clone();
            let mut times_late = 0_u32;
            loop {
                let begun = Instant::now();
                Box::pin(self.listen(&watched)).await;
                // New connections would only add to the load of a leader that is late again and again.
                if begun.elapsed() > (heartbeat(&watched.reported) + LATENESS_MAX) * 3 {
                    times_late = 0;
                }
                if let Some(failures) = times_late.checked_sub(1) {
                    sleep(Backoff::new(self.pause(), self.pause() * 8).pause_after(failures)).await;
                }
                times_late = times_late.saturating_add(1);
                watched = loop {
                    sleep(self.pause().mul_f64(f64::from(crate::secrets::random::<1>()[0]) / 128.0)).await;
                    if let Ok(found) = self.connect().await {
                        break found;
                    }
                };
                let term = |reported: &ClusterAddresses| (reported.cluster_id.clone(), reported.epoch);
                let is_same_address = watched.address == leader.address;
                if term(&watched.reported) != term(&leader.reported) || leader.reported.epoch == 0 && !is_same_address {
                    return watched;
                }
            }
        })
    }

    /// Waits for the answer to a call at this leader. None: another master has taken over meanwhile.
    pub async fn unless_replaced<T>(&self, leader: &Leader, call: impl Future<Output = T>) -> Option<T> {
        let replaced = async {
            sleep(LATENESS_MAX).await;
            self.replaced(leader).await
        };
        tokio::select! {
            biased;
            answer = call => Some(answer),
            _ = replaced => None,
        }
    }

    /// Follows the leaders and keeps the stored addresses current, for ever.
    pub async fn follow(&self) {
        loop {
            match self.leader().await {
                Ok(leader) => drop(self.replaced(&leader).await),
                Err(_) => sleep(LATENESS_MAX).await,
            }
        }
    }

    /// Keeps the stored addresses current over a connection that the caller has opened. Returns if the master is of an
    /// earlier release and lists none.
    pub fn follow_at<'a>(&'a self, address: &'a str, channel: tonic::transport::Channel) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let leader = Leader { address: address.to_owned(), channel, contact: None, reported: Default::default() };
            let mut pauses = Backoff::new(LATENESS_MAX, Duration::from_secs(60));
            loop {
                match discover(&leader.channel, true).await {
                    Ok(mut stream) => {
                        while let Ok(Some(reported)) = stream.message().await {
                            self.learn(&leader, &reported);
                        }
                    }
                    Err(status) if proffer_proto::convert::status::is_unknown_call(&status) => return,
                    Err(_) => {}
                }
                sleep(pauses.next_pause()).await;
            }
        })
    }

    /// The id of the cluster that this client has reached, or that is stored for its addresses.
    #[must_use]
    pub fn cluster(&self) -> Option<String> {
        let reached = lock(&self.state).cluster.clone();
        reached.or_else(|| Some(self.known()?.cluster))
    }

    #[must_use]
    pub fn masters(&self) -> Vec<String> {
        self.known().map(|known| known.masters).unwrap_or_default()
    }

    /// The value of [`super::VARIABLE`] for the jobs of the framework instance at this address.
    #[must_use]
    pub fn for_jobs(&self, role: &str, name: &str, address: &str) -> Option<String> {
        let KnownCluster { cluster, masters, .. } = self.known()?;
        let own = Framework { role: role.to_owned(), name: name.to_owned(), instances: vec![address.to_owned()] };
        serde_json::to_string(&KnownCluster {
            cluster,
            masters,
            framework_contacts: vec![own],
            ..KnownCluster::default()
        })
        .ok()
    }

    /// The names of the frameworks of a role, such as `docker`, whose instances the masters have listed last.
    #[must_use]
    pub fn framework_names(&self, role: &str) -> Vec<String> {
        let frameworks = self.known().into_iter().flat_map(|known| known.frameworks);
        frameworks.filter(|one| one.role == role && !one.instances.is_empty()).map(|one| one.name).collect()
    }

    /// The stored addresses of this client's cluster.
    pub(super) fn known(&self) -> Option<KnownCluster> {
        let cluster = lock(&self.state).cluster.clone();
        match cluster {
            Some(cluster) => self.store.find(|known| known.cluster == cluster),
            None => self.given.iter().find_map(|address| self.store.find(|known| known.has_master(address))),
        }
    }

    pub(super) fn state(&self) -> State {
        lock(&self.state).clone()
    }

    /// The time between two questions to the same master.
    pub(super) fn pause(&self) -> Duration {
        STAGGER_DELAY.max(lock(&self.state).heartbeat / 4)
    }

    /// Learns from the leader's messages. Returns when they are late or end.
    async fn listen(&self, leader: &Leader) {
        if leader.reported.heartbeat_interval_ms == 0 {
            return poll_health(leader).await;
        }
        let mut silence = heartbeat(&leader.reported) + LATENESS_MAX;
        // The leader ends a stream from time to time, to check the credential again. This connection's may have expired.
        let is_as_before = |reported: &ClusterAddresses| {
            reported.epoch == leader.reported.epoch && reported.masters.is_empty() == leader.reported.masters.is_empty()
        };
        while let Ok(Ok(mut stream)) = timeout(silence, discover(&leader.channel, true)).await {
            let mut has_received = false;
            loop {
                match timeout(silence, stream.message()).await {
                    Ok(Ok(Some(reported))) if is_as_before(&reported) => {
                        self.learn(leader, &reported);
                        silence = heartbeat(&reported) + LATENESS_MAX;
                        has_received = true;
                    }
                    Ok(Ok(None)) if has_received => break,
                    _ => return,
                }
            }
        }
    }

    pub(super) fn learn(&self, leader: &Leader, reported: &ClusterAddresses) {
        if reported.cluster_id.is_empty() {
            return;
        }
        {
            let mut state = lock(&self.state);
            state.cluster = Some(reported.cluster_id.clone());
            state.heartbeat = heartbeat(reported);
        }
        if reported.masters.is_empty() {
            return;
        }
        let reported = as_seen_from_here(reported.clone(), &leader.address);
        self.store.change(&reported.cluster_id, |known| {
            let listed =
                self.given.iter().filter(|address| reported.masters.contains(address) || known.has_master(address));
            for address in distinct(listed.chain(&leader.contact)) {
                known.add_contact(address);
            }
            known.update(&reported);
        });
    }
}

fn heartbeat(reported: &ClusterAddresses) -> Duration {
    Duration::from_millis(reported.heartbeat_interval_ms.into())
}

/// Returns when a master of an earlier release is late or no longer leads.
async fn poll_health(leader: &Leader) {
    loop {
        sleep(HEALTH_INTERVAL).await;
        let mut client = HealthClient::new(leader.channel.clone());
        match timeout(LATENESS_MAX, client.check(HealthCheckRequest::default())).await {
            Ok(Ok(answer)) if answer.get_ref().status() == ServingStatus::Serving => {}
            Ok(Err(status)) if status.code() == tonic::Code::Unimplemented => {}
            _ => return,
        }
    }
}

/// Leaves out the loopback addresses of another machine.
fn as_seen_from_here(mut reported: ClusterAddresses, leader: &str) -> ClusterAddresses {
    fn host(address: &str) -> &str {
        address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
    }
    let is_here =
        |address: &str| is_loopback(host(address)) || host(address).parse().is_ok_and(crate::own_address::is_here);
    if !is_here(leader) {
        for list in
            reported.frameworks.iter_mut().map(|framework| &mut framework.instances).chain([&mut reported.masters])
        {
            list.retain(|address| !is_loopback(host(address)));
        }
    }
    reported
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_addresses_only_count_on_the_leaders_machine() {
        let reported = ClusterAddresses { masters: vec!["127.0.0.1:1".into(), "m2:1".into()], ..Default::default() };
        assert_eq!(as_seen_from_here(reported.clone(), "m1:1").masters, ["m2:1"]);
        assert_eq!(as_seen_from_here(reported.clone(), "localhost:1"), reported);
    }
}
