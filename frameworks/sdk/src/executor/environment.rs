//! Reads the settings that the agent passes to an executor.

use proto_types::{ExecutorId, FrameworkId};
use std::{env, path::PathBuf};

/// The settings that the agent passes to an executor in environment variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Environment {
    /// The agent's Unix socket: `PROFFER_AGENT_SOCKET`.
    pub socket: PathBuf,
    /// The id of the executor's framework: `PROFFER_FRAMEWORK_ID`.
    pub framework: FrameworkId,
    /// The executor's id: `PROFFER_EXECUTOR_ID`.
    pub executor: ExecutorId,
    /// The token that authenticates the executor to the agent: `PROFFER_EXECUTOR_TOKEN`.
    pub token: String,
    /// The executor's sandbox directory: `PROFFER_SANDBOX`.
    pub sandbox: PathBuf,
}

/// A required environment variable is missing or invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name} {message}; an executor must be started by an agent")]
pub struct InvalidEnvironment {
    /// The variable's name.
    pub name: &'static str,
    /// What is wrong with the variable.
    pub message: String,
}

impl Environment {
    /// Reads the settings from this process's environment.
    ///
    /// # Errors
    /// A variable is missing or invalid.
    pub fn read() -> Result<Self, InvalidEnvironment> {
        Self::read_from(|name| env::var(name).ok())
    }

    fn read_from(variable: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidEnvironment> {
        let get = |name: &'static str| {
            let message = "is not set".to_owned();
            variable(name).filter(|value| !value.is_empty()).ok_or(InvalidEnvironment { name, message })
        };
        let framework = "PROFFER_FRAMEWORK_ID";
        let executor = "PROFFER_EXECUTOR_ID";
        let invalid =
            |name, error: proto_types::ids::InvalidId| InvalidEnvironment { name, message: error.to_string() };
        Ok(Self {
            socket: get("PROFFER_AGENT_SOCKET")?.into(),
            framework: FrameworkId::new(get(framework)?).map_err(|error| invalid(framework, error))?,
            executor: ExecutorId::new(get(executor)?).map_err(|error| invalid(executor, error))?,
            token: get("PROFFER_EXECUTOR_TOKEN")?,
            sandbox: get("PROFFER_SANDBOX")?.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_variable_is_named() {
        let error = Environment::read_from(|_| None).unwrap_err();
        assert_eq!(error.to_string(), "PROFFER_AGENT_SOCKET is not set; an executor must be started by an agent");
        let environment = Environment::read_from(|name| Some(format!("x-{name}"))).unwrap();
        assert_eq!(environment.executor.as_str(), "x-PROFFER_EXECUTOR_ID");
    }
}
