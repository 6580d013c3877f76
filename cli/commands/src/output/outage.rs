//! Tells the user of a command that waits without a limit when its server goes away.

use proffer_client::outage::{Outage, Verdict};
use std::time::Instant;

/// Records a failed attempt, and prints one line for each outage. `server` may end with the cause.
pub(crate) fn report(outage: &mut Outage, server: &str) {
    if outage.record_failure(Instant::now()) == Verdict::Begins {
        eprintln!("proffer: lost the connection to {server}; reconnecting");
    }
}
