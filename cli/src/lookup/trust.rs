//! Decides which frameworks may tell a command where to send the caller's requests.

use access::Kind;

/// Whether the owner of a framework may choose where the caller sends a request. A user could name another server, or
/// redirect to one that trusts the caller's machine. Principals have no kind on a cluster without credentials.
pub(crate) fn is_trusted(principal: &str) -> bool {
    matches!(Kind::of(principal), Kind::Anonymous | Kind::Service)
}
