//! The exact image of a container. A tag can mean different images on different agents, and at different times.

use crate::TaskStatus;

/// The label that holds [`TaskStatus::image`] in memory. The label is never sent, because protocol messages have a
/// field for the image.
///
/// `TaskStatus` cannot get such a field. The SDK exports the struct, so a new field would break the code of users.
const LABEL: &str = "proffer.resolved_image";

/// The exact image that a tag, such as `nginx:latest`, meant on one agent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResolvedImage {
    /// The id that the agent's Docker engine has for the image.
    pub id: String,
    /// The image's digest in the repository of its tag. For the tag `nginx:latest`, that repository is `nginx`. This is
    /// `None` if the image was not pulled from there.
    pub digest: Option<String>,
    /// A hash of the image's layers and settings, if it is known. Unlike `id`, the hash does not depend on how the
    /// Docker engine stores its images.
    pub content: Option<String>,
    /// The image's `USER`, if it is known. It is `root` for an image that names no user.
    pub user: Option<String>,
    /// The paths that the image declares with `VOLUME`.
    pub volumes: Vec<String>,
}

impl ResolvedImage {
    /// The maximum number of paths in [`Self::volumes`].
    pub const VOLUMES_MAX: usize = 16;

    /// Whether a status update may carry this text in [`Self::user`] or [`Self::volumes`]. The text must have 1 to 255
    /// bytes, and no control characters.
    #[must_use]
    pub fn is_reportable(text: &str) -> bool {
        (1..=255).contains(&text.len()) && !text.chars().any(char::is_control)
    }

    /// Whether `self` and `other` describe the same image. Comparing the ids is not enough, because the same image has
    /// different ids on different platforms and in different image stores.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        let agree = |mine: &Option<String>, theirs: &Option<String>| mine.is_some() && mine == theirs;
        self.id == other.id || agree(&self.digest, &other.digest) || agree(&self.content, &other.content)
    }

    /// Returns a copy with only the fields that [`Self::is_same`] compares.
    #[must_use]
    pub fn identity(&self) -> Self {
        Self { id: self.id.clone(), digest: self.digest.clone(), content: self.content.clone(), ..Self::default() }
    }
}

impl TaskStatus {
    /// The image that the task's container runs.
    #[doc(hidden)]
    #[must_use]
    pub fn image(&self) -> Option<ResolvedImage> {
        let mut lines = self.labels.get(LABEL)?.split('\n').map(|line| (!line.is_empty()).then(|| line.to_owned()));
        let id = lines.next()??;
        let digest = lines.next()?;
        let content = lines.next()?;
        let user = lines.next()?;
        Some(ResolvedImage { id, digest, content, user, volumes: lines.flatten().collect() })
    }

    /// Sets [`Self::image`].
    #[doc(hidden)]
    pub fn set_image(&mut self, image: Option<&ResolvedImage>) {
        self.labels.remove(LABEL);
        if let Some(ResolvedImage { id, digest, content, user, volumes }) = image {
            let optional = [digest, content, user].map(|line| line.as_deref().unwrap_or_default());
            let lines = [id.as_str()].into_iter().chain(optional).chain(volumes.iter().map(String::as_str));
            self.labels.insert(LABEL.to_owned(), lines.collect::<Vec<_>>().join("\n"));
        }
    }
}
