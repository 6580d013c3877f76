//! The one address of every object's page, on whichever server has it.

use crate::{Cell, PageRequest, components::text::abridged, is_loopback};
use proffer_proto::v1;
use proto_types::subject::SubjectKind;
use std::fmt::Write;

pub const MARATHON: &str = "marathon";

pub const BATCH: &str = "batch";

pub const DOCKER: &str = "docker";

/// The master relays the pages of other servers below this path, each under its [`relay_name`].
pub const VIA: &str = "/ui/via/";

/// Leads from the top of a relayed server to the top of the master, whatever a proxy puts in front of that.
const UP_TO_MASTER: &str = "/../../..";

/// Where the other servers' pages are. An empty address stands for this server.
#[derive(Debug, Clone, Default)]
pub struct Places {
    master: Option<String>,
    /// Those that are up and lead come first.
    frameworks: Vec<Place>,
}

#[derive(Debug, Clone)]
struct Place {
    role: String,
    framework: String,
    url: String,
}

/// Whether an address is a path, or begins with `http://` or `https://`. Others, such as `javascript:`, are no links.
pub(crate) fn is_safe(href: &str) -> bool {
    ["/", "http://", "https://"].iter().any(|start| href.starts_with(start))
}

/// A name as one part of a path, or as the value of a parameter.
#[must_use]
pub fn encode(name: &str) -> String {
    name.bytes().fold(String::with_capacity(name.len()), |mut encoded, byte| {
        match byte.is_ascii_alphanumeric() || b"-_.~*".contains(&byte) {
            true => encoded.push(byte.into()),
            false => drop(write!(encoded, "%{byte:02X}")),
        }
        encoded
    })
}

/// The path of an object's page on its own server. None: such objects have no page.
#[must_use]
pub fn path(kind: SubjectKind, framework: &str, id: &str) -> Option<String> {
    let below = |list: &str| Some(format!("/ui/{list}/{}", encode(id)));
    match kind {
        SubjectKind::Agent => below("agents"),
        SubjectKind::Framework => below("frameworks"),
        // Proxies decode a slash in a path.
        SubjectKind::Role => Some(format!("/ui/roles/{}", encode(id).replace("%2F", "/"))),
        SubjectKind::Deployment => below("deployments"),
        SubjectKind::Job => below("jobs"),
        SubjectKind::Task if !framework.is_empty() => below(&format!("tasks/{}", encode(framework))),
        SubjectKind::App => {
            let names = id.split('/').filter(|name| !name.is_empty()).map(encode);
            Some(format!("/ui/apps/{}", names.collect::<Vec<_>>().join("/")))
        }
        SubjectKind::Task | SubjectKind::Executor | SubjectKind::Server => None,
    }
}

/// One part of a path for a role and an id or address, such as `marathon-F1-1`.
#[must_use]
pub fn role_and_id(role: &str, id: &str) -> String {
    format!("{role}-{}", id.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.', "-"))
}

/// The name under which the master relays a server's pages. A framework keeps it when another instance leads. None: the
/// master cannot reach the server, or does not relay such servers.
#[must_use]
pub fn relay_name(server: &v1::ServerRecord) -> Option<String> {
    let said = server.announcement.as_ref()?;
    if is_loopback(url::Url::parse(&said.url).ok()?.host_str()?) && !is_loopback(&server.machine) {
        return None;
    }
    let id = match said.role.as_str() {
        // Only a service that may run a framework can announce its id or name.
        MARATHON | BATCH | DOCKER if !said.framework_id.is_empty() => &said.framework_id,
        MARATHON | BATCH | DOCKER if !said.framework_name.is_empty() => &said.address,
        "haproxy-gen" | "dns" => &said.address,
        _ => return None,
    };
    Some(role_and_id(&said.role, id))
}

/// The path at which the master links to a server's pages. None: it does not relay them, or the operator has given them
/// an address.
#[must_use]
pub fn relay_path(server: &v1::ServerRecord) -> Option<String> {
    let name =
        relay_name(server).filter(|_| server.announcement.as_ref().is_some_and(|said| said.console_url.is_empty()));
    name.map(|name| format!("{VIA}{name}/"))
}

/// Where a visitor finds the pages of a server without the master. None: it has none that they can reach.
#[must_use]
pub fn pages_of<'a>(server: &'a v1::ServerRecord, request: &PageRequest) -> Option<&'a str> {
    let announced = server.announcement.as_ref()?;
    match announced.console_url.as_str() {
        "" => Some(announced.url.as_str()).filter(|url| request.can_follow(url, &server.machine)),
        given => Some(given),
    }
    .filter(|url| is_safe(url))
}

