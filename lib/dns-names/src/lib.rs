//! The rules for names in the cluster's DNS domain. The master decides with them which tasks get a name, and the name
//! server builds its zone with them.

mod labels;
mod name;

pub use labels::{RESERVED, is_reserved_label, sanitize};
pub use name::{Name, NameError};
