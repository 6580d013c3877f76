//! Converts the exact image of a container.

use crate::{
    convert::{Invalid, field_path::FieldPath},
    v1,
};
use proto_types::ResolvedImage;

/// Enough for `sha512:` and its digits.
const HASH_BYTES_MAX: usize = 135;

pub(super) fn resolved_image(wire: v1::ResolvedImage, at: &FieldPath<'_>) -> Result<ResolvedImage, Invalid> {
    let optional = |text: String, field| (!text.is_empty()).then(|| hash(text, &at.field(field))).transpose();
    // The author of an image chooses these texts, and must not be able to make an update invalid.
    let volumes = wire.volumes.into_iter().filter(|path| ResolvedImage::is_reportable(path));
    Ok(ResolvedImage {
        id: hash(wire.id, &at.field("id"))?,
        digest: optional(wire.digest, "digest")?,
        content: optional(wire.content, "content")?,
        user: Some(wire.user).filter(|user| ResolvedImage::is_reportable(user)),
        volumes: volumes.take(ResolvedImage::VOLUMES_MAX).collect(),
    })
}

fn hash(text: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b':');
    if is_plain && (1..=HASH_BYTES_MAX).contains(&text.len()) {
        return Ok(text);
    }
    Err(at.invalid("must be a hash, such as sha256: and 64 hexadecimal digits"))
}

impl From<ResolvedImage> for v1::ResolvedImage {
    fn from(image: ResolvedImage) -> Self {
        let [digest, content, user] = [image.digest, image.content, image.user].map(Option::unwrap_or_default);
        Self { id: image.id, digest, content, user, volumes: image.volumes }
    }
}
