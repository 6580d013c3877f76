//! A job's placement strategy.

use framework_core::placement::Strategy;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

/// A strategy that JSON has by its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JobStrategy(pub Strategy);

impl Serialize for JobStrategy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.0.name())
    }
}

impl<'de> Deserialize<'de> for JobStrategy {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        name.parse().map(Self).map_err(|error| D::Error::custom(format!("the strategy {error}")))
    }
}
