//! The OpenAPI description agrees with the gate's table, and with the code that reads and writes definitions.

use super::{World, path};
use crate::{openapi, routes};
use marathon_lite_core::{
    app::{self, PathId, Purpose},
    capabilities::Capabilities,
    group,
    json::{Item, Refusal, Report},
    pods,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Goes through the described types, and tries each field on the reader.
struct Comparison<'a> {
    api: &'a Value,
    seen: BTreeSet<&'a str>,
}

impl<'a> Comparison<'a> {
    /// `document` is an app, pod or group, as `kind` says. It has an object of the type `name` at `pointer`.
    fn compare(&mut self, kind: &str, name: &'a str, document: &Value, pointer: &str) {
        if !self.seen.insert(name) {
            return;
        }
        let place = pointer.replace("/0", "(0)");
        let mut asked = BTreeSet::new();
        let mut described = BTreeSet::new();
        let outcome = |document: &Value| {
            let report = Report::default();
            (read(kind, document, &report), report.finish())
        };
        for (field, schema) in fields(self.api, name).filter(|(_, schema)| schema["readOnly"] != true) {
            described.insert(field.clone());
            let with = |value: &Value| {
                let mut document = document.clone();
                document.pointer_mut(pointer).unwrap()[field] = value.clone();
                document
            };
            if let Some(default) = schema.get("default") {
                assert!(!default.is_null(), "the default of {name}.{field} is not JSON");
                assert_eq!(outcome(&with(default)), outcome(document), "the default of {name}.{field}");
            }
            for (value, inner) in examples(self.api, schema) {
                let document = with(&value);
                let report = Report::recording();
                check_written(self.api, &json!({"$ref": kind}), &read(kind, &document, &report));
                asked.extend(report.asked_at(&place));
                if let Err(Refusal::Shape(details)) = report.finish() {
                    let is_here = |path: &str| path.trim_end_matches("(0)") == format!("{place}/{field}");
                    assert!(!details.iter().any(|one| is_here(&one.path)), "{name}.{field} cannot be {value}");
                }
                if let Some((name, below)) = inner {
                    self.compare(kind, name, &document, &format!("{pointer}/{field}{below}"));
                }
            }
        }
        assert_eq!(asked, described, "the fields of {name} that are read, and those that are described");
    }
}

/// Reads a document, and writes it again unless it is a group.
fn read(kind: &str, document: &Value, report: &Report) -> Value {
    let item = Item::body(document, report);
    let root = PathId::root();
    let capabilities = Capabilities::default();
    match kind {
        "App" => {
            let update = app::read(&item, &root, Some(&root), Purpose::Definition, &capabilities);
            update.apply(&path("/a"), None, &capabilities).render().into()
        }
        "Pod" => pods::read(&item, Some(&root), &capabilities).map_or(Value::Null, |pod| pod.render().into()),
        _ => group::read(&item, &root, Some(&root), &capabilities).map_or(Value::Null, |_| json!({})),
    }
}

fn fields<'a>(api: &'a Value, name: &str) -> serde_json::map::Iter<'a> {
    api["components"]["schemas"][name]["properties"].as_object().expect(name).iter()
}

fn type_name(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// A value, with the name and the pointer of the described type in it.
type Example<'a> = (Value, Option<(&'a str, String)>);

/// A value for each form of a schema. Objects have only their required fields.
fn examples<'a>(api: &'a Value, schema: &'a Value) -> Vec<Example<'a>> {
    let within = |inner: &'a Value, key: &str, wrap: fn(Value) -> Value| -> Vec<Example<'a>> {
        let lift = |(value, inner): Example<'a>| (wrap(value), inner.map(|(name, at)| (name, format!("/{key}{at}"))));
        examples(api, inner).into_iter().map(lift).collect()
    };
    if let Some(name) = type_name(schema) {
        let required = api["components"]["schemas"][name]["required"].as_array().expect(name);
        let required = fields(api, name).filter(|(field, _)| required.contains(&json!(field)));
        let object = required.map(|(field, schema)| (field.clone(), examples(api, schema).remove(0).0)).collect();
        return vec![(Value::Object(object), Some((name, String::new())))];
    }
    if let Some(forms) = schema["anyOf"].as_array() {
        return forms.iter().flat_map(|form| examples(api, form)).collect();
    }
    if let Some(values) = schema["enum"].as_array() {
        return values.iter().map(|value| (value.clone(), None)).collect();
    }
    let value = match (schema["type"].as_str().unwrap(), schema.get("additionalProperties")) {
        ("array", _) => return within(&schema["items"], "0", |value| json!([value])),
        ("object", Some(values)) => return within(values, "x", |value| json!({"x": value})),
        ("object", None) => json!({}),
        ("string", _) if schema["format"] == "date-time" => json!("2020-01-01T00:00:00.000Z"),
        ("string", _) => json!("a"),
        ("integer", _) => json!(1),
        ("number", _) => json!(0.5),
        ("boolean", _) => json!(true),
        (other, _) => panic!("there is no type {other}"),
    };
    vec![(value, None)]
}

fn check_written(api: &Value, schema: &Value, value: &Value) {
    for form in schema["anyOf"].as_array().into_iter().flatten() {
        check_written(api, form, value);
    }
    for item in value.as_array().into_iter().flatten() {
        check_written(api, &schema["items"], item);
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        let of_field = |name| fields(api, name).find(|(field, _)| *field == key).map(|(_, schema)| schema);
        let described = type_name(schema).map_or(Some(&schema["additionalProperties"]), of_field);
        assert!(described.is_some(), "{key} is missing in {schema}");
        check_written(api, described.unwrap(), inner);
    }
}

#[test]
fn every_route_is_described() {
    assert_eq!(openapi().missing(&routes()), Vec::<String>::new());
}

#[test]
fn fields_types_and_defaults_are_those_of_the_reader() {
    let api = openapi().into_json();
    let mut comparison = Comparison { api: &api, seen: BTreeSet::new() };
    let bridged = json!({"networks": [{"mode": "container/bridge"}], "container": {"portMappings": [{}]}});
    let volume = json!({"containerPath": "a", "hostPath": "b", "mode": "RW"});
    // The first ones only take effect together with other fields.
    for (name, document, pointer) in [
        ("PortMapping", bridged, "/container/portMappings/0"),
        ("Volume", json!({"container": {"volumes": [volume]}}), "/container/volumes/0"),
        ("Container", json!({"container": {"docker": {"image": "i"}}}), "/container"),
        ("RunOncePolicy", json!({"runOnce": true, "runOncePolicy": {}}), "/runOncePolicy"),
        ("CanaryStep", json!({"upgradeStrategy": {"canarySteps": [{"share": 1}]}}), "/upgradeStrategy/canarySteps/0"),
        ("App", json!({}), ""),
    ] {
        comparison.compare("App", name, &document, pointer);
    }
    comparison.compare("Pod", "Pod", &json!({"containers": []}), "");
    comparison.compare("Group", "Group", &json!({}), "");
}

#[tokio::test]
async fn answers_have_only_described_fields() {
    let world = World::new();
    let api = world.get("/openapi.json").await.json();
    let embed = "embed=apps.failures&embed=apps.counts&embed=apps.readiness&embed=apps.taskStats";
    for route in ["/v2/apps", "/v2/groups", "/v2/pods"] {
        let schema = &api["paths"][route]["get"]["responses"]["200"]["content"]["application/json"]["schema"];
        let query = if route == "/v2/apps" { embed } else { "" };
        assert!(schema.is_object(), "{route}");
        check_written(&api, schema, &world.get(&format!("{route}?{query}")).await.json());
    }
}
