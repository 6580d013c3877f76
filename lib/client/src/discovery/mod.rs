//! Finding the servers of a cluster from one address.
//!
//! [`Discovery`] finds the leading master, which lists the other masters and the frameworks. The [`Store`] keeps these
//! lists for the time when the first address no longer answers. `Instances` finds an instance of a framework.
//!
//! **Architecture invariant:** a stored address is only a hint. It is used if its server names the same cluster, and
//! credentials are shown to it under the same checks as to an address that the user gave.
//!
//! **Architecture invariant:** a client that knows its cluster never uses another one. A client that knows none tries the
//! default addresses, but not the servers of another person.

#[cfg(feature = "full")]
mod description;
#[cfg(feature = "full")]
mod instances;
mod known;
mod masters;
mod probe;
mod race;
mod retry;
mod search;
pub mod source;
mod store;

#[cfg(feature = "full")]
pub use description::{Description, Unreachable};
#[cfg(feature = "full")]
pub use instances::{Instances, Wanted};
pub use masters::{DEFAULT_MASTER, Discovery, Election};
pub use probe::{Leader, describe};
pub use retry::{FAILOVER_TIME, NotFound, RESTART_TIME, Retry};
pub use source::Source;
pub use store::{Store, VARIABLE};

use std::sync::{Mutex, MutexGuard, PoisonError};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The items in their order, each only once.
fn distinct<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}
