//! Describes a mistake in a label, and its effect on traffic.

use std::fmt;

/// The effect of a fault on the app's traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Effect {
    /// Traffic flows as if the label were absent.
    Ignored,
    /// The host name or path does not lead to this app.
    RouteLeftOut,
    /// HAProxy does not listen on the service port. The host names still work.
    ListenerLeftOut,
    /// HAProxy listens at the service port only on IPv4.
    Ipv6LeftOut,
    PortLeftOut,
    AppLeftOut,
    TaskLeftOut,
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ignored => "the label is ignored",
            Self::RouteLeftOut => "the route is left out",
            Self::ListenerLeftOut => "the service is only reachable by its host names",
            Self::Ipv6LeftOut => "the service port is only reachable over IPv4",
            Self::PortLeftOut => "the port is left out",
            Self::AppLeftOut => "the app is left out",
            Self::TaskLeftOut => "the task is left out",
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The label's key, escaped for display.
    pub label: String,
    /// The index of the affected port, unless the fault concerns the whole app.
    pub port: Option<u32>,
    pub why: String,
    pub remedy: Remedy,
    pub effect: Effect,
}

/// The advice for the author of a label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// No other value would help, so the advice is to remove the label.
    RemoveLabel(String),
    Other(String),
}

impl Remedy {
    #[must_use]
    pub fn as_str(&self) -> &str {
        match self {
            Self::RemoveLabel(advice) | Self::Other(advice) => advice,
        }
    }
}

impl From<String> for Remedy {
    fn from(advice: String) -> Self {
        Self::Other(advice)
    }
}

impl From<&str> for Remedy {
    fn from(advice: &str) -> Self {
        Self::Other(advice.to_owned())
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct InvalidValue {
    pub(super) why: String,
    pub(super) remedy: Remedy,
}

impl InvalidValue {
    pub(super) fn new(why: impl Into<String>, remedy: impl Into<Remedy>) -> Self {
        Self { why: why.into(), remedy: remedy.into() }
    }
}
