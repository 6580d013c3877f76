//! How well this agent can keep the owners of tasks apart.

use crate::{AgentError, Options};
use agent_executor::{
    host::{private_tmp, users},
    layout::Layout,
};
use proto_types::capabilities::{Capabilities, Capability};
use std::{fs, io};

/// Notes the flags for executors, which outlive the agent, and returns the agent's capabilities.
pub(crate) fn prepare(options: &Options, layout: &Layout) -> Result<Capabilities, AgentError> {
    let is_root = users::own() == 0;
    let has_namespaces = is_root && private_tmp::is_possible();
    if options.private_tmp && !has_namespaces {
        let problem = "the agent needs root with CAP_SYS_ADMIN for this".to_owned();
        return Err(AgentError::Option { option: "--private-tmp", problem });
    }
    for (path, is_set) in [(layout.private_tmp(), options.private_tmp), (layout.shared_user(), options.shared_user)] {
        let noted = if is_set { fs::write(&path, "") } else { fs::remove_file(&path) };
        if let Some(error) = noted.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            return Err(AgentError::Option { option: "--dir", problem: format!("{}: {error}", path.display()) });
        }
    }
    let of_machine = [is_root.then_some(Capability::SwitchesUsers), has_namespaces.then_some(Capability::PrivateTmp)];
    Ok(Capabilities::AGENT.iter().chain(of_machine.into_iter().flatten()).collect())
}
