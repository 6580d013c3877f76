//! The exact image of a container. A tag can mean different images on different agents, and at different times.

use crate::TaskStatus;

/// The SDK exports [`TaskStatus`], which cannot gain a field. This label exists only in memory, and is never sent.
const LABEL: &str = "proffer.resolved_image";

/// The image that a tag meant on one agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedImage {
    /// The engine's id of the image.
    pub id: String,
    /// Its digest in the tag's repository. None: it did not come from that repository.
    pub digest: Option<String>,
}

impl ResolvedImage {
    /// Whether both are one image. One digest has different ids on different platforms and image stores.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.id == other.id || self.digest.is_some() && self.digest == other.digest
    }
}

impl TaskStatus {
    /// The image that the task's container runs.
    #[doc(hidden)]
    #[must_use]
    pub fn image(&self) -> Option<ResolvedImage> {
        let (id, digest) = self.labels.get(LABEL)?.split_once('@')?;
        Some(ResolvedImage { id: id.to_owned(), digest: (!digest.is_empty()).then(|| digest.to_owned()) })
    }

    /// Sets [`Self::image`].
    #[doc(hidden)]
    pub fn set_image(&mut self, image: Option<&ResolvedImage>) {
        self.labels.remove(LABEL);
        if let Some(ResolvedImage { id, digest }) = image {
            self.labels.insert(LABEL.to_owned(), format!("{id}@{}", digest.as_deref().unwrap_or_default()));
        }
    }
}
