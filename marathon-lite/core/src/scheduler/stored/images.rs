//! The images that the versions of an app or pod run.

use crate::{
    scheduler::instances::images::PinnedImages,
    stored::{Read, Stored, bytes, moment, or_malformed, parse, text},
};
use proto_types::ResolvedImage;
use serde_json::json;

pub(crate) fn images(images: &PinnedImages) -> Vec<u8> {
    let images = images.iter().map(|((version, container), image)| {
        json!({
            "configVersion": version.millis(), "container": container, "id": image.id, "digest": image.digest,
            "content": image.content, "user": image.user, "volumes": image.volumes,
        })
    });
    bytes(&json!({"images": images.collect::<Vec<_>>()}))
}

pub(crate) fn read_images(bytes: &[u8]) -> Read<PinnedImages> {
    let value = parse(bytes)?;
    let images = Stored::of(&value)?.each("images", |value| {
        let stored = Stored::of(value)?;
        let image = ResolvedImage {
            id: stored.need("id", text)?,
            digest: stored.may("digest", text)?,
            content: stored.may("content", text)?,
            user: stored.may("user", text)?,
            volumes: stored.each_if_any("volumes", |value| or_malformed(value, text))?,
        };
        Ok(((stored.need("configVersion", moment)?, stored.need("container", text)?), image))
    })?;
    Ok(images.into_iter().collect())
}
