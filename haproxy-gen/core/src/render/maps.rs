//! HAProxy's maps: routes that change without a reload.

use crate::model::Routes;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Map {
    Domains,
    Paths,
    /// The same for services that ignore the case of paths; keys are in lower case.
    AnyCasePaths,
    Apps,
    /// The networks that may use stable addresses.
    Clients,
}

impl Map {
    pub const ALL: [Self; 5] = [Self::Domains, Self::Paths, Self::AnyCasePaths, Self::Apps, Self::Clients];

    /// The name of its file. Those that marathon-lb has too have its names.
    #[must_use]
    pub fn file_name(self) -> &'static str {
        match self {
            Self::Domains => "domain2backend.map",
            Self::Paths => "path2backend.map",
            Self::AnyCasePaths => "ipath2backend.map",
            Self::Apps => "app2backend.map",
            Self::Clients => "clients.map",
        }
    }

    /// Its path, by which commands name it too.
    #[must_use]
    pub fn path(self, directory: &str) -> String {
        format!("{}/{}", directory.trim_end_matches('/'), self.file_name())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Maps(pub BTreeMap<Map, BTreeMap<String, String>>);

impl Maps {
    pub(super) fn of(routes: &Routes) -> Self {
        Self(BTreeMap::from([
            (Map::Domains, routes.domains.clone()),
            (Map::Paths, routes.paths.clone()),
            (Map::AnyCasePaths, routes.any_case_paths.clone()),
            (Map::Apps, routes.apps.clone()),
            (Map::Clients, routes.clients.iter().map(|network| (network.clone(), "allowed".to_owned())).collect()),
        ]))
    }

    pub fn entries(&self, map: Map) -> impl Iterator<Item = (&str, &str)> {
        self.0.get(&map).into_iter().flatten().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    #[must_use]
    pub fn text(&self, map: Map) -> String {
        self.entries(map).map(|(key, value)| format!("{key} {value}\n")).collect()
    }
}
