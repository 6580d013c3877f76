//! Classic Swarm's constraints and affinities, such as `constraint:zone==a` and `affinity:container!=~web*`.

use crate::{Node, Refusal};
use regex::{Regex, RegexBuilder};
use serde_json::Value;
use std::fmt;

/// The prefix of each kind in the environment, and the label that holds a JSON list of them.
const KINDS: [(&str, &str); 2] =
    [("constraint:", "com.docker.swarm.constraints"), ("affinity:", "com.docker.swarm.affinities")];

const CONDITIONS_MAX: usize = 64;
const CONDITION_BYTES_MAX: usize = 1024;
const COMPILED_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    /// About the agent.
    pub(crate) constraints: Vec<Condition>,
    /// About the containers and images on the agent.
    pub(crate) affinities: Vec<Condition>,
}

#[derive(Debug, Clone)]
pub(crate) struct Condition {
    /// As the user wrote it, with the prefix.
    text: String,
    /// In lower case.
    pub(crate) key: String,
    pub(crate) is_negated: bool,
    /// A wish only orders the agents.
    pub(crate) is_wish: bool,
    pub(crate) pattern: Pattern,
}

/// Letter case never matters.
#[derive(Debug, Clone)]
pub(crate) enum Pattern {
    /// In lower case.
    Exact(String),
    Regex(Regex),
}

impl Conditions {
    /// Reads the conditions in the body of a `create`. Those in `Env` move to the labels.
    pub fn take(body: &mut Value) -> Result<Self, Refusal> {
        let mut lines = Vec::new();
        for (prefix, label) in KINDS {
            let mut listed: Vec<String> = match body["Labels"][label].as_str() {
                None => Vec::new(),
                Some(text) => serde_json::from_str(text).map_err(|_| {
                    Refusal::Invalid(format!(r#"the label {label} must be a JSON list such as ["zone==a"]"#))
                })?,
            };
            let labelled = listed.len();
            if let Some(variables) = body.get_mut("Env").and_then(Value::as_array_mut) {
                let condition = |variable: &Value| Some(variable.as_str()?.strip_prefix(prefix)?.to_owned());
                listed.extend(variables.iter().filter_map(condition));
                variables.retain(|variable| condition(variable).is_none());
            }
            if listed.len() > labelled {
                if !body["Labels"].is_object() {
                    body["Labels"] = Value::Object(serde_json::Map::new());
                }
                body["Labels"][label] = Value::from(listed.as_slice()).to_string().into();
            }
            lines.extend(listed.iter().map(|condition| format!("{prefix}{condition}")));
        }
        Self::parse(lines.iter().map(String::as_str))
    }

    /// Reads the lines that begin with `constraint:` or `affinity:`, and skips the others.
    pub fn parse<'a>(lines: impl IntoIterator<Item = &'a str>) -> Result<Self, Refusal> {
        let mut conditions = Self::default();
        for line in lines {
            if let Some(rest) = line.strip_prefix(KINDS[0].0) {
                conditions.constraints.push(Condition::parse(line, rest)?);
            } else if let Some(rest) = line.strip_prefix(KINDS[1].0) {
                conditions.affinities.push(Condition::parse(line, rest)?);
            }
            if conditions.constraints.len() + conditions.affinities.len() > CONDITIONS_MAX {
                return Err(Refusal::Invalid(format!(
                    "at most {CONDITIONS_MAX} constraints and affinities are allowed"
                )));
            }
        }
        Ok(conditions)
    }

    pub(crate) fn unmet_constraint(&self, node: &Node) -> Option<&Condition> {
        self.constraints.iter().find(|constraint| !constraint.is_wish && !constraint.holds_on(node))
    }

    pub(crate) fn unmet_wishes(&self, node: &Node) -> usize {
        self.constraints.iter().filter(|constraint| constraint.is_wish && !constraint.holds_on(node)).count()
    }
}

impl Condition {
    fn parse(text: &str, expression: &str) -> Result<Self, Refusal> {
        if text.len() > CONDITION_BYTES_MAX {
            return Err(Refusal::Invalid(format!("a constraint or affinity has at most {CONDITION_BYTES_MAX} bytes")));
        }
        let invalid = |why: &str| Refusal::Invalid(format!("{text} is invalid: {why}"));
        let operator = ["==", "!="].into_iter().filter_map(|operator| expression.find(operator)).min();
        let (key, rest) = expression.split_at(operator.ok_or_else(|| invalid("write KEY==VALUE or KEY!=VALUE"))?);
        let is_wish = rest[2..].starts_with('~');
        let key = key.trim();
        let value = rest[2 + usize::from(is_wish)..].trim();
        if key.is_empty() || value.is_empty() {
            return Err(invalid("it needs a key and a value"));
        }
        let pattern = Pattern::parse(value).map_err(|error| invalid(&error.to_string()))?;
        Ok(Self { text: text.to_owned(), key: key.to_lowercase(), is_negated: rest.starts_with('!'), is_wish, pattern })
    }

