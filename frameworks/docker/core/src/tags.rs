//! What each tag of an image means. Engines keep outdated copies, and the one with the current image may be away.
//!
//! Tags also change unnoticed: by BuildKit, by an app's pull, or at an engine itself. So a record also holds what each
//! engine had, which tells such a change from an outdated copy.

use crate::{Pool, Refusal, store::Object};
use proto_types::AgentId;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tag {
    /// None: the tag was removed, but an engine may still have it.
    pub image: Option<TaggedImage>,
    /// The image ids that engines had under this tag, by agent. An engine is missing unless it has answered since the
    /// tag last changed.
    seen: BTreeMap<String, Option<String>>,
    /// Whether a request has set or removed the tag. Otherwise an engine that was away may know better.
    is_requested: bool,
}

/// The image that an engine has under a tag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaggedImage {
    pub id: String,
    pub created_ms: i64,
    /// When the engine last gave it any tag.
    pub tagged_ms: i64,
    /// Whether the tag's registry has or had it.
    pub is_in_registry: bool,
}

/// What a request has just done with a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagChange {
    None,
    SetAt(AgentId),
    Removed,
}

impl Tag {
    /// The record after engines have said what they have, starting with the one for builds.
    #[must_use]
    pub fn updated(before: Option<&Self>, answers: &[(AgentId, Option<TaggedImage>)], change: &TagChange) -> Self {
        let found = answers.iter().filter_map(|(agent, image)| Some((agent, image.as_ref()?)));
        let candidates = found.filter(|(agent, image)| match change {
            TagChange::SetAt(at) => at == *agent,
            TagChange::Removed => false,
            TagChange::None => before.is_none_or(|before| before.is_new(agent, image, answers[0].0 == **agent)),
        });
        let mut tag = before.filter(|_| *change != TagChange::Removed).cloned().unwrap_or_default();
        if let Some(image) = candidates.map(|(_, image)| image).reduce(latest).filter(|image| !tag.means(&image.id)) {
            tag.image = Some(image.clone());
            tag.seen.clear();
        }
        tag.is_requested |= *change != TagChange::None;
        for (agent, image) in answers {
            tag.seen.insert(agent.to_string(), image.as_ref().map(|image| image.id.clone()));
        }
        tag
    }

    #[must_use]
    pub fn means(&self, id: &str) -> bool {
        self.image.as_ref().is_some_and(|image| image.id == id)
    }

    /// Whether this agent had the current image when it last answered.
    #[must_use]
    pub fn is_held_by(&self, agent: &AgentId) -> bool {
        matches!(self.seen.get(agent.as_str()), Some(Some(id)) if self.means(id))
    }

    /// Whether this agent had another image under the tag when it last answered.
    #[must_use]
    pub fn is_outdated_at(&self, agent: &AgentId) -> bool {
        matches!(self.seen.get(agent.as_str()), Some(Some(id)) if !self.means(id))
    }

    /// Whether this was the agent's last answer.
    #[must_use]
    pub fn has_seen(&self, agent: &AgentId, id: Option<&str>) -> bool {
        self.seen.get(agent.as_str()).is_some_and(|seen| seen.as_deref() == id)
    }

    /// Whether somebody has moved the tag to this image at the agent's engine.
    fn is_new(&self, agent: &AgentId, image: &TaggedImage, is_for_builds: bool) -> bool {
        // An app may have pulled an older image to an agent that lacked the current one.
        let is_newer = self.image.as_ref().is_none_or(|current| image.created_ms > current.created_ms);
        if !self.seen.contains_key(agent.as_str()) {
            return is_newer && !self.is_requested;
        }
        !self.has_seen(agent, Some(&image.id))
            && !self.means(&image.id)
            && (is_for_builds || is_newer || self.is_held_by(agent))
    }
}

/// Chooses where no record helps. Tags usually change at the first agent, unless a later one has made its image since.
fn latest<'a>(first: &'a TaggedImage, later: &'a TaggedImage) -> &'a TaggedImage {
    if later.created_ms > first.created_ms && later.tagged_ms > first.tagged_ms { later } else { first }
}

impl Pool {
    pub(crate) fn set_tag(&mut self, name: String, before: Option<&Tag>, mut after: Tag) -> Result<(), Refusal> {
        let stored = self.view.tags.get(&name).map(Arc::as_ref);
        if stored != before && stored != Some(&after) {
            return Err(Refusal::Conflict(format!("image {name} keeps changing; try again")));
        }
        let nodes = &self.view.nodes;
        after.seen.retain(|agent, _| AgentId::new(agent.as_str()).is_ok_and(|agent| nodes.contains_key(&agent)));
        // An engine that has not answered may still bring the tag back.
        if nodes.keys().all(|agent| after.has_seen(agent, None)) {
            self.view.tags.remove(&name);
        } else {
            self.view.tags.insert(name.clone(), Arc::new(after));
        }
        self.unsaved.now(Object::Tag(name));
        Ok(())
    }
}