impl Places {
    /// Only the master's pages are known, such as `https://m1:5050`.
    #[must_use]
    pub fn at_master(url: &str) -> Self {
        Self { master: Some(url.to_owned()), frameworks: Vec::new() }
    }

    /// The pages of the master at this address, and of the frameworks that have announced themselves to it.
    #[must_use]
    pub fn of(master_url: &str, servers: &[v1::ServerRecord], request: &PageRequest) -> Self {
        if request.is_relayed {
            return Self::through_master(UP_TO_MASTER, servers, request);
        }
        let master = request.can_follow(master_url, "").then(|| master_url.trim_end_matches('/').to_owned());
        Self::new(master, servers, |server| pages_of(server, request).map(str::to_owned))
    }

    /// The same for a visitor at the master's address, who stays there. `root` leads to the top of the master.
    #[must_use]
    pub fn through_master(root: &str, servers: &[v1::ServerRecord], request: &PageRequest) -> Self {
        Self::new(Some(root.to_owned()), servers, |server| match relay_path(server) {
            Some(path) => Some(format!("{root}{path}")),
            None => pages_of(server, request).map(str::to_owned),
        })
    }

    fn new(
        master: Option<String>,
        servers: &[v1::ServerRecord],
        url_of: impl Fn(&v1::ServerRecord) -> Option<String>,
    ) -> Self {
        let servers = servers.iter().filter_map(|one| Some((one, one.announcement.as_ref()?, url_of(one)?)));
        let mut servers: Vec<_> = servers.collect();
        servers.sort_by_key(|(server, announced, _)| (!server.down.is_empty(), announced.is_standby));
        let place = |(_, announced, url): (_, &v1::Announcement, String)| Place {
            role: announced.role.clone(),
            framework: announced.framework_id.clone(),
            url: url.trim_end_matches('/').to_owned(),
        };
        Self { master, frameworks: servers.into_iter().map(place).collect() }
    }

    /// The same as seen from a framework, whose own pages are on this server. `role` is its subcommand.
    #[must_use]
    pub fn seen_from(mut self, role: &str, framework: &str) -> Self {
        self.frameworks.insert(0, Place { role: role.to_owned(), framework: framework.to_owned(), url: String::new() });
        self
    }

    /// The address of a path on the master, if the master is known.
    #[must_use]
    pub fn on_master(&self, path: &str) -> Option<String> {
        self.master.as_ref().map(|url| format!("{url}{path}"))
    }

    /// The address of a path on a framework of this role. An empty `framework` stands for any.
    #[must_use]
    pub fn on_framework(&self, role: &str, framework: &str, path: &str) -> Option<String> {
        let fits = |place: &&Place| place.role == role && (framework.is_empty() || place.framework == framework);
        self.frameworks.iter().find(fits).map(|place| format!("{}{path}", place.url))
    }

    /// The address of an object's page, if it has one on a known server.
    #[must_use]
    pub fn page(&self, subject: &v1::Subject) -> Option<String> {
        let kind = SubjectKind::named(&subject.kind)?;
        let framework = &subject.framework_id;
        let path = path(kind, framework, &subject.id)?;
        match kind {
            SubjectKind::App | SubjectKind::Deployment => self.on_framework(MARATHON, framework, &path),
            SubjectKind::Job => self.on_framework(BATCH, framework, &path),
            _ => self.on_master(&path),
        }
    }

