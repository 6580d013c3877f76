//! Reads definitions in JSON and YAML so that values stay as they were typed.

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, DeserializeSeed, Error, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Map, Value, value::RawValue};
use std::{fmt, marker::PhantomData};

/// The fields whose entries are variables or labels.
const MAPS: [&str; 3] = ["env", "environment", "labels"];

/// The documents of a file with this ending in lower case, which is empty for standard input.
pub fn read(text: &str, ending: &str) -> Result<Vec<Value>, String> {
    let text = text.trim_start_matches('\u{feff}');
    if ending != "json" && !["{", "[", "//", "/*"].iter().any(|start| text.trim_start().starts_with(start)) {
        return yaml(text);
    }
    let parsed = serde_json::Deserializer::from_str(text).into_iter::<Typed<JsonPart>>();
    let error = match parsed.map(|document| document.map(|typed| typed.0)).collect::<Result<Vec<Value>, _>>() {
        Ok(documents) => return Ok(documents),
        Err(error) => error,
    };
    let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
    let (before, rest) = line.split_at_checked(error.column().saturating_sub(1)).unwrap_or((line, ""));
    if rest.starts_with("//") || rest.starts_with("/*") || ending == "json" && rest.starts_with('#') {
        let line = error.line();
        return Err(format!(
            "line {line} has a comment, but JSON allows none; remove it, or write YAML with # comments"
        ));
    }
    // YAML would read a forgotten value as null.
    let lacks_value = before.trim_end().ends_with("\":") && rest.starts_with([',', '}']);
    match ending {
        "yaml" | "yml" => yaml(text),
        _ if ending == "json" || lacks_value => Err(error.to_string()),
        // YAML in flow style also starts with a bracket.
        _ => yaml(text).map_err(|why| format!("it is neither JSON ({error}) nor YAML ({why})")),
    }
}

/// The JSON value of a field of this name.
pub fn json_field(name: &str, text: &str) -> serde_json::Result<Value> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let value = Node::<JsonPart>::at(Place::of(name)).deserialize(&mut deserializer)?;
    deserializer.end().map(|()| value)
}

/// The documents of a text in YAML; empty ones are none. Only `true` and `false` are no texts: commands may be called `yes`.
fn yaml(text: &str) -> Result<Vec<Value>, String> {
    let options = serde_saphyr::options! { strict_booleans: true, with_snippet: false };
    let read = serde_saphyr::from_multiple_with_options::<Typed<YamlPart>>(text, options);
    let read = read.map_err(|error| error.render_with_formatter(&serde_saphyr::UserMessageFormatter))?;
    let documents: Vec<Value> = read.into_iter().map(|typed| typed.0).collect();
    match documents.iter().find_map(without_value) {
        Some(path) => Err(format!("{path} has no value; write \"\" for an empty one, or remove it")),
        None => Ok(documents),
    }
}

/// The path of the first variable or label that is null. The server leaves these out.
#[must_use]
pub fn without_value(value: &Value) -> Option<String> {
    match value {
        Value::Array(elements) => elements
            .iter()
            .enumerate()
            .find_map(|(index, element)| Some(format!("({index}){}", without_value(element)?))),
        Value::Object(fields) => fields.iter().find_map(|(key, value)| {
            let inner = match value.as_object().filter(|_| MAPS.contains(&key.as_str())) {
                Some(entries) => format!("/{}", entries.iter().find(|(_, entry)| entry.is_null())?.0),
                None => without_value(value)?,
            };
            Some(format!("/{key}{inner}"))
        }),
        _ => None,
    }
}

/// A part of a constraint. The server compares it as text, so `5.10` must not become the number 5.1.
trait Part: DeserializeOwned {
    fn as_typed(&self) -> Value;
}

type YamlPart = Option<String>;
type JsonPart = Box<RawValue>;

impl Part for YamlPart {
    fn as_typed(&self) -> Value {
        self.clone().map_or(Value::Null, Value::String)
    }
}

impl Part for JsonPart {
    fn as_typed(&self) -> Value {
        match serde_json::from_str::<Value>(self.get()) {
            Ok(value) if !value.is_number() => value,
            _ => Value::String(self.get().to_owned()),
        }
    }
}

/// A document whose constraints are read as `P`.
struct Typed<P>(Value, PhantomData<P>);

impl<'de, P: Part> Deserialize<'de> for Typed<P> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Node::<P>::at(Place::Other).deserialize(deserializer).map(|value| Self(value, PhantomData))
    }
}

/// Where a value stands in a document.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Constraints,
    /// A list in an app, and an object in a pod.
    Constraint,
    Other,
}

impl Place {
    fn of(field: &str) -> Self {
        if field == "constraints" { Self::Constraints } else { Self::Other }
    }
}

/// Reads one value.
struct Node<P>(Place, PhantomData<P>);

impl<P> Node<P> {
    const fn at(place: Place) -> Self {
        Self(place, PhantomData)
    }
}

