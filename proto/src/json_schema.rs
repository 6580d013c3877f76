//! JSON schemas of the records in [`crate::json`]. Their types and descriptions come from the protos.

use prost::Message;
use prost_types::{
    EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet,
    field_descriptor_proto::{Label, Type},
};
use serde_json::{Map, Value, json};

/// The fields of each record, as paths in its message. `name=` gives a field or a record another name than its source.
const RECORDS: [(&str, &str); 13] = [
    (
        "AgentRecord",
        "id info.hostname info.address state since_ms duty drain unavailability info.version info.isolation \
         info.attributes info.region info.zone info.resources used offered reservations tasks disk_full conditions",
    ),
    ("AgentCondition", "kind subject message"),
    ("AgentDrain", "max_grace_ms deadline_ms mark_gone maintenance let_jobs_finish"),
    ("Unavailability", "start_ms end_ms"),
    ("ReservationInfo", "id role resources volumes_mib=volumes"),
    (
        "FrameworkRecord",
        "id info.name info.user info.roles suppressed_roles info.failover_timeout_ms info.webui_url info.hostname \
         info.labels principal connected incarnation deadline_ms registered_ms removed used offered tasks",
    ),
    (
        "TaskRecord",
        "id framework_id info.name agent_id hostname executor_id role principal latest.state latest.reason \
         latest.message latest.healthy latest.exit_code latest.signal latest.timestamp_ms latest.container \
         unacknowledged info.resources info.labels",
    ),
    ("ContainerStatus", "id=container_id pid ip_address"),
    ("Offer", "id framework_id role agent_id agent.hostname resources unavailability"),
    ("RoleRecord", "role weight=weight_milli share=share_milli limit guarantee reserved allocated frameworks"),
    (
        "Cluster",
        "cluster_id epoch leader version elected_ms agents=AgentCounts frameworks=FrameworkCounts tasks_active offers \
         resources=total used offered",
    ),
    (
        "AgentCounts=Cluster",
        "connected=agents_connected disconnected=agents_disconnected unreachable=agents_unreachable",
    ),
    ("FrameworkCounts=Cluster", "connected=frameworks_connected disconnected=frameworks_disconnected"),
];

/// The descriptors of the package `proffer.v1`.
#[derive(Debug)]
pub struct Schemas(Vec<FileDescriptorProto>);

impl Schemas {
    #[must_use]
    pub fn read() -> Self {
        let files = FileDescriptorSet::decode(crate::DESCRIPTORS).unwrap_or_default().file;
        Self(files.into_iter().filter(|file| file.package() == "proffer.v1").collect())
    }

    /// The schema of each record by name. They refer to each other as components of an OpenAPI document.
    #[must_use]
    pub fn records(&self) -> Vec<(&'static str, Value)> {
        let record = |(record, fields): (&'static str, &'static str)| {
            let (name, message) = named(record);
            // A source that is no field is another record.
            let schema = |path| self.field(message, path).unwrap_or_else(|| reference(path));
            let fields = fields.split(' ').map(named).map(|(name, path)| (name.to_owned(), schema(path)));
            let fields: Map<String, Value> = fields.collect();
            let required: Vec<&String> = fields.keys().collect();
            (name, json!({ "type": "object", "required": required, "properties": fields }))
        };
        let resources = json!({
            "type": "object",
            "description": "Amounts by name, with `mem` and `disk` in MiB. Ranges are text, and sets are lists. Reserved \
                amounts are under `name(role)` or `name(role, id)`, and volumes under `disk(role, id)[volume]`.",
            "additionalProperties": { "type": ["number", "string", "array"] },
        });
        RECORDS.into_iter().map(record).chain([("Resources", resources)]).collect()
    }

    /// The schema of the field at a path such as `info.hostname`, with its comment.
    #[must_use]
    pub fn field(&self, message: &str, path: &str) -> Option<Value> {
        let (file, index) = self.0.iter().find_map(|file| {
            file.message_type.iter().position(|one| one.name() == message).map(|index| (file, index))
        })?;
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        let (position, field) =
            file.message_type[index].field.iter().enumerate().find(|(_, one)| one.name() == name)?;
        if !rest.is_empty() {
            return self.field(last_part(field.type_name()), rest);
        }
        // 4 and 2 are the numbers of `message_type` and `field` in descriptor.proto.
        let place = [4, index as i32, 2, position as i32];
        let location = file.source_code_info.as_ref()?.location.iter().find(|location| location.path == place)?;
        let comment = location.leading_comments().split_whitespace().collect::<Vec<_>>().join(" ");
        let mut schema = self.type_of(field)?;
        schema["description"] =
            comment.replace(" Required.", "").replace(" in thousandths", "").replace("Absent", "Null").into();
        Some(schema)
    }

    fn type_of(&self, field: &FieldDescriptorProto) -> Option<Value> {
        let name = last_part(field.type_name());
        let map_of = |kind: &str| json!({ "type": "object", "additionalProperties": { "type": kind } });
        let one = match (field.r#type(), name) {
            (Type::Message, "Resource") => return Some(reference("Resources")),
            (Type::Message, "Attribute") => return Some(json!({ "type": "string" })),
            (Type::Message, "PersistentVolume") => return Some(map_of("integer")),
            (Type::Message, "LabelsEntry") => return Some(map_of("string")),
            (Type::Message, _) => reference(name),
            (Type::Enum, _) => values(self.0.iter().flat_map(|file| &file.enum_type).find(|one| one.name() == name)?),
            (Type::String, _) => json!({ "type": "string" }),
            (Type::Bool, _) => json!({ "type": "boolean" }),
            _ if field.name().ends_with("_milli") => json!({ "type": "number" }),
            _ => json!({ "type": "integer" }),
        };
        Some(match field.label() {
            Label::Repeated => json!({ "type": "array", "items": one }),
            _ if field.proto3_optional() || field.r#type() == Type::Enum => {
                json!({ "oneOf": [one, { "type": "null" }] })
            }
            _ => one,
        })
    }
}

/// The values of an enum without their common prefix. The first one is written as null.
fn values(of: &EnumDescriptorProto) -> Value {
    let mut names: Vec<&str> = of.value.iter().map(|value| value.name()).collect();
    while let Some(word) = names[0].split_inclusive('_').next()
        && let Some(rests) = names.iter().map(|&name| name.strip_prefix(word)).collect::<Option<Vec<_>>>()
    {
        names = rests;
    }
    json!({ "type": "string", "enum": &names[1..] })
}

/// The name and the source of `name=source`, or of a path.
fn named(entry: &str) -> (&str, &str) {
    entry.split_once('=').unwrap_or((last_part(entry), entry))
}

fn last_part(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}
