//! Which names and paths lead where.

use super::{Owners, Report, ServerState, Service, owners::Claimant};
use crate::labels::{Effect, Host, Mode, UrlPath};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The keys of HAProxy's maps, and the backends they lead to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Routes {
    /// By name alone. `*.example.com` stands for any one label.
    pub domains: BTreeMap<String, String>,
    /// By name and the beginning of the path, as in `www.example.com/books`; the longest wins.
    pub paths: BTreeMap<String, String>,
    /// The same in lower case, for services that ignore the case of paths. `paths` also has the original spelling, so
    /// that it wins over a shorter path there.
    pub any_case_paths: BTreeMap<String, String>,
    /// The routes in those two maps, for the rules that decide where the maps cannot.
    pub with_paths: BTreeSet<PathRoute>,
    /// By the header `X-Marathon-App-Id`.
    pub apps: BTreeMap<String, String>,
    /// For each name, the service whose certificates clients see. This is not a map of HAProxy.
    pub certificates: BTreeMap<String, String>,
    /// The networks from which stable addresses may be used. Empty: this is a load balancer.
    pub clients: BTreeSet<String>,
}

/// A route with a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PathRoute {
    /// The host name and the beginning of the path.
    pub place: String,
    pub any_case: bool,
    /// The highest wins among the routes that match a request.
    pub weight: i32,
    pub backend: String,
}

impl Routes {
    fn add(&mut self, host: &Host, Claim { path, service, weight, .. }: Claim<'_>) {
        if path == "/" {
            self.domains.insert(host.to_string(), service.name.clone());
            return;
        }
        let key = format!("{host}{path}");
        let any_case = service.paths.any_case;
        self.with_paths.insert(PathRoute { place: key.clone(), any_case, weight, backend: service.name.clone() });
        if any_case {
            let lower = key.to_ascii_lowercase();
            self.paths.entry(lower.clone()).or_insert_with(|| service.name.clone());
            self.any_case_paths.insert(lower, service.name.clone());
        }
        self.paths.insert(key, service.name.clone());
    }
}

/// A service asks for a name.
#[derive(Clone, Copy)]
struct Claim<'a> {
    path: &'a str,
    service: &'a Service,
    claimant: &'a Claimant<'a>,
    /// The precedence that counts now. [`sort`] lowers it while the service is starting.
    weight: i32,
}

impl<'a> Claim<'a> {
    fn new(path: &'a str, service: &'a Service, claimant: &'a Claimant<'a>) -> Self {
        Self { path, service, claimant, weight: service.precedence }
    }

    /// A path gives precedence over services without one. The path `/` must not, or it would take their whole name.
    fn precedence(&self) -> i32 {
        if self.path == "/" && !self.claimant.has_weight { 0 } else { self.service.precedence }
    }

    fn outranks(&self, other: &Self) -> bool {
        (self.precedence(), self.path.len()) > (other.precedence(), other.path.len())
    }

    /// Whether it has never had a server for the route.
    fn is_starting(&self, host: &Host, before: &Owners) -> bool {
        let is_new = !before.has(&self.name(host), self.claimant) || before.has(&self.start_name(host), self.claimant);
        is_new && self.service.servers.values().all(|server| server.state != ServerState::Ready)
    }

    /// The name of the route among the [`Owners`].
    fn name(&self, host: &Host) -> String {
        format!("route {host}{}", self.path.to_ascii_lowercase())
    }

    /// The name under which the [`Owners`] note that it got the route before it had a server.
    fn start_name(&self, host: &Host) -> String {
        format!("starting {}", self.name(host))
    }
}

/// The claims to one name that were granted, by path.
#[derive(Default)]
struct Granted<'a> {
    exact: BTreeMap<&'a str, Claim<'a>>,
    /// Those of services that ignore the case of paths; in lower case.
    any_case: BTreeMap<String, Claim<'a>>,
}

impl<'a> Granted<'a> {
    /// The claim that has all requests for this path already.
    fn holder(&self, path: &str) -> Option<Claim<'a>> {
        let lower = path.to_ascii_lowercase();
        let beginning = |end| self.exact.get(&path[..end]).or_else(|| self.any_case.get(&lower[..end]));
        (1..=path.len()).find_map(beginning).copied()
    }

    fn insert(&mut self, claim: Claim<'a>) {
        if claim.service.paths.any_case {
            self.any_case.insert(claim.path.to_ascii_lowercase(), claim);
        }
        self.exact.insert(claim.path, claim);
    }
}

