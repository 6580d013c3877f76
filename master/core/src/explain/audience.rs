//! Decides which frameworks an explanation may name.

use crate::{Master, problems::names};
use proto_types::{FrameworkId, Principal, Role, wording::count};
use std::collections::BTreeSet;

/// The reader of an explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Audience {
    /// A caller with the permission `view`, who sees all frameworks and roles.
    Viewer,
    /// A caller without the permission `view`, who sees only their own frameworks.
    Owner(Principal),
    /// A user without the permission `view`. The framework with this id asks for the explanation on the user's behalf,
    /// and is the only framework that the user sees.
    UserOf(FrameworkId),
}

impl Audience {
    #[must_use]
    pub fn of(caller: &Principal, may_view: bool) -> Self {
        if may_view { Self::Viewer } else { Self::Owner(caller.clone()) }
    }
}

impl Master {
    /// Returns the framework's name, or `None` if the audience may not see the framework.
    pub(super) fn name_for(&self, audience: &Audience, id: &FrameworkId) -> Option<&str> {
        let framework = self.frameworks.get(id)?;
        let is_visible = match audience {
            Audience::Viewer => true,
            Audience::Owner(principal) => framework.principal == *principal,
            Audience::UserOf(own) => own == id,
        };
        is_visible.then_some(framework.info.name.as_str())
    }

    /// Names a framework as the subject of a sentence.
    pub(super) fn label_for(&self, audience: &Audience, id: &FrameworkId) -> String {
        self.name_for(audience, id)
            .map_or_else(|| "another framework".to_owned(), |name| format!("framework {name} ({id})"))
    }

    /// Names the frameworks that the audience may see, and adds the number of hidden frameworks.
    pub(super) fn list_for(&self, audience: &Audience, frameworks: &[(&FrameworkId, &Role)]) -> String {
        let mut shown = Vec::new();
        let mut hidden = 0;
        let mut seen = BTreeSet::new();
        for (id, role) in frameworks {
            // Hide the roles from callers without the permission `view`. A framework that works for many users also has
            // the roles of other users, and the caller must not learn those.
            let role = (*audience == Audience::Viewer).then_some(role);
            if !seen.insert((id, role)) {
                continue;
            }
            match (self.name_for(audience, id), role) {
                (Some(name), Some(role)) => shown.push(format!("{name} (role {role})")),
                (Some(name), None) => shown.push(name.to_owned()),
                (None, _) => hidden += 1,
            }
        }
        let shown = (!shown.is_empty()).then(|| names(shown.iter().map(String::as_str)));
        let hidden = (hidden > 0).then(|| count(hidden, "other framework"));
        shown.into_iter().chain(hidden).collect::<Vec<_>>().join(" and ")
    }
}
