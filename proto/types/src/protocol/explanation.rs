//! The master's explanation of why a framework or a task is waiting.

use std::borrow::Cow;

/// The reasons why a framework or a task is waiting.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Explanation {
    /// A summary in one line.
    pub summary: String,
    /// The reasons, the most important first.
    pub reasons: Vec<ReasonLine>,
}

/// One reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReasonLine {
    /// The reason's code, on which programs can branch.
    pub code: Cow<'static, str>,
    /// The reason as text for users, including the relevant numbers.
    pub message: String,
    /// The number of agents to which the reason applies, or 0 if the reason is not about agents.
    pub agents: u32,
}
