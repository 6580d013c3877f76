//! `FIELD=VALUE`: single fields of a definition on the command line.

use super::additions;
use crate::usage;
use marathon_lite_api::documents::json_field;
use serde_json::{Map, Value};
use std::str::FromStr;

/// Fields that are texts, whatever they look like; so is everything in `env` and `labels`.
const TEXTS: [&str; 7] = ["cmd", "executor", "healthCheckHost", "id", "image", "role", "user"];

/// Fields that have no default, and the field that holds their content, if any.
const WITHOUT_DEFAULT: [(&str, Option<&str>); 7] = [
    ("id", None),
    ("version", None),
    ("versionInfo", None),
    ("ports", Some("portDefinitions")),
    ("uris", Some("fetch")),
    ("ipAddress", Some("networks")),
    ("container.docker.network", Some("networks")),
];

/// A field and what it is to be.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Field {
    /// Where it is: `env.MODE` is the field `MODE` of the object `env`.
    path: Vec<String>,
    /// Null: it gets its default, or is removed.
    value: Value,
}

impl FromStr for Field {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (path, value) = text.split_once('=').ok_or("write FIELD=VALUE, such as cpus=0.5")?;
        let path: Vec<String> = parts_of(path).into_iter().map(str::to_owned).collect();
        if path.iter().any(String::is_empty) {
            return Err(format!("{text:?}: the field name before = is missing"));
        }
        Ok(Self { value: value_of(&path, value), path })
    }
}

/// The names of labels and variables may have dots. A variable's only subfield is `secret`.
fn parts_of(path: &str) -> Vec<&str> {
    match path.split_once('.') {
        Some(("env", rest)) => {
            rest.strip_suffix(".secret").map_or(vec!["env", rest], |name| vec!["env", name, "secret"])
        }
        Some(("labels", name)) => vec!["labels", name],
        _ => path.split('.').collect(),
    }
}

impl Field {
    pub(super) fn name(&self) -> String {
        self.path.join(".")
    }

    /// The label of an addition that this removes. The server keeps an addition that a partial update leaves out.
    fn removed_addition(&self) -> Option<&String> {
        let [field, label] = self.path.as_slice() else { return None };
        (field == "labels" && self.value.is_null() && additions::is_label(label)).then_some(label)
    }

    /// The same field with a value, if it is reset although the app lacks it. The server then tells whether it exists.
    pub(super) fn probe(&self, app: &Value) -> Option<Self> {
        let is_absent = self.path.iter().fold(app, |place, part| &place[part]).is_null();
        (self.value.is_null() && is_absent).then(|| Self { path: self.path.clone(), value: false.into() })
    }
}

/// Changes fields of an app as the server shows it. Returns the changed top-level fields, and whether sending only
/// those is enough. It is not for a reset, because Marathon ignores null.
pub(super) fn update(app: &mut Value, fields: &[Field]) -> anyhow::Result<(Map<String, Value>, bool)> {
    let mut has_moved = false;
    for field in fields {
        let name = field.name();
        if let Some((_, other)) = WITHOUT_DEFAULT.iter().find(|(one, _)| *one == name && field.value.is_null()) {
            let remedy = other.map(|other| format!("; write {other}=null")).unwrap_or_default();
            return Err(usage(format!("{name} cannot be reset{remedy}")));
        }
        if field.path.len() > 1 || field.value.is_null() || without_nulls(field.value.clone()) != field.value {
            has_moved |= additions::move_into(app, &field.path[0]);
        }
    }
    let mut changed = changes(app, fields)?;
    // A whole app without a number would keep its number.
    if let Some(instances) = changed.get_mut("instances").filter(|instances| instances.is_null()) {
        *instances = 1.into();
    }
    let removed: Vec<&String> = fields.iter().filter_map(Field::removed_addition).collect();
    let mut kept = app["labels"].as_object().cloned().unwrap_or_default();
    kept.retain(|label, _| additions::is_label(label) && !removed.contains(&label));
    for (key, value) in &changed {
        app[key] = value.clone();
    }
    restore_labels(app, kept);
    let is_enough = !has_moved && removed.is_empty() && !changed.values().any(Value::is_null);
    Ok((changed, is_enough))
}

