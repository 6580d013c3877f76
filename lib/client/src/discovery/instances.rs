//! Finds an instance of marathon-lite, the batch framework or the Docker front.

use super::{
    Description, Discovery, FAILOVER_TIME, NotFound, RESTART_TIME, Source, Unreachable, distinct,
    known::{Framework, KnownCluster},
    lock,
    race::{Race, STAGGER_DELAY},
};
use crate::api_address::ApiAddress;
use crate::listeners::{OtherPerson, other_person};
use futures_util::future::BoxFuture;
use futures_util::{
    FutureExt,
    future::{join_all, maybe_done},
};
use std::{
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::{sleep, timeout};

/// How long the masters may take before the addresses that are already known are tried without them.
const MASTERS_TIMEOUT: Duration = Duration::from_millis(700);

/// How often an instance is checked while a client waits for it, and how long it may take to answer.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub struct Wanted {
    /// `marathon`, `batch` or `docker`.
    pub role: &'static str,
    /// The instances that the user gave. They decide which framework is meant.
    pub given: Vec<ApiAddress>,
    /// Without `given`: the instances in the user's login. They count if they belong to the masters' cluster.
    pub of_login: Vec<ApiAddress>,
    /// Without either: the framework's name. If it is that of the role, the masters' only framework of the role will do.
    pub name: String,
    /// The address to try if the masters list no instance. If a cluster is configured, its server must name that one.
    pub default: Option<ApiAddress>,
    /// Whether the user has named other masters than those of the login. Then `of_login` may belong to another
    /// cluster, and only counts once the masters have named theirs.
    pub needs_cluster: bool,
    /// Where `given` comes from, if a command has any.
    pub source: Option<Source>,
}

impl Wanted {
    #[must_use]
    pub fn usual(role: &'static str, given: Vec<ApiAddress>, default: &str) -> Self {
        Self { role, given, name: role.to_owned(), default: default.parse().ok(), ..Self::default() }
    }

    /// The same with the user's login. `masters` is the list that the user has named, if any.
    #[must_use]
    pub fn with_login(self, masters: Option<&str>) -> Self {
        let login = crate::credentials::logins::addresses();
        let list = match self.role {
            "batch" => login.batch.as_str(),
            "docker" => "",
            _ => login.marathon.as_str(),
        };
        let of_login = list.split(',').filter_map(|address| address.parse().ok()).collect();
        let is_of_login = |master: &str| login.master.split(',').any(|known| known == master.trim());
        let needs_cluster = masters.is_some_and(|list| !list.is_empty() && !list.split(',').any(is_of_login));
        let source = (!self.given.is_empty()).then_some(Source::Instances(self.role));
        Self { of_login, needs_cluster, source, ..self }
    }
}

/// The instances of one framework. Clones share the choice of an instance.
#[derive(Debug, Clone)]
pub struct Instances {
    wanted: Arc<Wanted>,
    masters: Option<Discovery>,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    current: Option<ApiAddress>,
    /// The instances that have failed, the latest last. Others are preferred.
    failed: Vec<ApiAddress>,
    /// The name of the framework that this client has used.
    name: Option<String>,
}

/// The framework as the masters list it, or did last.
#[derive(Debug, Default)]
struct Listing {
    cluster: Option<String>,
    name: Option<String>,
    instances: Vec<ApiAddress>,
    /// Whether the leading master has just confirmed it.
    is_fresh: bool,
    /// The names of all frameworks of the role.
    names: Vec<String>,
}

/// Why a server is not used as an instance of the wanted framework.
#[derive(Debug, thiserror::Error)]
enum Unsuitable {
    #[error(transparent)]
    Unreachable(Unreachable),
    #[error("no master confirms that it is of this cluster")]
    UnconfirmedCluster,
    #[error("it belongs to another cluster")]
    OtherCluster,
    #[error(transparent)]
    OtherPerson(OtherPerson),
    #[error("it is another framework")]
    OtherFramework,
    #[error("it does not name its cluster, and no master confirms its address")]
    UnconfirmedAddress,
}

impl Listing {
    /// Why it has no instance.
    fn explain(&self) -> String {
        match (&self.name, &self.names[..]) {
            (None, several @ [_, _, ..]) => format!("this master lists several: {}", several.join(", ")),
            _ => "this master lists no instance".to_owned(),
        }
    }
}

impl Instances {
    #[must_use]
    pub fn at(given: Vec<ApiAddress>) -> Self {
        Self::new(Wanted { given, ..Wanted::default() }, None)
    }

