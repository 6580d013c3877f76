//! What surrounds every page: the navigation, and the name of the server.

use crate::{
    Places,
    components::text::Text,
    places::{BATCH, DOCKER, MARATHON},
};
use serde::Serialize;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Area {
    Overview,
    Agents,
    Tasks,
    Services,
    Jobs,
    Containers,
    Frameworks,
    Roles,
    History,
    /// None of them, such as the page of haproxy-gen.
    Other,
}

/// What surrounds every page of a server.
#[derive(Debug, Clone, Default)]
pub struct Frame {
    /// The server's role, such as `master` or `agent rack1-03`.
    pub server: String,
    pub places: Places,
    /// The number of the cluster's problems. 0: none, or the viewer may not know.
    pub problems: usize,
    /// Why the master's pages cannot be reached. None: they can.
    pub master_down: Option<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Entry {
    label: &'static str,
    /// None: it is greyed out.
    href: Option<String>,
    is_current: bool,
    problems: usize,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Navigation {
    server: Text,
    entries: Vec<Entry>,
    find: Option<String>,
    master_down: Text,
}

impl Frame {
    #[must_use]
    pub fn new(server: impl Into<String>, places: Places) -> Self {
        Self { server: server.into(), places, ..Self::default() }
    }

    pub(crate) fn navigation(&self, current: Area) -> Navigation {
        let on_master = |path| self.places.on_master(path).filter(|_| self.master_down.is_none());
        let entries = [
            (Area::Overview, "Overview", on_master("/")),
            (Area::Agents, "Agents", on_master("/ui/agents")),
            (Area::Tasks, "Tasks", on_master("/ui/tasks")),
            (Area::Services, "Services", self.places.on_framework(MARATHON, "", "/ui/")),
            (Area::Jobs, "Jobs", self.places.on_framework(BATCH, "", "/ui/")),
            (Area::Containers, "Containers", self.places.on_framework(DOCKER, "", "/ui/")),
            (Area::Frameworks, "Frameworks", on_master("/ui/frameworks")),
            (Area::Roles, "Roles", on_master("/ui/roles")),
            (Area::History, "History", on_master("/ui/history")),
        ];
        let is_shown = |(area, _, href): &(Area, _, Option<String>)| {
            href.is_some()
                || self.master_down.is_some() && ![Area::Services, Area::Jobs, Area::Containers].contains(area)
        };
        let entry = |(area, label, href)| {
            let problems = if area == Area::Overview { self.problems } else { 0 };
            Entry { label, href, is_current: area == current, problems }
        };
        Navigation {
            server: Text::name(&self.server),
            entries: entries.into_iter().filter(is_shown).map(entry).collect(),
            find: on_master("/ui/find"),
            master_down: self.master_down.as_ref().map(Text::sentence).unwrap_or_default(),
        }
    }
}
