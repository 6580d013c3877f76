//! Calls the master's dry runs, for commands and for frameworks.

use proffer_proto::{convert::status::is_unknown_call, v1::rehearsal_service_client::RehearsalServiceClient};
use tonic::{Status, transport::Channel};

/// The largest answer of the master: moves of about 200,000 tasks.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// A client of the master's dry runs. It uses the service's old name, which masters of 0.2 know too.
#[must_use]
pub fn client(channel: Channel) -> RehearsalServiceClient<Channel> {
    RehearsalServiceClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX)
}

/// Says so if a call failed because the master is of an earlier release.
#[must_use]
pub fn explain_old_master(status: Status) -> Status {
    match is_unknown_call(&status) {
        true => Status::failed_precondition("the master is too old for dry runs; upgrade the master"),
        false => status,
    }
}