    /// An object's name, as a link if it has a page.
    pub fn link(&self, subject: impl Into<v1::Subject>) -> Cell {
        let subject = subject.into();
        Cell::text(abridged(subject.label())).to(self.page(&subject))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{FrameworkId, subject::Subject};

    fn server(url: &str, framework: &str, is_standby: bool) -> v1::ServerRecord {
        let role = MARATHON.to_owned();
        let url = url.to_owned();
        let framework_id = framework.to_owned();
        let announced = v1::Announcement { role, url, framework_id, is_standby, ..v1::Announcement::default() };
        v1::ServerRecord { announcement: Some(announced), ..v1::ServerRecord::default() }
    }

    #[test]
    fn objects_are_found_on_the_leader_of_their_own_framework() {
        let servers =
            [server("http://b", "F", true), server("http://a/", "F", false), server("javascript:x", "G", false)];
        let places = Places::of("https://m", &servers, &PageRequest::at("/"));
        let page =
            |kind, id, framework| places.page(&Subject::new(kind, id).of(&FrameworkId::new(framework).unwrap()).into());
        assert_eq!(page(SubjectKind::App, "/shop/web", "F").unwrap(), "http://a/ui/apps/shop/web");
        assert_eq!(page(SubjectKind::Task, "a?b#c", "F").unwrap(), "https://m/ui/tasks/F/a%3Fb%23c");
        assert_eq!((page(SubjectKind::App, "/web", "G"), page(SubjectKind::Job, "1", "F")), (None, None));
    }

    #[test]
    fn links_of_a_relayed_page_stay_at_the_masters_address() {
        let mut request = PageRequest::at("/ui/jobs/1");
        request.is_relayed = true;
        let places = Places::of("https://m", &[server("http://a", "F1-1", false)], &request);
        let page = url::Url::parse("https://proxy/a/ui/via/batch-F1-2/ui/jobs/1").unwrap();
        let followed = |href: Option<String>| page.join(&format!("{}{}", request.root, href.unwrap())).unwrap();
        assert_eq!(followed(places.on_master("/ui/tasks")).as_str(), "https://proxy/a/ui/tasks");
        let apps = followed(places.on_framework(MARATHON, "", "/ui/"));
        assert_eq!(apps.as_str(), "https://proxy/a/ui/via/marathon-F1-1/ui/");
    }

    #[test]
    fn the_master_only_relays_frameworks_that_it_can_trust_and_reach() {
        let mut foreign = server("http://a", "F", false);
        foreign.announcement.as_mut().unwrap().role = "spark".to_owned();
        let elsewhere = v1::ServerRecord { machine: "10.0.0.7".to_owned(), ..server("http://127.0.0.1:1", "F", false) };
        for server in [foreign, elsewhere, server("http://a", "", false), server("", "F", false)] {
            assert_eq!(relay_name(&server), None, "{server:?}");
        }
    }

    #[test]
    fn no_link_leads_to_the_visitors_own_machine() {
        let local = PageRequest::at("http://localhost:5050/");
        let remote = PageRequest::at("http://m1:5050/");
        let on = |machine: &str| v1::ServerRecord {
            machine: machine.to_owned(),
            ..server("http://127.0.0.1:9092", "", false)
        };
        let here = on("127.0.0.1");
        let mut elsewhere = on("10.0.0.7");
        assert_eq!(pages_of(&here, &local), Some("http://127.0.0.1:9092"));
        assert_eq!([pages_of(&here, &remote), pages_of(&elsewhere, &remote), pages_of(&elsewhere, &local)], [None; 3]);
        elsewhere.announcement.as_mut().unwrap().console_url = "https://proxy/lb/".to_owned();
        assert_eq!(pages_of(&elsewhere, &remote), Some("https://proxy/lb/"));
    }
}
