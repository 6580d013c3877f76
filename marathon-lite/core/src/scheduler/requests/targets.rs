//! The apps, pods and groups that a request names. What it changes may be more.

use crate::{app::PathId, scheduler::Edit};
use serde_json::Value;

/// What an edit names. Ids that cannot be read are left out; the edit is refused for them later.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Named {
    /// Apps and pods.
    pub specs: Vec<PathId>,
    pub groups: Vec<PathId>,
}

impl Edit {
    /// What it names in its address and in its body.
    #[must_use]
    pub fn named(&self) -> Named {
        let mut named = Named::default();
        let root = PathId::root();
        match self {
            Self::UpdateApp { id, .. }
            | Self::DeleteApp(id)
            | Self::RestartApp(id)
            | Self::RollBack { id, .. }
            | Self::UpdatePod { id, .. }
            | Self::DeletePod(id) => named.specs.push(id.clone()),
            Self::CreateApp(body) | Self::CreatePod(body) => named.specs.extend(id_in(body, &root)),
            Self::UpdateApps { body, .. } => named.add_specs(body, &root),
            Self::CreateGroup { id, body } | Self::UpdateGroup { id, body } => {
                named.add_group(body, id_in(body, id).unwrap_or_else(|| id.clone()));
            }
            Self::DeleteGroup(id) => named.groups.push(id.clone()),
            Self::Apply(body) => named.add_contents(body, &root),
        }
        named
    }
}

impl Named {
    fn add_specs(&mut self, list: &Value, base: &PathId) {
        self.specs.extend(list.as_array().into_iter().flatten().filter_map(|spec| id_in(spec, base)));
    }

    fn add_group(&mut self, group: &Value, id: PathId) {
        self.groups.push(id.clone());
        self.add_contents(group, &id);
    }

    fn add_contents(&mut self, group: &Value, base: &PathId) {
        self.add_specs(&group["apps"], base);
        self.add_specs(&group["pods"], base);
        for inner in group["groups"].as_array().into_iter().flatten() {
            self.add_group(inner, id_in(inner, base).unwrap_or_else(|| base.clone()));
        }
    }
}

fn id_in(body: &Value, base: &PathId) -> Option<PathId> {
    PathId::resolve(body.get("id")?.as_str()?, base).ok()
}
