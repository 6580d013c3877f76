//! Explains a framework's schedulers. The explanation names the active scheduler, the standbys, and the last request
//! that the master rejected.

use super::line;
use crate::{Master, frameworks::Framework, problems::names};
use proto_types::{
    scheduling::ReasonLine,
    stored_state::STATE_BYTES_MAX,
    wording::{bytes, count, span},
};
use std::time::Duration;

/// How long an explanation mentions a framework's last rejected launch or reservation. An older rejection is unlikely
/// to be the reason why the framework launches nothing now.
const REJECTION_SHOWN_FOR: Duration = Duration::from_secs(600);

impl Master {
    pub(super) fn explain_rejection(&self, framework: &Framework) -> Option<ReasonLine> {
        let last = framework.last_rejection.as_ref()?;
        let ago = self.now.monotonic.since(last.at);
        let message = format!("its {} was rejected {} ago: {}", last.what, span(ago), last.reason);
        (ago < REJECTION_SHOWN_FOR).then(|| line("rejected", message, 0))
    }
}

pub(super) fn explain_named(framework: &Framework) -> Vec<ReasonLine> {
    let Some(named) = framework.named_view(0) else { return Vec::new() };
    let active = match framework.is_connected() {
        true => format!("its active scheduler runs on {}", framework.info.hostname),
        false => "it has no active scheduler".to_owned(),
    };
    let standbys = match named.standbys.len() {
        0 => "no standby".to_owned(),
        number => {
            format!("{} on {}", count(number as u64, "standby"), names(named.standbys.iter().map(String::as_str)))
        }
    };
    let state = format!("its stored state has {} of at most {}", bytes(named.state_bytes), bytes(STATE_BYTES_MAX));
    vec![line("schedulers", format!("{active}, and it has {standbys}"), 0), line("state", state, 0)]
}
