//! The master's answer to the question why something waits.

use std::borrow::Cow;

/// The reasons why something waits.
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
    /// The reason with its numbers, as text for users.
    pub message: String,
    /// The number of agents to which the reason applies, or 0 if it is not about agents.
    pub agents: u32,
}
