//! The master's answer to the question why something waits.

use std::borrow::Cow;

/// Reasons, the weightiest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The gist in one line.
    pub summary: String,
    /// The reasons.
    pub reasons: Vec<ReasonLine>,
}

/// One reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReasonLine {
    /// For programs.
    pub code: Cow<'static, str>,
    /// For people, with numbers.
    pub message: String,
    /// How many agents it concerns; 0: it is not about agents.
    pub agents: u32,
}
