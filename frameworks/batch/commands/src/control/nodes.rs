//! `scontrol update NodeName=…`.

use super::scontrol::keyword;
use crate::{BatchClient, Failure, outage::Call, report::nodes};
use batch_api::{Changed, NodeUpdate, WantedState, slurm::hostlist};
use reqwest::Method;

const SETTINGS: [&str; 3] = ["nodename", "state", "reason"];

fn read(words: &[String]) -> Result<NodeUpdate, Failure> {
    let mut update = NodeUpdate::default();
    for word in words {
        let (name, value) = word.split_once('=').ok_or_else(|| {
            Failure::Other(format!("{word} needs a value: NAME=VALUE; put a reason of several words in quotes"))
        })?;
        match keyword(name, &SETTINGS) {
            Some("nodename") => value.trim().clone_into(&mut update.nodes),
            Some("state") => update.state = Some(state(value)?),
            Some(_) => update.reason = Some(value.trim_matches('"').to_owned()),
            None => {
                return Err(Failure::Other(format!(
                    "Update of {name} is not supported for nodes; Proffer supports State and Reason"
                )));
            }
        }
    }
    if update.state.is_none() && update.reason.is_none() {
        return Err(Failure::Other("update needs State or Reason for a node".to_owned()));
    }
    Ok(update)
}

fn state(value: &str) -> Result<WantedState, Failure> {
    match keyword(value.trim(), &["drain", "down", "resume", "undrain", "idle"]) {
        Some("drain") => Ok(WantedState::Drain),
        Some("down") => Ok(WantedState::Down),
        Some(_) => Ok(WantedState::Resume),
        None => Err(Failure::Other(format!(
            "Invalid node state {value}; Proffer supports DRAIN, DOWN, RESUME, UNDRAIN and IDLE"
        ))),
    }
}

/// Changes the state of agents, and returns the exit code.
pub(super) async fn update(client: &BatchClient, words: &[String]) -> Result<i32, Failure> {
    let update = read(words)?;
    proffer_client::purpose::state("update node");
    let body = serde_json::to_value(&update).map_err(|error| Failure::Other(error.to_string()))?;
    let answer = client.ask_below::<Changed>("nodes", Method::POST, &["update"], &[], Some(&body)).await;
    answer.map_err(|refusal| Failure::from(refusal).during(Call::Update))?;
    if update.state == Some(WantedState::Resume) {
        warn_if_still_out(client, &update.nodes).await;
    }
    Ok(0)
}

/// The master has states of its own, which this command does not change.
async fn warn_if_still_out(client: &BatchClient, list: &str) {
    let mut out = nodes::fetch(client).await.unwrap_or_default();
    let names = hostlist::expand(list).unwrap_or_default();
    let is_all = list.eq_ignore_ascii_case("all");
    out.retain(|node| node.reason_text().is_some() && (is_all || names.iter().any(|name| nodes::is_named(node, name))));
    if !out.is_empty() {
        eprintln!(
            "scontrol: warning: the master still keeps jobs away from {}; see `proffer agents`",
            nodes::host_list(&out)
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_line(line: &str) -> Result<NodeUpdate, String> {
        read(&line.split('|').map(str::to_owned).collect::<Vec<_>>()).map_err(|error| error.to_string())
    }

    #[test]
    fn settings_are_read_in_any_case_and_order() {
        let reason = Some("fan=bad, again".to_owned());
        let drain = NodeUpdate { nodes: "n[1-2]".to_owned(), state: Some(WantedState::Drain), reason };
        assert_eq!(read_line("state=Drain|REASON=\"fan=bad, again\"|node=n[1-2]"), Ok(drain));
        assert_eq!(read_line("NodeName=a|State=UNDRAIN").unwrap().state, Some(WantedState::Resume));
        for (line, word) in [
            ("NodeName=a|State=POWER_UP", "POWER_UP"),
            ("NodeName=a|Weight=3", "Weight"),
            ("NodeName=a|Reason=bad|disk", "quotes"),
            ("NodeName=a", "State or Reason"),
        ] {
            assert!(read_line(line).unwrap_err().contains(word), "{line}");
        }
    }
}
