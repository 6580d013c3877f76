//! Gives the ranks of Intel's `mpirun` the variables of their own agent.
//!
//! That `mpirun` overwrites each rank's environment with its own, and no variable turns that off. But `I_MPI_GTOOL` names
//! a command to run in front of each rank. So each agent provides a wrapper that puts its own values back.

use super::host_files::write_once;
use crate::process::inherited::LOCAL;
use batch_api::slurm::Variables;
use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::Path,
};

/// In a job without Slurm's conventions: tells another agent the values that it has to replace, as JSON.
const FIRST_VARIABLES: &str = "PROFFER_FIRST_VARIABLES";

/// The corrections are in a variable instead of this file, because they include the task's credential.
const WRAPPER: &str = r#"#!/bin/sh
eval "$PROFFER_RANK_CORRECTIONS"
unset PROFFER_RANK_CORRECTIONS PROFFER_RANK_WRAPPER
shift
exec "$@"
"#;

/// Whether this shell line starts a proxy of Intel's `mpirun`.
pub(crate) fn starts_proxy(line: &str) -> bool {
    line.contains("hydra_bstrap_proxy")
}

/// The variable that the remote shell adds for a proxy in a job without Slurm's conventions, which sends no environment.
pub(crate) fn for_proxy(line: &str, mut first: Variables) -> Option<(String, String)> {
    let has_sandbox_as_home = first.get("HOME") == first.get("PROFFER_SANDBOX");
    first.retain(|name, _| LOCAL.contains(&name.as_str()) || name == "HOME" && has_sandbox_as_home);
    let text = serde_json::to_string(&first).ok().filter(|_| starts_proxy(line))?;
    Some((FIRST_VARIABLES.to_owned(), text))
}

/// Adds the wrapper if [`for_proxy`] has asked for it.
pub(crate) fn add_requested_wrapper(variables: &mut Variables, directory: &Path) -> io::Result<()> {
    let Some(first) = variables.remove(FIRST_VARIABLES) else { return Ok(()) };
    add_wrapper(variables, &serde_json::from_str(&first)?, directory)
}

/// Writes the wrapper into `directory`, and adds it to the proxy's variables. `first` has those of `mpirun`.
pub(crate) fn add_wrapper(variables: &mut Variables, first: &Variables, directory: &Path) -> io::Result<()> {
    let path = directory.join("rank-wrapper");
    write_once(&path, WRAPPER)?;
    fs::set_permissions(&path, Permissions::from_mode(0o700))?;
    let corrections = corrections(first, variables).map_err(io::Error::other)?;
    variables.insert("PROFFER_RANK_CORRECTIONS".to_owned(), corrections);
    variables.insert("PROFFER_RANK_WRAPPER".to_owned(), path.display().to_string());
    Ok(())
}

/// Shell code that replaces the first agent's values by this agent's. Other values come from `-genv`, and stay.
fn corrections(first: &Variables, own: &Variables) -> Result<String, shlex::QuoteError> {
    let mut lines = Vec::new();
    for (name, value) in first {
        let correction = match own.get(name) {
            Some(own) if own == value => continue,
            Some(own) => format!("export {name}={}", shlex::try_quote(own)?),
            None => format!("unset {name}"),
        };
        lines.push(format!("[ \"${name}\" != {} ] || {correction}", shlex::try_quote(value)?));
    }
    Ok(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    fn variables(pairs: &[(&str, &str)]) -> Variables {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn only_the_values_of_the_first_agent_are_replaced() {
        let first = variables(&[("SANDBOX", "/first's"), ("GPUS", "0"), ("DEVICE", "eth0")]);
        let mut own = variables(&[("SANDBOX", "/own $x"), ("GPUS", "1")]);
        let directory = tempfile::tempdir().unwrap();
        add_wrapper(&mut own, &first, directory.path()).unwrap();
        let mut rank = Command::new("sh");
        rank.args([&own["PROFFER_RANK_WRAPPER"], "--", "sh", "-c", r#"echo "$SANDBOX,$GPUS,${DEVICE-none}""#]);
        let output = rank.envs(&own).envs(&first).env("GPUS", "7").output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "/own $x,7,none\n");
    }
}