impl<'de, P: Part> DeserializeSeed<'de> for Node<P> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de, P: Part> Visitor<'de> for Node<P> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value that JSON can hold")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        if value.is_finite() { Ok(value.into()) } else { Err(E::custom("a number must be finite")) }
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let mut elements = Vec::new();
        loop {
            let element = match self.0 {
                Place::Constraint => list.next_element::<P>()?.map(|part| part.as_typed()),
                Place::Constraints => list.next_element_seed(Self::at(Place::Constraint))?,
                Place::Other => list.next_element_seed(Self::at(Place::Other))?,
            };
            let Some(element) = element else { return Ok(Value::Array(elements)) };
            elements.push(element);
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(key) = object.next_key::<String>()? {
            if fields.contains_key(&key) {
                return Err(A::Error::custom(format!("the field {key} appears twice")));
            }
            let value = match self.0 {
                Place::Constraint => object.next_value::<P>()?.as_typed(),
                Place::Constraints | Place::Other => object.next_value_seed(Self::at(Place::of(&key)))?,
            };
            fields.insert(key, value);
        }
        Ok(Value::Object(fields))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn texts_of_yaml_stay_texts() {
        let values = yaml("cmd: yes\nenv: {A: \"1\", B: off}\ncpus: 0.5\nmem: 32\n").unwrap();
        assert_eq!(values, [json!({"cmd": "yes", "env": {"A": "1", "B": "off"}, "cpus": 0.5, "mem": 32})]);
    }

    #[test]
    fn values_of_constraints_stay_as_typed() {
        // All words of up to four of these letters: numbers in every notation, and words that nearly are.
        let mut words = vec!["True".to_owned(), "-0".to_owned(), "1".repeat(30)];
        let mut last = vec![String::new()];
        for _ in 0..4 {
            last =
                last.iter().flat_map(|word| "01.ex+_".chars().map(move |letter| format!("{word}{letter}"))).collect();
            words.extend(last.clone());
        }
        let list = |form: &str, words: &[String]| words.iter().map(|word| form.replace('@', word)).collect::<Vec<_>>();
        let read = |constraints: Vec<String>, ending: &str| {
            let text = format!("{{\"constraints\": [{}]}}", constraints.join(", "));
            let constraints = read(&text, ending).unwrap()[0]["constraints"].as_array().unwrap().clone();
            let value = |one: &Value| one.get(2).or(one.get("value")).unwrap().as_str().unwrap().to_owned();
            constraints.iter().map(value).collect::<Vec<_>>()
        };
        assert_eq!(read(list("[a, IS, @]", &words), "yaml"), words);
        assert_eq!(read(list("{fieldName: a, operator: IS, value: @}", &words), ""), words);
        words.retain(|word| serde_json::from_str::<Value>(word).is_ok());
        assert_eq!(read(list(r#"["a", "IS", @]"#, &words), "json"), words);

        let shared = "a: &all {constraints: [[k, IS, 5.10], [k, IS, ''], [k, CLUSTER, ~]]}\nb: {<<: *all, cpus: 1.50}";
        let constraints = json!([["k", "IS", "5.10"], ["k", "IS", ""], ["k", "CLUSTER", null]]);
        assert_eq!(yaml(shared).unwrap()[0]["b"], json!({"constraints": constraints, "cpus": 1.5}));
    }

    #[test]
    fn a_document_reads_the_same_however_it_was_saved() {
        for (text, endings) in [
            ("{id: /a, cpus: 1}", &["", "yaml", "txt"][..]),
            ("\u{feff}# note\r\nid: /a\r\n\r\ncpus: 1\r\n", &["", "yml"]),
            ("\u{feff}{\"id\": \"/a\",\r\n\t\"cpus\": 1}\r\n", &["", "json", "yaml"]),
            ("{\"id\": \"/a\", # note\n \"cpus\": 1}", &["", "yaml"]),
        ] {
            for ending in endings {
                assert_eq!(read(text, ending).unwrap(), [json!({"id": "/a", "cpus": 1})], "{text} {ending}");
            }
        }
    }

    #[test]
    fn a_message_names_the_cause() {
        for (text, ending, cause) in [
            ("// note\n{\"id\": \"/a\"}", "json", "line 1 has a comment"),
            ("# note\n{\"id\": \"/a\"}", "json", "line 1 has a comment"),
            ("/* note */ {\"id\": \"/a\"}", "", "line 1 has a comment"),
            ("{\"id\": \"/ä\",\r\n \"cpus\": 1 // note\r\n}", "", "line 2 has a comment"),
            ("{\"id\": \"/a\", \"cpus\": }", "", "expected value at line 1"),
            ("{\"cpus\": 1, \"cpus\": 2}", "json", "the field cpus appears twice"),
            ("env: {V: }", "yaml", "/env/V has no value"),
            ("apps:\n- labels:\n    a:\n", "", "/apps(0)/labels/a has no value"),
            ("containers: [{environment: {V: ~}}]", "", "/containers(0)/environment/V has no value"),
        ] {
            let error = read(text, ending).unwrap_err();
            assert!(error.contains(cause), "{text}: {error}");
        }
    }
}
