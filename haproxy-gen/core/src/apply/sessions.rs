//! Reads the answer to `show sess`, which has one line for each session.

use super::{
    ServerKey, Unreadable,
    response::{divide, marked},
};
use std::collections::BTreeSet;

const COMMAND: &str = "show sess";

/// The question to which [`servers_in_use`] reads the answer.
#[must_use]
pub fn sessions_question() -> String {
    marked([COMMAND.to_owned()])
}

/// The servers that sessions refer to. This includes sessions that wait to retry, which `show stat` does not count.
///
/// # Errors
/// If the answer is cut off.
pub fn servers_in_use(answer: &str) -> Result<BTreeSet<ServerKey>, Unreadable> {
    let sessions =
        divide(answer).next().ok_or_else(|| Unreadable { command: COMMAND, why: "it is cut off".to_owned() })?;
    Ok(sessions.lines().filter_map(parse_session).map(|(_, server)| server).collect())
}

/// The commands that end the sessions with these servers. An old worker refuses `shutdown sessions server`.
#[must_use]
pub fn shutdown_commands(sessions: &str, servers: &BTreeSet<ServerKey>) -> Vec<String> {
    let sessions = sessions.lines().filter_map(parse_session);
    sessions.filter(|(_, server)| servers.contains(server)).map(|(id, _)| format!("shutdown session {id}")).collect()
}

/// The id and the server of a session.
fn parse_session(line: &str) -> Option<(&str, ServerKey)> {
    let field = |name| line.split(' ').find_map(|word| word.strip_prefix(name)).map(str::to_owned);
    let id = line.split_once(": ")?.0;
    let is_id = id.strip_prefix("0x").is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
    is_id.then_some((id, ServerKey { backend: field("be=")?, server: field("srv=")? }))
}
