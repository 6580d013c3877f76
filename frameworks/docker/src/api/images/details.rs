//! Reads what engines say about an image, in a way that holds for the classic and the containerd image store.

use super::{
    list,
    names::{Name, Namespace, is_private},
};
use crate::api::records::text;
use docker_front_core::TaggedImage;
use jiff::Timestamp;
use serde_json::{Value, json};

/// The fields of an image's `Config` that all engines report.
const CONFIG: &str =
    "User ExposedPorts Env Entrypoint Cmd Volumes WorkingDir Labels StopSignal Healthcheck OnBuild Shell";

/// None: the engine has taken the name for the start of an id.
pub(super) fn tagged_image(details: &Value, name: &Name) -> Option<TaggedImage> {
    let milliseconds = |value: &Value| time(value).map_or(i64::MIN, Timestamp::as_millisecond);
    list::tags(details).any(|tag| tag == name.tagged()).then(|| TaggedImage {
        id: text(details, "Id").unwrap_or_default().to_owned(),
        content: content(details),
        created_ms: milliseconds(&details["Created"]),
        tagged_ms: milliseconds(&details["Metadata"]["LastTagTime"]),
        // The containerd store lists the id as a digest of every tag, also if no registry has the image.
        is_in_registry: digests(details, name).any(|digest| details["Id"] != digest),
    })
}

/// The entries of `RepoDigests` for this name's repository.
pub(super) fn digests<'a>(details: &'a Value, name: &'a Name) -> impl Iterator<Item = &'a str> {
    let entries = details["RepoDigests"].as_array().into_iter().flatten();
    let entries = entries.filter_map(|entry| entry.as_str()?.split_once('@'));
    entries.filter(|(repository, _)| *repository == name.repository).map(|(_, digest)| digest)
}

fn time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}

/// Records store this hash, so its input must not change.
fn content(details: &Value) -> String {
    let config: Vec<Value> = CONFIG.split(' ').map(|field| normalised(&details["Config"][field])).collect();
    // For an image without a time, engines report the year 1 or nothing.
    let created = time(&details["Created"]).filter(|time| *time > Timestamp::UNIX_EPOCH).map(|time| time.to_string());
    let all = json!([details["RootFS"]["Layers"], details["Os"], details["Architecture"], created, config]);
    proffer_client::secrets::hash(all.to_string())
}

/// Engines differ in how they write an empty field, and in the order of keys.
fn normalised(value: &Value) -> Value {
    match value {
        Value::String(text) if text.is_empty() => Value::Null,
        Value::Array(items) if items.is_empty() => Value::Null,
        Value::Object(fields) if fields.is_empty() => Value::Null,
        Value::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_by_key(|(key, _)| *key);
            json!(fields)
        }
        other => other.clone(),
    }
}

/// Hides the private names of others that the containerd store puts beside `RepoTags`, in an image or a container.
pub(super) fn hide_others(namespace: &Namespace, details: &mut Value) {
    if let Some(Value::Array(digests)) = details.get_mut("RepoDigests") {
        *digests = digests.iter().filter_map(|digest| namespace.shown(digest.as_str()?)).map(Value::from).collect();
    }
    for field in ["Descriptor", "ImageManifestDescriptor"] {
        let Some(Value::Object(descriptor)) = details.get_mut(field) else { continue };
        // They have the name under which the image was loaded.
        let annotations = descriptor.get("annotations").and_then(Value::as_object);
        if annotations.is_some_and(|all| all.values().filter_map(Value::as_str).any(is_private)) {
            descriptor.remove("annotations");
        }
    }
    for manifest in details.get_mut("Manifests").and_then(Value::as_array_mut).into_iter().flatten() {
        hide_others(namespace, manifest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(id: &str, digest: &str, config: Value) -> TaggedImage {
        let details = json!({
            "Id": id, "RepoTags": ["app:1"], "RepoDigests": [digest], "Created": "2026-01-02T03:04:05.6Z",
            "RootFS": {"Layers": ["sha256:1"]}, "Config": config,
        });
        tagged_image(&details, &Name::parse("app:1").unwrap()).unwrap()
    }

    #[test]
    fn the_content_depends_on_the_image_and_not_on_the_engine() {
        let old = read("a", "", json!({"Cmd": ["sh"], "Image": "b", "User": "", "Labels": {}, "Env": null}));
        assert_eq!(old.content, read("c", "", json!({"Cmd": ["sh"]})).content);
        for other in [json!({"Entrypoint": ["sh"]}), json!({"Cmd": ["sh"], "Volumes": {"/data": {}}})] {
            assert_ne!(old.content, read("a", "", other).content);
        }
    }

    #[test]
    fn a_digest_that_only_repeats_the_id_proves_no_registry() {
        let digests = ["app@sha256:b", "app@sha256:a", "other@sha256:b"];
        assert_eq!(digests.map(|digest| read("sha256:a", digest, Value::Null).is_in_registry), [true, false, false]);
    }

    #[test]
    fn no_field_names_the_image_of_another_user() {
        let loaded = json!({"size": 1, "annotations": {"io.containerd.image.name": "proffer.invalid/ann/secret:1"}});
        let mut details = json!({
            "RepoDigests": ["app@a", "proffer.invalid/ann/secret@a", "proffer.invalid/joe/own@a"],
            "Descriptor": loaded, "ImageManifestDescriptor": loaded, "Manifests": [{"Descriptor": loaded}],
        });
        hide_others(&Namespace::of("joe"), &mut details);
        assert_eq!(details["RepoDigests"], json!(["app@a", "own@a"]));
        assert!(!details.to_string().contains("secret"), "{details}");
    }
}