/// Adds the labels that the app lacks. Labels that are no object stay as they are, so that the server refuses them.
fn restore_labels(app: &mut Value, labels: Map<String, Value>) {
    for (name, value) in labels {
        if (app["labels"].is_null() || app["labels"].is_object()) && app["labels"][&name].is_null() {
            app["labels"][name] = value;
        }
    }
}

/// JSON is taken as what it is, and everything else as a text.
fn value_of(path: &[String], text: &str) -> Value {
    let is_text = matches!(path[0].as_str(), "env" | "labels") && path.len() > 1
        || path.last().is_some_and(|last| TEXTS.contains(&last.as_str()));
    let names_secret = |value: &Value| {
        let is_variable = path.len() == 2 && path[0] == "env";
        is_variable && value.as_object().is_some_and(|fields| fields.keys().eq(["secret"]))
    };
    match json_field(path.last().map_or("", String::as_str), text) {
        Ok(value) if !is_text || value.is_null() || value.is_string() || names_secret(&value) => value,
        _ => Value::String(text.to_owned()),
    }
}

/// What is to be sent to change these fields of a definition: whole top-level fields, for within them nothing is merged.
pub(crate) fn changes(definition: &Value, fields: &[Field]) -> anyhow::Result<Map<String, Value>> {
    let mut changed = Map::new();
    for Field { path, value } in fields {
        let first = &path[0];
        if definition.is_null() && value.is_null() && path.len() == 2 && ["env", "labels"].contains(&first.as_str()) {
            let name = path.join(".");
            return Err(usage(format!(
                "{name}: null removes a value, but a new app has none; for the text, write {name}='\"null\"'"
            )));
        }
        let now = || definition.get(first).cloned().unwrap_or(Value::Null);
        let mut place = changed.entry(first.clone()).or_insert_with(now);
        for (index, part) in path.iter().enumerate().skip(1) {
            if place.is_null() {
                *place = Value::Object(Map::new());
            }
            let whole = path[..index].join(".");
            let object = place.as_object_mut().ok_or_else(|| {
                usage(format!("{}: {whole} has no subfields; give its whole value as JSON", path.join(".")))
            })?;
            place = object.entry(part.clone()).or_insert(Value::Null);
        }
        *place = value.clone();
    }
    Ok(changed.into_iter().map(|(key, value)| (key, without_nulls(value))).collect())
}

