//! `FIELD=VALUE`: single fields of a definition on the command line.

use super::apply::parse::json_field;
use crate::usage;
use serde_json::{Map, Value};
use std::str::FromStr;

/// Fields that are texts, whatever they look like; so is everything in `env` and `labels`.
const TEXTS: [&str; 6] = ["cmd", "executor", "id", "image", "role", "user"];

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
        // The name of a label may have dots.
        let parts_max = if path.starts_with("labels.") { 2 } else { usize::MAX };
        let path: Vec<String> = path.splitn(parts_max, '.').map(str::to_owned).collect();
        if path.iter().any(String::is_empty) {
            return Err(format!("{text:?}: the field name before = is missing"));
        }
        Ok(Self { value: value_of(&path, value), path })
    }
}

/// JSON is taken as what it is, and everything else as a text.
fn value_of(path: &[String], text: &str) -> Value {
    let is_text = matches!(path[0].as_str(), "env" | "labels") && path.len() > 1
        || path.last().is_some_and(|last| TEXTS.contains(&last.as_str()));
    match json_field(path.last().map_or("", String::as_str), text) {
        Ok(value) if !is_text || value.is_null() || value.is_string() => value,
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
    fn values_stay_as_typed() {
        let fields = [r#"constraints=[["kernel", "IS", 5.10]]"#, "env.A=007", "env.B=", "labels.org.example.v=1.10"];
        let expected = json!({
            "constraints": [["kernel", "IS", "5.10"]], "env": {"A": "007", "B": ""}, "labels": {"org.example.v": "1.10"},
        });
        assert_eq!(changed(Value::Null, &fields), Ok(expected));
        assert!(changed(Value::Null, &["env.A=null"]).unwrap_err().starts_with("env.A: null removes a value"));
    }
}
