//! The body of an answer that refuses something.

use serde::{Deserialize, Serialize};

/// The body of a refusal. Marathon's clients print it unchanged, so its fields have Marathon's order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ErrorBody {
    pub message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<Details>,
    /// The deployments that are in the way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<Identified>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Details {
    Text(String),
    List(Vec<Detail>),
    /// Another server has sent its details in another form. The message is still worth showing.
    Other(serde_json::Value),
}

/// The mistakes at one place of a request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Detail {
    /// The place, such as `/container/volumes(0)/mode`.
    pub path: String,
    pub errors: Vec<String>,
    /// The allowed values, if the field takes only certain words. Marathon does not list them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allowed: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identified {
    pub id: String,
}

impl ErrorBody {
    /// The mistakes of the request, if the body lists any.
    #[must_use]
    pub fn listed_details(&self) -> &[Detail] {
        match &self.details {
            Some(Details::List(details)) => details,
            Some(Details::Text(_) | Details::Other(_)) | None => &[],
        }
    }

    /// `{"message": …}`.
    #[must_use]
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), details: None, deployments: Vec::new() }
    }

    /// The same with the parser's own words.
    #[must_use]
    pub fn explained(message: impl Into<String>, details: impl Into<String>) -> Self {
        Self { details: Some(Details::Text(details.into())), ..Self::new(message) }
    }

    /// The same with a list of mistakes. Marathon writes an empty list into answers about things that do not exist.
    #[must_use]
    pub fn detailed(message: impl Into<String>, details: Vec<Detail>) -> Self {
        Self { details: Some(Details::List(details)), ..Self::new(message) }
    }

    /// The same with the ids of the deployments that are in the way.
    #[must_use]
    pub fn locked<'a>(message: impl Into<String>, deployments: impl IntoIterator<Item = &'a str>) -> Self {
        let deployments = deployments.into_iter().map(|id| Identified { id: id.to_owned() }).collect();
        Self { deployments, ..Self::new(message) }
    }

    /// Removes the lists of allowed values, which Marathon's bodies lack.
    pub fn remove_allowed_values(&mut self) {
        if let Some(Details::List(details)) = &mut self.details {
            for detail in details {
                detail.allowed.clear();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_marathons_order() {
        let detail = |path: &str, error: &str, allowed: &[&str]| Detail {
            path: path.into(),
            errors: vec![error.into()],
            allowed: allowed.iter().map(|word| (*word).to_owned()).collect(),
        };
        let text = |body: ErrorBody| serde_json::to_string(&body).unwrap();
        assert_eq!(text(ErrorBody::new("x")), r#"{"message":"x"}"#);
        assert_eq!(text(ErrorBody::explained("x", "y")), r#"{"message":"x","details":"y"}"#);
        assert_eq!(text(ErrorBody::detailed("x", Vec::new())), r#"{"message":"x","details":[]}"#);
        assert_eq!(
            text(ErrorBody::detailed("x", vec![detail("/cpus", "e", &[]), detail("/mode", "f", &["RO", "RW"])])),
            r#"{"message":"x","details":[{"path":"/cpus","errors":["e"]},{"path":"/mode","errors":["f"],"allowed":["RO","RW"]}]}"#
        );
        assert_eq!(text(ErrorBody::locked("x", ["d-1"])), r#"{"message":"x","deployments":[{"id":"d-1"}]}"#);
    }
}
