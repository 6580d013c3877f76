//! Checks a JSON body against a table of fields.

use super::Denied;
use ::access::{Forbidden, Identity, Permission, tasks::is_harmless};
use proto_types::container::EngineOption;
use serde_json::{Map, Value};

/// Labels that begin like this tell the front and the agents whose a container is.
pub const RESERVED_LABELS: &str = "proffer.";

/// The most characters of a value that a refusal repeats.
const SHOWN_MAX: usize = 120;

/// Rules, each with the names of its fields, separated by white space. Other fields need `privileged`.
pub(super) type Fields = &'static [(&'static str, Rule)];

#[derive(Clone, Copy)]
pub(super) enum Rule {
    Allowed,
    Privileged,
    /// Needs `privileged` even if it is an empty list.
    PrivilegedUnlessNull,
    /// Allowed with one of these texts.
    OneOf(&'static [&'static str]),
    /// Allowed if the value passes this test, or each item of a list does.
    If(fn(&Value) -> bool),
    /// Allowed where tasks may use this option of the engine.
    Option(&'static str),
    /// An object that is allowed with these keys.
    Keys(&'static [&'static str]),
    /// Never sent to the engine.
    Removed,
    Labels,
    Object(Fields),
    /// An object whose keys the user chooses, and whose values are objects.
    Map(Fields),
    /// A list of objects, each of which must pass the test too.
    List(Fields, fn(&Value) -> bool),
}

pub(super) fn body(caller: &Identity, body: &[u8], fields: Fields) -> Result<Value, Denied> {
    let mut body = serde_json::from_slice(body)
        .map_err(|error| Denied::Invalid(format!("the request's body is not valid JSON: {error}")))?;
    if !matches!(body, Value::Object(_)) {
        return Err(Denied::Invalid("the request's body must be a JSON object".to_owned()));
    }
    Check { caller, is_privileged: caller.may(&Permission::Privileged) }.object("", &mut body, fields)?;
    Ok(body)
}

/// The refusal of a field that needs `privileged`.
pub(super) fn unprivileged(caller: &Identity, field: &str, value: &Value) -> Denied {
    let part: String = format!("{field}={value}").chars().take(SHOWN_MAX).collect();
    let lacks = caller.lacks(&Permission::Privileged);
    Denied::Forbidden(Forbidden(format!("{part} may give access to the agent's machine: {lacks}")))
}

struct Check<'a> {
    caller: &'a Identity,
    is_privileged: bool,
}

impl Check<'_> {
    fn object(&self, path: &str, object: &mut Value, fields: Fields) -> Result<(), Denied> {
        let Some(object) = as_object(path, object)? else { return Ok(()) };
        for (key, mut value) in std::mem::take(object) {
            let (name, rule) = find(fields, &key).unwrap_or((&key, Rule::Privileged));
            let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
            // The engine would read the Kelvin sign as a k.
            if !name.is_ascii() {
                return Err(Denied::Invalid(format!("{path} is not a field of Docker's API")));
            }
            self.field(&path, &mut value, rule)?;
            // Clients send every field that they know. An empty one that is not listed could still have a meaning.
            let is_removed = matches!(rule, Rule::Removed) || matches!(rule, Rule::Privileged) && !self.is_privileged;
            if !is_removed && object.insert(name.to_owned(), value).is_some() {
                return Err(Denied::Invalid(format!("{path} is given twice")));
            }
        }
        Ok(())
    }

    fn field(&self, path: &str, value: &mut Value, rule: Rule) -> Result<(), Denied> {
        match rule {
            Rule::Allowed | Rule::Removed => Ok(()),
            Rule::Privileged => self.require(path, value, is_unset(value)),
            Rule::PrivilegedUnlessNull => self.require(path, value, value.is_null()),
            Rule::OneOf(texts) => self.each(path, value, |one| one.as_str().is_some_and(|text| texts.contains(&text))),
            Rule::If(test) => self.each(path, value, test),
            Rule::Option(name) => self.each(path, value, |one| is_allowed_option(name, one)),
            Rule::Keys(keys) => self.each(path, value, |one| {
                one.as_object().is_some_and(|one| one.keys().all(|key| keys.contains(&&**key)))
            }),
            Rule::Labels => remove_reserved_labels(path, value),
            Rule::Object(fields) => self.object(path, value, fields),
            Rule::Map(fields) => as_object(path, value)?
                .into_iter()
                .flatten()
                .try_for_each(|(key, one)| self.object(&format!("{path}.{key}"), one, fields)),
            Rule::List(fields, test) => match value {
                Value::Null => Ok(()),
                Value::Array(items) => items.iter_mut().try_for_each(|item| {
                    self.object(path, item, fields)?;
                    self.require(path, item, test(item))
                }),
                _ => Err(Denied::Invalid(format!("{path} must be a list"))),
            },
        }
    }

    fn each(&self, path: &str, value: &Value, test: impl Fn(&Value) -> bool) -> Result<(), Denied> {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        items.iter().try_for_each(|item| self.require(path, item, item.is_null() || item == "" || test(item)))
    }

    fn require(&self, path: &str, value: &Value, is_allowed: bool) -> Result<(), Denied> {
        if is_allowed || self.is_privileged { Ok(()) } else { Err(unprivileged(self.caller, path, value)) }
    }
}

fn find<'a>(fields: Fields, key: &str) -> Option<(&'a str, Rule)> {
    fields.iter().find_map(|(names, rule)| {
        names.split_ascii_whitespace().find(|name| name.eq_ignore_ascii_case(key)).map(|name| (name, *rule))
    })
}

fn as_object<'a>(path: &str, value: &'a mut Value) -> Result<Option<&'a mut Map<String, Value>>, Denied> {
    match value {
        Value::Null => Ok(None),
        Value::Object(object) => Ok(Some(object)),
        _ => Err(Denied::Invalid(format!("{path} must be an object"))),
    }
}

fn remove_reserved_labels(path: &str, value: &mut Value) -> Result<(), Denied> {
    // docker-py sends an empty list for no labels.
    if is_unset(value) {
        *value = Value::Object(Map::new());
    }
    if let Some(labels) = as_object(path, value)? {
        labels.retain(|key, _| !key.starts_with(RESERVED_LABELS));
    }
    Ok(())
}

pub(super) fn is_allowed_option(name: &str, value: &Value) -> bool {
    is_harmless(&EngineOption { name: name.to_owned(), value: value.as_str().unwrap_or_default().to_owned() })
}

pub(super) fn is_unset(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(is_set) => !is_set,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}
