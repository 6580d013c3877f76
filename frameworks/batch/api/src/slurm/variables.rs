//! The names of the variables that a job's supervisors and steps read.

use access::token;
use std::collections::BTreeMap;

pub type Variables = BTreeMap<String, String>;

/// The variable that lists a job's agents as `host:port:tasks`, separated by commas.
pub const STEP_HOSTS: &str = "PROFFER_STEP_HOSTS";

pub const STEP_KEY: &str = "PROFFER_STEP_KEY";

/// How a key begins if the job's ports only speak TLS.
pub const SECURED_KEY: &str = "tls-";

pub const SUPERVISED: &str = "PROFFER_SUPERVISED";

/// The variable with the job's seconds between SIGTERM and SIGKILL.
pub const STEP_GRACE: &str = "PROFFER_STEP_GRACE";

/// Whether a variable holds a token. Jobs and steps never take those along: they are stored, and may run as another user.
#[must_use]
pub fn is_credential(name: &str) -> bool {
    [token::VARIABLE, token::TASK_VARIABLE].contains(&name) || (name.starts_with("PROFFER_") && name.ends_with("_JOIN"))
}

pub fn repeated(counts: impl IntoIterator<Item = u32>) -> String {
    let counts: Vec<u32> = counts.into_iter().collect();
    let groups = counts.chunk_by(u32::eq).map(|same| match same {
        [one] => one.to_string(),
        _ => format!("{}(x{})", same[0], same.len()),
    });
    groups.collect::<Vec<_>>().join(",")
}
