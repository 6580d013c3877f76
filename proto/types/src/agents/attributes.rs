//! An agent's attributes, such as `rack:r1;zone:a;cores:8;ports:[1-9]`.

use crate::resources::{Ranges, Scalar};
use std::fmt;

/// The name of the attribute that holds the version of the agent's Docker engine. The agent sets it at startup if the
/// engine answers.
///
/// An agent may have an engine but lack the attribute. The engine may have started later, or the agent may be of
/// release 0.2.
pub const DOCKER_ENGINE: &str = "docker-engine";

/// The name of an attribute that an agent sets if its tasks use a particular DNS server. The attribute's value is the
/// IP address of that server.
pub const RESOLVER: &str = "proffer-resolver";

/// The value of an attribute.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AttributeValue {
    /// A number.
    Scalar(Scalar),
    /// A set of numbers, as ranges.
    Ranges(Ranges),
    /// Any other text.
    Text(String),
}

/// One attribute of an agent. Several attributes may have the same name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Attribute {
    /// The attribute's name.
    pub name: String,
    /// The attribute's value.
    pub value: AttributeValue,
}

/// All attributes of an agent, in the order in which the agent lists them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Attributes(pub Vec<Attribute>);

impl Attributes {
    /// The values of all attributes with this name.
    pub fn named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a AttributeValue> {
        self.0.iter().filter(move |attribute| attribute.name == name).map(|attribute| &attribute.value)
    }
}

impl fmt::Display for AttributeValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Scalar(scalar) => scalar.fmt(f),
            Self::Ranges(ranges) => ranges.fmt(f),
            Self::Text(text) => f.write_str(text),
        }
    }
}

impl fmt::Display for Attributes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, attribute) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ";" };
            write!(f, "{separator}{}:{}", attribute.name, attribute.value)?;
        }
        Ok(())
    }
}
