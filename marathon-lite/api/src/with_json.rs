//! Keeps the JSON from which a value was read.

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeOwned, Error},
};
use serde_json::{Value, json};

/// A value with its JSON. Commands read the value and print the JSON, which also has the fields that they do not know.
#[derive(Debug, Clone)]
pub struct WithJson<T> {
    pub value: T,
    pub json: Value,
}

impl<T: Serialize> WithJson<T> {
    pub fn new(value: T) -> Self {
        Self { json: json!(value), value }
    }
}

impl<T> Serialize for WithJson<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for WithJson<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let value = T::deserialize(&json).map_err(D::Error::custom)?;
        Ok(Self { value, json })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificates::{Certificate, CertificateState};

    #[test]
    fn fields_and_values_of_a_later_release_are_kept() {
        let sent = json!({"host": "example.org", "state": "revoked", "issuer": {"name": "a"}});
        let certificate = WithJson::<Certificate>::deserialize(&sent).unwrap();
        assert_eq!(certificate.value.state, CertificateState::Other("revoked".to_owned()));
        assert_eq!(json!(certificate), sent);
    }
}
