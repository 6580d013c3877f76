//! The stored state of named frameworks.

use crate::{
    convert::{Invalid, field_path::FieldPath},
    v1,
};
use proto_types::stored_state::{Changes, KEY_BYTES_MAX, VALUE_BYTES_MAX};

pub(crate) fn changes(wire: Vec<v1::StateEntry>, at: &FieldPath<'_>) -> Result<Changes, Invalid> {
    let mut changes = Changes::default();
    for (index, v1::StateEntry { key, value }) in wire.into_iter().enumerate() {
        if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
            let message = format!("has {} bytes, but a key must have 1 to {KEY_BYTES_MAX}", key.len());
            return Err(at.index(index).field("key").invalid(message));
        }
        if let Some(bytes) = value.as_ref().map(Vec::len).filter(|bytes| *bytes > VALUE_BYTES_MAX) {
            let message = format!("the value of {key:?} has {bytes} bytes, but at most {VALUE_BYTES_MAX} are allowed");
            return Err(at.index(index).field("value").invalid(message));
        }
        changes.0.insert(key, value.map(Into::into));
    }
    Ok(changes)
}

pub(crate) fn changes_to_wire(changes: &Changes) -> Vec<v1::StateEntry> {
    let entries = changes.0.iter();
    entries.map(|(key, value)| v1::StateEntry { key: key.clone(), value: value.as_deref().map(Into::into) }).collect()
}