    /// The wanted framework, whose instances these masters list.
    #[must_use]
    pub fn new(mut wanted: Wanted, masters: Option<Discovery>) -> Self {
        if !wanted.given.is_empty() {
            wanted.of_login = Vec::new();
            wanted.default = None;
        }
        Self { wanted: Arc::new(wanted), masters, state: Arc::default() }
    }

    #[must_use]
    pub fn count(&self) -> usize {
        self.candidates(&self.listing(self.masters().as_ref())).len()
    }

    /// The instance in use, or else one that answers.
    pub async fn find(&self) -> Result<ApiAddress, NotFound> {
        let current = lock(&self.state).current.clone();
        if let Some(address) = current.or_else(|| self.only().cloned()) {
            return Ok(address);
        }
        let found = self.search().await?;
        lock(&self.state).current = Some(found.clone());
        Ok(found)
    }

    /// Says that the instance in use has failed. The next search prefers the others.
    pub fn give_up(&self) {
        let mut state = lock(&self.state);
        if let Some(current) = state.current.take() {
            state.failed.retain(|address| *address != current);
            state.failed.push(current);
        }
    }

    /// Waits until this instance is silent and another one leads, which is then the one in use. An instance that is
    /// only slow is not given up.
    pub fn replaced<'a>(&'a self, silent: &'a ApiAddress) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if self.only().is_some() {
                return std::future::pending().await;
            }
            loop {
                sleep(CHECK_INTERVAL).await;
                if let Ok(Ok(_)) = timeout(CHECK_INTERVAL, Description::ask(silent)).await {
                    continue;
                }
                let masters = self.masters();
                if let Some(masters) = &masters {
                    let _ = timeout(MASTERS_TIMEOUT, masters.connect()).await;
                }
                let listing = self.listing(masters.as_ref());
                let mut others = self.candidates(&listing);
                others.retain(|other| other.authority() != silent.authority());
                let answers =
                    join_all(others.iter().map(|other| timeout(CHECK_INTERVAL, Description::ask(other)))).await;
                for (other, answer) in others.into_iter().zip(answers) {
                    if let Ok(Ok(Some(description @ Description { is_leader: true, .. }))) = answer
                        && self.check(&other, Some(&description), &listing).is_ok()
                    {
                        lock(&self.state).current = Some(other);
                        return;
                    }
                }
            }
        })
    }

    /// The given address, if there can be no other.
    fn only(&self) -> Option<&ApiAddress> {
        self.wanted.given.first().filter(|_| self.masters.is_none() && self.wanted.given.len() == 1)
    }

    /// The masters to ask: those of the given instance's cluster, if that is known.
    fn masters(&self) -> Option<Discovery> {
        let masters = self.masters.as_ref()?;
        let of_given = masters.store.find(|known| self.framework_among(known, &self.wanted.given).is_some());
        Some(of_given.map_or_else(|| masters.clone(), |known| masters.only_of(known.cluster)))
    }

    fn framework_among<'a>(&self, known: &'a KnownCluster, addresses: &[ApiAddress]) -> Option<&'a Framework> {
        addresses.iter().find_map(|address| known.framework_at(self.wanted.role, &address.authority()))
    }

    fn search(&self) -> BoxFuture<'_, Result<ApiAddress, NotFound>> {
        Box::pin(async move {
            let Some(masters) = self.masters() else { return self.race(&Listing::default()).await };
            let mut asking = pin!(maybe_done(masters.connect()));
            let stored = self.listing(Some(&masters));
            self.remember_listed(&stored);
            let can_begin =
                !(self.wanted.given.is_empty() && self.wanted.of_login.is_empty() && stored.instances.is_empty());
            if can_begin && timeout(MASTERS_TIMEOUT, &mut asking).await.is_err() {
                tokio::select! {
                    Ok(found) = self.race(&stored) => return Ok(found),
                    () = &mut asking => {}
                }
            }
            (&mut asking).await;
            let leader = asking.take_output().expect("it was awaited");
            leader.iter().for_each(|leader| masters.learn(leader, &leader.reported));
            let reported =
                leader.as_ref().ok().map(|leader| &leader.reported).filter(|reported| !reported.masters.is_empty());
            let mut listing = Listing { is_fresh: reported.is_some(), ..self.listing(Some(&masters)) };
            let is_incomplete = reported.is_some_and(|reported| !reported.is_complete);
            if let ([only], None, false) = (&listing.names[..], &listing.name, is_incomplete)
                && self.wanted.given.is_empty()
                && self.wanted.name == self.wanted.role
            {
                lock(&self.state).name = Some(only.clone());
                listing = Listing { is_fresh: listing.is_fresh, ..self.listing(Some(&masters)) };
            }
            let mut missing = match self.race(&listing).await {
                Ok(found) => return Ok(found),
                Err(missing) => missing,
            };
            let is_meant = listing.name.is_some() || self.wanted.given.is_empty();
            if let Ok(leader) = &leader
                && is_meant
                && let Ok(Some(why)) = timeout(CHECK_INTERVAL, Box::pin(leader.refusal())).await
            {
                return Err(NotFound {
                    failures: vec![(leader.address.clone(), why)],
                    is_rejection: true,
                    ..NotFound::default()
                });
            }
            missing.retry_for = match &leader {
                Ok(_) if listing.name.is_some() || is_meant && is_incomplete => FAILOVER_TIME,
                Err(masters) if listing.name.is_some() => masters.retry_for.max(RESTART_TIME),
                Err(masters) if is_meant => masters.retry_for,
                _ => Duration::ZERO,
            };
            missing.source = self.wanted.source.or(masters.source);
            match leader {
                Err(masters) if is_meant => {
                    missing.failures.extend(masters.failures);
                }
                Ok(leader) if is_meant && listing.instances.is_empty() => {
                    missing.failures.push((leader.address, listing.explain()));
                }
                _ => {}
            }
            Err(missing)
        })
    }

    fn listing(&self, masters: Option<&Discovery>) -> Listing {
        let Some(known) = masters.and_then(Discovery::known) else {
            return Listing { cluster: masters.and_then(Discovery::cluster), ..Listing::default() };
        };
        let Wanted { role, given, of_login, name, .. } = &*self.wanted;
        let of_role = || known.frameworks.iter().filter(|framework| framework.role == *role);
        let named = self.framework_among(&known, given).or_else(|| self.framework_among(&known, of_login));
        let name = match named {
            Some(framework) => Some(framework.name.clone()),
            None if !given.is_empty() => None,
            None => {
                lock(&self.state).name.clone().or_else(|| of_role().any(|one| one.name == *name).then(|| name.clone()))
            }
        };
        let listed = of_role().filter(|one| Some(&one.name) == name.as_ref()).flat_map(|one| &one.instances);
        let address = |authority: &String| match given.first() {
            Some(given) => given.sibling(authority),
            None => authority.parse().ok(),
        };
        let instances = listed.filter_map(address).collect();
        let names = of_role().map(|one| one.name.clone()).collect();
        Listing { cluster: Some(known.cluster.clone()), name, instances, is_fresh: false, names }
    }

    /// All addresses in order of preference.
    fn candidates(&self, listing: &Listing) -> Vec<ApiAddress> {
        let Wanted { given, of_login, default, .. } = &*self.wanted;
        // A client that knows its masters but not their cluster could not accept any server there.
        let may_count = listing.cluster.is_some() || self.masters.as_ref().is_none_or(Discovery::is_default);
        let default = default.iter().filter(|_| may_count && listing.instances.is_empty() && of_login.is_empty());
        let mut all = distinct(given.iter().chain(of_login).chain(&listing.instances).chain(default).cloned());
        let failed = &lock(&self.state).failed;
        all.sort_by_key(|address| failed.iter().position(|other| other == address));
        all
    }

    async fn race(&self, listing: &Listing) -> Result<ApiAddress, NotFound> {
        let mut others = self.candidates(listing);
        let first = others.drain(..others.len().min(1)).collect();
        let ask = |address: ApiAddress| async move { Description::ask(&address).await }.boxed();
        let mut race = Race::new([first, others], STAGGER_DELAY, ask);
        while let Some((address, answer)) = race.next().await {
            let answer = answer.map_err(Unsuitable::Unreachable);
            match answer
                .and_then(|description| self.check(&address, description.as_ref(), listing).map(|()| description))
            {
                Ok(description) => {
                    self.remember(&address, description, listing);
                    return Ok(address);
                }
                Err(why) => race.fail(address, why.to_string()),
            }
        }
        let failures = race.failures().map(|(address, why)| (address.to_string(), why)).collect();
        Err(NotFound { failures, ..NotFound::default() })
    }

    /// Checks that a server is an instance of the wanted framework, unless the user gave its address.
    fn check(
        &self,
        address: &ApiAddress,
        description: Option<&Description>,
        listing: &Listing,
    ) -> Result<(), Unsuitable> {
        let Wanted { role, given, of_login, .. } = &*self.wanted;
        let is_listed = listing.instances.contains(address) && !of_login.contains(address);
        let differs =
            |wanted: &Option<String>, description: &String| wanted.as_ref().is_some_and(|wanted| wanted != description);
        let why = match description {
            _ if given.contains(address) => return Ok(()),
            _ if self.wanted.needs_cluster && listing.cluster.is_none() => Unsuitable::UnconfirmedCluster,
            Some(description) if !description.cluster.is_empty() && differs(&listing.cluster, &description.cluster) => {
                Unsuitable::OtherCluster
            }
            Some(description)
                if is_listed && (description.role != *role || differs(&listing.name, &description.name)) =>
            {
                Unsuitable::OtherFramework
            }
            _ if is_listed
                && !listing.is_fresh
                && description.is_none_or(|description| description.cluster.is_empty()) =>
            {
                Unsuitable::UnconfirmedAddress
            }
            _ if of_login.contains(address) || is_listed && listing.is_fresh => return Ok(()),
            _ => return self.check_unconfirmed(address, description, listing),
        };
        Err(why)
    }

    /// Checks a stored or default address, which neither the user nor the leading master has named.
    fn check_unconfirmed(
        &self,
        address: &ApiAddress,
        description: Option<&Description>,
        listing: &Listing,
    ) -> Result<(), Unsuitable> {
        if self.masters.as_ref().is_none_or(Discovery::is_default) {
            return other_person(&address.authority()).map_or(Ok(()), |owner| Err(Unsuitable::OtherPerson(owner)));
        }
        match description {
            Some(description) if listing.cluster.as_ref() == Some(&description.cluster) => Ok(()),
            _ => Err(Unsuitable::UnconfirmedCluster),
        }
    }

    /// Stores which framework the named addresses stand for, since the masters stop listing an instance that is gone.
    fn remember(&self, address: &ApiAddress, description: Option<Description>, listing: &Listing) {
        let (Some(masters), Wanted { role, given, of_login, .. }) = (&self.masters, &*self.wanted) else { return };
        let description =
            description.filter(|description| description.role == *role && !description.cluster.is_empty());
        if let Some(description) = description.filter(|_| given.contains(address) || of_login.contains(address)) {
            let note =
                |known: &mut KnownCluster| known.add_framework_contact(role, &description.name, &address.authority());
            return masters.store.change(&description.cluster, note);
        }
        self.remember_listed(listing);
    }

    /// The same for those that the masters list.
    fn remember_listed(&self, listing: &Listing) {
        let (Some(masters), Wanted { role, given, of_login, .. }) = (&self.masters, &*self.wanted) else { return };
        let (Some(cluster), Some(name)) = (&listing.cluster, &listing.name) else { return };
        masters.store.change(cluster, |known| {
            for address in given.iter().chain(of_login).map(ApiAddress::authority) {
                if known.framework_at(role, &address).is_some_and(|framework| framework.name == *name) {
                    known.add_framework_contact(role, name, &address);
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_address_only_counts_for_the_cluster_of_the_named_masters() {
        let address: ApiAddress = "default:8081".parse().unwrap();
        let description = Description { cluster: "local".to_owned(), ..Description::default() };
        let counts = |needs_cluster: bool, cluster: Option<&str>| {
            let wanted = Wanted { needs_cluster, ..Wanted::usual("batch", Vec::new(), "default:8081") };
            let listing = Listing { cluster: cluster.map(str::to_owned), ..Listing::default() };
            Instances::new(wanted, None).check(&address, Some(&description), &listing).is_ok()
        };
        assert!(counts(false, None) && counts(true, Some("local")));
        assert!(!counts(true, None) && !counts(true, Some("other")));
    }

    #[test]
    fn a_client_with_masters_only_uses_the_default_address_if_it_names_their_cluster() {
        let address: ApiAddress = "127.0.0.1:8081".parse().unwrap();
        let masters = Discovery::new(vec!["control:5050".to_owned()], crate::discovery::Store::default());
        let instances = Instances::new(Wanted::usual("batch", Vec::new(), "127.0.0.1:8081"), Some(masters));
        let counts = |of_masters: Option<&str>, of_server: &str| {
            let listing = Listing { cluster: of_masters.map(str::to_owned), ..Listing::default() };
            let description = Description { cluster: of_server.to_owned(), ..Description::default() };
            instances.check(&address, Some(&description), &listing).is_ok()
        };
        assert_eq!(instances.candidates(&Listing::default()), [], "the masters have never answered");
        assert!(counts(Some("site"), "site"));
        assert!(!counts(None, "trial"), "the masters are down");
        assert!(!counts(Some("site"), ""), "the server has not reached its own master yet");
    }
}