/// Marathon knows no null inside of maps such as `env`: what is null is left out.
fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let kept = fields.into_iter().filter(|(_, value)| !value.is_null());
            kept.map(|(key, value)| (key, without_nulls(value))).collect()
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn changed(definition: Value, fields: &[&str]) -> Result<Value, String> {
        let fields = fields.iter().map(|text| text.parse()).collect::<Result<Vec<Field>, _>>()?;
        changes(&definition, &fields).map(Value::Object).map_err(|error| error.to_string())
    }

    #[test]
    fn fields_are_what_they_look_like_unless_they_are_texts() {
        let fields = ["cpus=0.5", "cmd=true", "user=1000", "constraints=[[\"hostname\", \"UNIQUE\"]]", "x=a b=c"];
        let expected = json!({
            "cpus": 0.5, "cmd": "true", "user": "1000", "constraints": [["hostname", "UNIQUE"]], "x": "a b=c",
        });
        assert_eq!(changed(json!({}), &fields), Ok(expected));
        assert!(
            "cpus".parse::<Field>().is_err() && "=1".parse::<Field>().is_err() && "a..b=1".parse::<Field>().is_err()
        );
    }

    #[test]
    fn what_stands_beside_an_inner_field_stays() {
        let app = json!({"cpus": 1, "env": {"A": "1", "B": "2"}, "healthChecks": [{}]});
        let fields = ["env.B=3", "env.C=4", "env.A=null", "container.docker.image=web:1"];
        let expected = json!({"env": {"B": "3", "C": "4"}, "container": {"docker": {"image": "web:1"}}});
        assert_eq!(changed(app.clone(), &fields), Ok(expected));
        assert!(changed(app, &["healthChecks.path=/"]).unwrap_err().contains("healthChecks has no subfields"));
    }

    #[test]
    fn null_resets_additions_that_the_server_shows_as_labels() {
        let updated = |labels: &Value, field: &str| {
            let mut app = json!({"labels": labels});
            let (_, is_enough) = update(&mut app, &[field.parse().unwrap()]).unwrap();
            assert!(!is_enough, "{field}");
            assert_eq!(app["labels"].take(), json!({}), "{field}");
            without_nulls(app)
        };
        let strategy = json!({"PROFFER_CANARY_STEPS": "[{}]", "PROFFER_ROLLBACK_ON_FAILURE": "true"});
        let autoscale = json!({"PROFFER_AUTOSCALE": r#"{"maxInstances": 3, "cpuPercent": 5}"#});
        let once = json!({"PROFFER_RUN_ONCE": "3"});
        for (labels, field, left) in [
            (&strategy, "upgradeStrategy=null", json!({})),
            (&strategy, "upgradeStrategy.canarySteps=null", json!({"upgradeStrategy": {"rollbackOnFailure": true}})),
            (&strategy, r#"upgradeStrategy={"canarySteps": null}"#, json!({"upgradeStrategy": {}})),
            (&autoscale, "autoscale=null", json!({})),
            (&autoscale, "autoscale.cpuPercent=null", json!({"autoscale": {"maxInstances": 3}})),
            (&once, "runOnce=null", json!({})),
            (&once, "runOncePolicy=null", json!({"runOnce": true})),
            (&json!({"PROFFER_EVERY_AGENT": "true"}), "everyAgent=null", json!({})),
            (&autoscale, "labels.PROFFER_AUTOSCALE=null", json!({})),
            (&json!({"PROFFER_PLACEMENT_STRATEGY": "spread"}), "placementStrategy=null", json!({})),
        ] {
            assert_eq!(updated(labels, field), left, "{field}");
        }
        let mut app = json!({"instances": 5});
        assert_eq!(update(&mut app, &["instances=null".parse().unwrap()]).unwrap().0["instances"], 1);
        assert!(update(&mut app, &["uris=null".parse().unwrap()]).unwrap_err().to_string().contains("fetch=null"));
    }

    #[test]
    fn new_labels_keep_the_additions() {
        for (field, labels) in [
            ("labels=null", json!({"PROFFER_EVERY_AGENT": "true"})),
            (r#"labels={"a": "b"}"#, json!({"PROFFER_EVERY_AGENT": "true", "a": "b"})),
            (r#"labels={"PROFFER_EVERY_AGENT": "false"}"#, json!({"PROFFER_EVERY_AGENT": "false"})),
        ] {
            let mut app = json!({"labels": {"PROFFER_EVERY_AGENT": "true", "team": "shop"}});
            update(&mut app, &[field.parse().unwrap()]).unwrap();
            assert_eq!(app["labels"], labels, "{field}");
        }
    }

    #[test]
    fn names_of_variables_may_have_dots() {
        let fields = ["env.server.mode=fast", "env.db.password.secret=db", "env.KEY.secret=key"];
        let expected = json!({"server.mode": "fast", "db.password": {"secret": "db"}, "KEY": {"secret": "key"}});
        assert_eq!(changed(Value::Null, &fields), Ok(json!({"env": expected})));
    }

    #[test]
    fn a_variable_can_name_a_secret_as_in_a_file() {
        let fields = [r#"env.A={"secret":"p"}"#, r#"env.B={"secret":"p","x":1}"#, r#"labels.C={"secret":"p"}"#];
        let expected = json!({
            "env": {"A": {"secret": "p"}, "B": r#"{"secret":"p","x":1}"#}, "labels": {"C": r#"{"secret":"p"}"#},
        });
        assert_eq!(changed(Value::Null, &fields), Ok(expected));
    }

    #[test]
    fn values_stay_as_typed() {
        let fields = [r#"constraints=[["kernel", "IS", 5.10]]"#, "env.A=007", "env.B=", "labels.org.example.v=1.10"];
        let expected = json!({
            "constraints": [["kernel", "IS", "5.10"]], "env": {"A": "007", "B": ""}, "labels": {"org.example.v": "1.10"},
        });
        assert_eq!(changed(Value::Null, &fields), Ok(expected));
        assert!(changed(Value::Null, &["env.A=null"]).unwrap_err().starts_with("env.A: null removes a value"));
    }
}
