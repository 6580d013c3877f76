//! Decides which host names need a certificate from the ACME server, and when to order it.

mod labels;
mod list;
mod problems;
mod renewals;

pub use list::{CertificateState, ListedCertificate};
pub use renewals::{Issued, Renewals};

pub(crate) use labels::check;

#[cfg(test)]
mod tests;
