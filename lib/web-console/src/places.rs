//! The one address of every object's page, on whichever server has it.

use crate::{Cell, PageRequest, components::text::abridged};
use proffer_proto::v1;
use proto_types::subject::SubjectKind;
use std::fmt::Write;

pub const MARATHON: &str = "marathon";

pub const BATCH: &str = "batch";

pub const DOCKER: &str = "docker";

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

/// Where a visitor finds the pages of a server. None: it has none that they can reach.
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
        let servers = servers.iter().filter_map(|one| Some((one, one.announcement.as_ref()?, pages_of(one, request)?)));
        let mut servers: Vec<_> = servers.collect();
        servers.sort_by_key(|(server, announced, _)| (!server.down.is_empty(), announced.is_standby));
        let place = |(_, announced, url): (_, &v1::Announcement, &str)| Place {
            role: announced.role.clone(),
            framework: announced.framework_id.clone(),
            url: url.trim_end_matches('/').to_owned(),
        };
        let master = request.can_follow(master_url, "").then(|| master_url.trim_end_matches('/').to_owned());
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
        let (kind, framework) = (SubjectKind::named(&subject.kind)?, &subject.framework_id);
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
        let (role, url, framework_id) = (MARATHON.to_owned(), url.to_owned(), framework.to_owned());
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
    fn no_link_leads_to_the_visitors_own_machine() {
        let (local, remote) = (PageRequest::at("http://localhost:5050/"), PageRequest::at("http://m1:5050/"));
        let on = |machine: &str| v1::ServerRecord {
            machine: machine.to_owned(),
            ..server("http://127.0.0.1:9092", "", false)
        };
        let (here, mut elsewhere) = (on("127.0.0.1"), on("10.0.0.7"));
        assert_eq!(pages_of(&here, &local), Some("http://127.0.0.1:9092"));
        assert_eq!([pages_of(&here, &remote), pages_of(&elsewhere, &remote), pages_of(&elsewhere, &local)], [None; 3]);
        elsewhere.announcement.as_mut().unwrap().console_url = "https://proxy/lb/".to_owned();
        assert_eq!(pages_of(&elsewhere, &remote), Some("https://proxy/lb/"));
    }
}
