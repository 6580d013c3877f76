//! The contract: what two processes must agree on, generated from the protos beside this crate, and the way from the
//! wire to the vocabulary and back.
//!
//! **Architecture invariant:** wire types stop here. Whoever decides anything sees `proto_types` only; [`convert`] is
//! where what came from outside is validated.

pub mod convert;
pub mod json;
#[cfg(feature = "compile")]
pub mod json_schema;

/// The conversations: `proffer.v1`.
#[expect(clippy::all, clippy::allow_attributes, reason = "generated; the protos document every field")]
pub mod v1 {
    include!("../generated/proffer.v1.rs.in");
}

/// What is stored: `proffer.storage.v1`.
pub mod storage {
    /// Version 1 of it.
    #[expect(clippy::large_enum_variant, reason = "generated")]
    pub mod v1 {
        include!("../generated/proffer.storage.v1.rs.in");
    }
}

/// The descriptors of all protos, encoded, for gRPC reflection.
#[cfg(feature = "compile")]
pub const DESCRIPTORS: &[u8] = include_bytes!("../generated/descriptors.bin");