/// Routes to services. Of several that ask for the same, the one with the highest precedence wins, then the one with the
/// longest path, then the one that had the route `before`. The winners are added to `owners`.
pub(super) fn route<'a>(
    services: &'a BTreeMap<String, Service>,
    claimants: &BTreeMap<String, &'a Claimant<'a>>,
    before: &Owners,
    owners: &mut Owners,
    reports: &mut Vec<Report>,
) -> Routes {
    let mut routes = Routes::default();
    let mut claims: BTreeMap<&Host, Vec<Claim<'_>>> = BTreeMap::new();
    let mut by_id: BTreeMap<String, Vec<Claim<'_>>> = BTreeMap::new();
    for service in services.values().filter(|service| service.mode == Mode::Http) {
        let claimant = claimants[&service.name];
        let beginnings = service.paths.beginnings.iter().map(UrlPath::as_str);
        let paths: Vec<&str> = if service.paths.beginnings.is_empty() { vec!["/"] } else { beginnings.collect() };
        for host in &service.vhosts {
            claims.entry(host).or_default().extend(paths.iter().map(|path| Claim::new(path, service, claimant)));
        }
        by_id.entry(service.asked_as.to_ascii_lowercase()).or_default().push(Claim::new("/", service, claimant));
    }
    for (host, mut claims) in claims {
        sort(&mut claims, host, before);
        let mut granted = Granted::default();
        for claim in claims {
            match granted.holder(claim.path) {
                None => {
                    routes.add(host, claim);
                    owners.grant(claim.name(host), claim.claimant);
                    if claim.is_starting(host, before) {
                        owners.grant(claim.start_name(host), claim.claimant);
                    }
                    granted.insert(claim);
                }
                // One that names a path twice loses nothing.
                Some(winner) if winner.service.name == claim.service.name => {}
                // It takes the route as soon as it has a server, so nothing is wrong.
                Some(winner) if claim.is_starting(host, before) && claim.outranks(&winner) => {}
                Some(winner) => reports.push(lost(host, claim, winner)),
            }
        }
        let encrypted = granted.exact.into_values().filter(|claim| !claim.service.certificates.is_empty());
        let first = first_owner(format!("certificate {host}"), encrypted, before, owners);
        routes.certificates.extend(first.map(|service| (host.to_string(), service)));
    }
    for (id, claims) in by_id {
        let first = first_owner(format!("id {id}"), claims.into_iter(), before, owners);
        routes.apps.extend(first.map(|service| (id, service)));
    }
    routes
}

/// Puts the winners first. A service that is starting takes no request from the others, because it would only answer 503.
fn sort(claims: &mut [Claim<'_>], host: &Host, before: &Owners) {
    let lowest = claims.iter().filter(|claim| !claim.is_starting(host, before)).map(Claim::precedence).min();
    for claim in &mut *claims {
        let most = lowest.filter(|_| claim.is_starting(host, before)).unwrap_or(i32::MAX);
        claim.weight = claim.precedence().min(most);
    }
    claims.sort_by_cached_key(|claim| {
        let service = claim.service;
        let rank = before.rank(&claim.name(host), claim.claimant);
        let order = Reverse((claim.weight, claim.path.len()));
        (claim.is_starting(host, before), order, rank, Reverse(service.precedence), &service.app, service.index)
    });
}

/// Gives something that only one service can have to the one that had it first.
fn first_owner<'a>(
    name: String,
    claims: impl Iterator<Item = Claim<'a>>,
    before: &Owners,
    owners: &mut Owners,
) -> Option<String> {
    let first =
        claims.min_by_key(|claim| (before.rank(&name, claim.claimant), &claim.service.app, claim.service.index))?;
    owners.grant(name, first.claimant);
    Some(first.service.name.clone())
}

fn lost(host: &Host, claim: Claim<'_>, winner: Claim<'_>) -> Report {
    Report {
        app: claim.service.app.clone(),
        port: Some(claim.service.index),
        label: format!("HAPROXY_{}_VHOST", claim.service.index),
        why: format!(
            "{host}{} is already routed to {}, which has the route {host}{}",
            claim.path, winner.service.app, winner.path
        ),
        remedy: format!("choose another name or path, or set HAPROXY_{}_BACKEND_WEIGHT", claim.service.index).into(),
        effect: Effect::RouteLeftOut,
    }
}
