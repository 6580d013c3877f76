//! Converts the exact image of a container.

use crate::{
    convert::{Invalid, field_path::FieldPath},
    v1,
};
use proto_types::ResolvedImage;

/// Enough for `sha512:` and its digits.
const HASH_BYTES_MAX: usize = 135;

pub(super) fn resolved_image(wire: v1::ResolvedImage, at: &FieldPath<'_>) -> Result<ResolvedImage, Invalid> {
    let digest = (!wire.digest.is_empty()).then(|| hash(wire.digest, &at.field("digest"))).transpose()?;
    Ok(ResolvedImage { id: hash(wire.id, &at.field("id"))?, digest })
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
        Self { id: image.id, digest: image.digest.unwrap_or_default() }
    }
}
