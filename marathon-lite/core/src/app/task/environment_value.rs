//! Values of environment variables.

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EnvironmentValue {
    Plain(String),
    /// What the secret of this name (in `secrets`) holds.
    Secret(String),
}
