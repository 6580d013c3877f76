//! The rules for the names and values of resources. They apply to the text form and to the protocol.

use super::{Ranges, ResourceName, Resources, Scalar, Value};
use crate::ids::{InvalidId, validate_id};

/// Why a text is not a valid resource name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidName {
    /// The name breaks a rule that also holds for ids.
    #[error(transparent)]
    Id(#[from] InvalidId),
    /// The name contains a character that is a delimiter in the text form of resources.
    #[error("contains {0:?}; brackets, ';', ':' and spaces are not allowed")]
    Character(char),
}

/// Checks the name of a resource.
///
/// # Errors
/// The first rule that the name breaks.
pub fn validate_name(text: &str) -> Result<(), InvalidName> {
    validate_id(text)?;
    match text.chars().find(|c| matches!(c, '(' | ')' | '[' | ']' | '{' | '}' | ';' | ':') || c.is_whitespace()) {
        Some(character) => Err(InvalidName::Character(character)),
        None => Ok(()),
    }
}

/// Whether a text may be an item of a set resource. An item must not be empty, and must not begin or end with a space.
/// It must not contain control characters, commas, semicolons or braces.
#[must_use]
pub fn is_item(text: &str) -> bool {
    !text.is_empty()
        && text.trim() == text
        && !text.contains(|c: char| matches!(c, ',' | ';' | '{' | '}') || c.is_control())
}

impl Ranges {
    /// The first range that reaches outside the valid ports, 1 to 65535.
    #[must_use]
    pub fn beyond_ports(&self) -> Option<(u64, u64)> {
        self.iter().find(|(start, end)| *start == 0 || *end > u64::from(u16::MAX))
    }
}

impl ResourceName {
    /// If this amount is so implausible that it must be a mistake, returns an explanation for the user.
    ///
    /// For example, the protocol expects memory in thousandths of a MiB. A client that sends 512 and means 512 MiB asks
    /// for only 0.512 MiB.
    #[must_use]
    pub fn mistaken(&self, amount: Scalar) -> Option<String> {
        let milli = amount.milli();
        match self {
            Self::Mem | Self::Disk if Scalar::ZERO < amount && amount < Scalar::from_units(1) => Some(format!(
                "{self}:{amount} is less than 1 MiB; for {milli} MiB, write {self}:{milli}, or {} as scalar_milli",
                milli * 1000
            )),
            Self::Gpus if !milli.is_multiple_of(1000) => {
                Some(format!("{self}:{amount} is not a whole number; one GPU is {self}:1, or 1000 as scalar_milli"))
            }
            _ => None,
        }
    }
}

impl Resources {
    /// Checks each amount with [`ResourceName::mistaken`], and returns the explanation for the first implausible
    /// amount.
    #[must_use]
    pub fn mistaken(&self) -> Option<String> {
        self.iter().find_map(|resource| match resource.value {
            Value::Scalar(amount) => resource.kind.name.mistaken(amount),
            _ => None,
        })
    }

    /// The name of the first resource whose amount exceeds [`Scalar::MAX`]. That can happen when valid inputs are added
    /// up.
    #[must_use]
    pub fn beyond_max(&self) -> Option<&super::ResourceName> {
        self.iter()
            .find(|resource| matches!(resource.value, Value::Scalar(amount) if amount > Scalar::MAX))
            .map(|resource| &resource.kind.name)
    }
}
