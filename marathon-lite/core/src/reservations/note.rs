//! The note that an instance leaves beside the data of its volumes. No restore can make it older than the data.

use crate::{
    instances::Instance,
    launch::seed_of,
    run_spec::RunSpec,
    stored::{Stored, number, or_malformed, parse, text},
};
use proto_types::TaskId;
use serde_json::{Value, json};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeNote {
    pub(crate) instance: TaskId,
    pub(crate) host_ports: Vec<u16>,
    /// The hash of the definition that the instance runs.
    definition: u64,
    /// The hash of the images that were pinned at its launch.
    images: u64,
    /// How many instances the app had then.
    pub(crate) instances: u32,
}

impl VolumeNote {
    pub(crate) fn of(instance: &Instance, spec: &RunSpec, image_ids: &[&str]) -> Self {
        Self {
            instance: instance.id.clone(),
            host_ports: instance.host_ports.clone(),
            definition: hash(spec),
            images: seed_of(&image_ids.join(" ")),
            instances: spec.instances(),
        }
    }

    pub(crate) fn has_images(&self, image_ids: &[&str]) -> bool {
        self.images == seed_of(&image_ids.join(" "))
    }

    /// Whether the instance runs this definition, perhaps under another version or with another number of instances.
    pub(crate) fn runs(&self, spec: &RunSpec) -> bool {
        self.definition == hash(spec)
    }

    pub(crate) fn write(&self) -> String {
        let fields = json!({
            "instance": self.instance.as_str(),
            "ports": self.host_ports,
            "definition": self.definition,
            "images": self.images,
            "instances": self.instances,
        });
        fields.to_string()
    }

    /// None: there is no note, or it is another framework's.
    #[must_use]
    pub fn read(note: &str) -> Option<Self> {
        let value = parse(note.as_bytes()).ok()?;
        let fields = Stored::of(&value).ok()?;
        Some(Self {
            instance: TaskId::new(fields.need("instance", text).ok()?).ok()?,
            host_ports: fields.each("ports", |port| or_malformed(port, number)).ok()?,
            definition: fields.need("definition", number).ok()?,
            images: fields.need("images", number).ok()?,
            instances: fields.need("instances", number).ok()?,
        })
    }
}

fn hash(spec: &RunSpec) -> u64 {
    let mut fields = match spec {
        RunSpec::App(app) => app.render(),
        RunSpec::Pod(pod) => pod.render(),
    };
    fields.retain(|name, _| !["version", "versionInfo", "instances", "scaling"].contains(&name.as_str()));
    seed_of(&Value::Object(fields).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Agents store the hash. If it changed, a restore would take every running release for a lost one.
    #[test]
    fn the_hash_of_a_definition_never_changes() {
        let app = crate::app::define(&json!({"id": "/db", "cmd": "serve"}), &Default::default()).unwrap();
        assert_eq!(hash(&RunSpec::App(app.into())), 17_491_900_617_235_147_676);
    }
}
