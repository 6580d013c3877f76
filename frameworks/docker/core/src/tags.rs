//! What each tag of an image means. Engines keep outdated copies, and the one with the current image may be away.
//!
//! Tags also change unnoticed: by BuildKit, by an app's pull, or at an engine itself. So a record also holds what each
//! engine had, which tells such a change from an outdated copy.
//!
//! One image has different ids in the classic and the containerd image store, so a tag can mean several ids.

use crate::{Pool, Refusal, store::Object};
use proto_types::AgentId;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tag {
    /// None: the tag was removed, but an engine may still have it.
    pub image: Option<TaggedImage>,
    /// The image ids that engines had under this tag, by agent. An engine is missing unless it has answered since the
    /// tag last changed.
    seen: BTreeMap<String, Option<String>>,
    /// The other ids under which engines have the same image.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    other_ids: BTreeSet<String>,
    /// Whether a request has set or removed the tag. Otherwise an engine that was away may know better.
    is_requested: bool,
}

/// The image that an engine has under a tag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaggedImage {
    pub id: String,
    /// A hash of the layers and the configuration, which is equal in all image stores. Empty in older records.
    #[serde(default)]
    pub content: String,
    pub created_ms: i64,
    /// When the engine last gave it any tag.
    pub tagged_ms: i64,
    /// Whether the tag's registry has or had it. In a record, only a pull or push of the tag turns this on later, because
    /// any user can make an engine link an image to a registry with a pull by digest.
    pub is_in_registry: bool,
}

/// What a request has just done with a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagChange {
    None,
    SetAt(AgentId),
    PulledAt(AgentId),
    PushedFrom(AgentId),
    Removed,
}

impl TagChange {
    /// The agent whose engine has served the request.
    #[must_use]
    pub const fn agent(&self) -> Option<&AgentId> {
        match self {
            Self::SetAt(agent) | Self::PulledAt(agent) | Self::PushedFrom(agent) => Some(agent),
            Self::None | Self::Removed => None,
        }
    }
}

impl Tag {
    /// The record after engines have said what they have, starting with the one for builds.
    #[must_use]
    pub fn updated(before: Option<&Self>, answers: &[(AgentId, Option<TaggedImage>)], change: &TagChange) -> Self {
        let found = || answers.iter().filter_map(|(agent, image)| Some((agent, image.as_ref()?)));
        let mut tag = before.filter(|_| *change != TagChange::Removed).cloned().unwrap_or_default();
        tag.complete_older_record(found().map(|(_, image)| image));
        let candidates = found().filter(|(agent, image)| match change {
            TagChange::SetAt(at) | TagChange::PulledAt(at) => at == *agent,
            TagChange::Removed => false,
            TagChange::None | TagChange::PushedFrom(_) => {
                before.is_none() || tag.is_new(agent, image, answers[0].0 == **agent)
            }
        });
        if let Some(image) = candidates.map(|(_, image)| image).reduce(latest) {
            let is_local = matches!(change, TagChange::SetAt(_));
            tag.move_to(TaggedImage { is_in_registry: image.is_in_registry && !is_local, ..image.clone() });
        }
        tag.is_requested |= !matches!(change, TagChange::None | TagChange::PushedFrom(_));
        for (agent, image) in answers {
            tag.note_answer(agent, image.as_ref());
        }
        tag.other_ids.retain(|id| tag.seen.values().flatten().any(|seen| seen == id));
        if let TagChange::PulledAt(agent) | TagChange::PushedFrom(agent) = change
            && tag.is_held_by(agent)
            && let Some(image) = &mut tag.image
        {
            image.is_in_registry = true;
        }
        tag
    }

    /// Earlier versions stored no content, and took every image of the containerd store for a pulled one.
    fn complete_older_record<'a>(&mut self, found: impl Iterator<Item = &'a TaggedImage>) {
        let Some(current) = self.image.as_mut().filter(|current| current.content.is_empty()) else { return };
        if let Some(image) = found.filter(|image| image.id == current.id).max_by_key(|image| image.is_in_registry) {
            current.content.clone_from(&image.content);
            current.is_in_registry = image.is_in_registry;
        }
    }

    fn move_to(&mut self, image: TaggedImage) {
        match &mut self.image {
            Some(current) if current.id == image.id => {}
            // The client has just seen this id.
            Some(current) if self.other_ids.contains(&image.id) => {
                self.other_ids.remove(&image.id);
                self.other_ids.insert(std::mem::replace(&mut current.id, image.id));
            }
            _ => *self = Self { image: Some(image), is_requested: self.is_requested, ..Self::default() },
        }
    }

    fn note_answer(&mut self, agent: &AgentId, image: Option<&TaggedImage>) {
        self.seen.insert(agent.to_string(), image.map(|image| image.id.clone()));
        if let Some(copy) = image.filter(|image| self.has_content_of(image) && !self.means(&image.id)) {
            self.other_ids.insert(copy.id.clone());
        }
    }

    fn has_content_of(&self, other: &TaggedImage) -> bool {
        self.image.as_ref().is_some_and(|image| !image.content.is_empty() && image.content == other.content)
    }

    /// Whether this is the id of the current image in any image store.
    #[must_use]
    pub fn means(&self, id: &str) -> bool {
        self.is_shown_as(id) || self.other_ids.contains(id)
    }

    /// Whether this is the id that clients see: the one at the engine where the tag was set.
    #[must_use]
    pub fn is_shown_as(&self, id: &str) -> bool {
        self.image.as_ref().is_some_and(|image| image.id == id)
    }

    /// The id of the current image at this agent, if the agent had it when it last answered.
    #[must_use]
    pub fn id_at(&self, agent: &AgentId) -> Option<&str> {
        self.seen.get(agent.as_str())?.as_deref().filter(|id| self.means(id))
    }

    /// Whether this agent had the current image when it last answered.
    #[must_use]
    pub fn is_held_by(&self, agent: &AgentId) -> bool {
        self.id_at(agent).is_some()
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
        if self.has_content_of(image) && !self.is_held_by(agent) {
            return false;
        }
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