    fn holds_on(&self, node: &Node) -> bool {
        values_of(node, &self.key).iter().any(|value| self.pattern.matches(value)) != self.is_negated
    }
}

/// The values that a constraint's key has on an agent.
fn values_of(node: &Node, key: &str) -> Vec<String> {
    let info = &node.engine.info;
    let of_engine = |field: &str| info[field].as_str().map(str::to_owned);
    let known = match key {
        "node" => return vec![node.hostname.clone(), node.id.to_string()],
        "region" => node.info.region.clone(),
        "zone" => node.info.zone.clone(),
        "ostype" => of_engine("OSType"),
        "storagedriver" => of_engine("Driver"),
        "kernelversion" => of_engine("KernelVersion"),
        "operatingsystem" => of_engine("OperatingSystem"),
        _ => None,
    };
    let attributes = node.info.attributes.0.iter().filter(|attribute| attribute.name.eq_ignore_ascii_case(key));
    let labels = info["Labels"].as_array().into_iter().flatten().filter_map(|label| label.as_str()?.split_once('='));
    let labels = labels.filter(|(name, _)| name.eq_ignore_ascii_case(key)).map(|(_, value)| value.to_owned());
    known.into_iter().chain(attributes.map(|attribute| attribute.value.to_string())).chain(labels).collect()
}

impl Pattern {
    fn parse(value: &str) -> Result<Self, regex::Error> {
        let expression = match value.strip_prefix('/').and_then(|rest| rest.strip_suffix('/')) {
            Some(expression) => expression.to_owned(),
            None if value.contains('*') => {
                format!("^{}$", value.split('*').map(regex::escape).collect::<Vec<_>>().join(".*"))
            }
            None => return Ok(Self::Exact(value.to_lowercase())),
        };
        RegexBuilder::new(&expression).case_insensitive(true).size_limit(COMPILED_BYTES_MAX).build().map(Self::Regex)
    }

    pub(crate) fn matches(&self, value: &str) -> bool {
        match self {
            Self::Exact(exact) => value.to_lowercase() == *exact,
            Self::Regex(regex) => regex.is_match(value),
        }
    }
}

impl PartialEq for Condition {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Condition {}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Lists the conditions that are not just wishes.
impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let required = self.constraints.iter().chain(&self.affinities).filter(|condition| !condition.is_wish);
        f.write_str(&required.map(|condition| condition.text.as_str()).collect::<Vec<_>>().join(" and "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    #[test]
    fn conditions_move_from_the_environment_to_the_labels() {
        let mut body = json!({
            "Env": ["A=1", "constraint:zone==a", "affinity:container!=~web*"],
            "Labels": {"com.docker.swarm.constraints": r#"["node!=n1"]"#},
        });
        let conditions = Conditions::take(&mut body).unwrap();
        assert_eq!(conditions.to_string(), "constraint:node!=n1 and constraint:zone==a");
        let labels = json!({
            "com.docker.swarm.constraints": r#"["node!=n1","zone==a"]"#,
            "com.docker.swarm.affinities": r#"["container!=~web*"]"#,
        });
        assert_eq!(body, json!({"Env": ["A=1"], "Labels": labels}));
        assert_eq!(Conditions::take(&mut body), Ok(conditions));
    }

    #[test]
    fn patterns_ignore_letter_case() {
        let matches = |pattern: &str, value: &str| Pattern::parse(pattern).unwrap().matches(value);
        assert!(matches("Node1", "nODE1") && !matches("node", "node1"));
        assert!(matches("n*.a", "N12.a") && !matches("n*.a", "n12xa") && !matches("n*", "an"));
        assert!(matches("/de[12]/", "NODE2") && !matches("/^de/", "node"));
    }

    #[test]
    fn errors_name_the_condition() {
        for line in ["constraint:zone=a", "constraint:==a", "affinity:image==~", "constraint:node==/(/"] {
            let message = Conditions::parse([line]).unwrap_err().to_string();
            assert!(message.starts_with(&format!("{line} is invalid: ")), "{message}");
        }
        let refusal = Conditions::take(&mut json!({"Labels": {"com.docker.swarm.affinities": "a==b"}})).unwrap_err();
        assert!(refusal.to_string().contains("com.docker.swarm.affinities must be a JSON list"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_text_panics(text in "[a=!~/*(ä ]{0,8}") {
            let variable = format!("constraint:{text}");
            for mut body in [json!({"Env": [variable, 1], "Labels": text}), json!([text]), json!({"Env": text})] {
                let _ = Conditions::take(&mut body);
            }
        }
    }
}
