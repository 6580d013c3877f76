//! What the user who begins a deployment must know about it.

use crate::{
    app::PathId,
    stored::{Read, Stored, path, text},
};
use serde_json::{Value, json};

/// Something that a deployment does to an app or pod, or leaves out, although its user may not expect that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// The app or pod. It decides who sees the note.
    pub id: PathId,
    pub text: String,
}

impl Note {
    /// The most notes of one deployment. They are stored with its result.
    pub(crate) const LISTED_MAX: usize = 60;

    pub(crate) fn new(id: &PathId, text: String) -> Self {
        Self { id: id.clone(), text }
    }

    pub(crate) fn of_cancelled_removal(id: &PathId) -> Self {
        Self::new(id, format!("{id} stays, because its removal was cancelled"))
    }

    pub(crate) fn of_cancelled_release(id: &PathId) -> Self {
        Self::new(id, format!("the release of {id} is cancelled before it has begun; apply its definition again"))
    }

    pub(crate) fn stored(&self) -> Value {
        json!({"id": self.id.as_str(), "text": self.text})
    }

    pub(crate) fn read(value: &Value) -> Read<Self> {
        let stored = Stored::of(value)?;
        Ok(Self { id: stored.need("id", path)?, text: stored.need("text", text)? })
    }
}
