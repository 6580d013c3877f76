//! The kinds of principals. Only this module knows that a principal is written as its kind, a colon and its name.

use crate::{Principal, ids::ID_BYTES_MAX};
use std::fmt;

/// The kind of a principal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A caller without a credential, whatever name it claims.
    Anonymous,
    /// A person, or a program with a person's token.
    User,
    /// One of the cluster's own servers: marathon-lite, the batch framework, the server for the Docker API, haproxy-gen
    /// or the DNS server. This does not mean a service that a user deploys.
    Service,
    /// An agent.
    Agent,
    /// A master.
    Master,
    /// A task of a job, an app or another framework.
    Task,
}

impl Kind {
    /// The kind's name in principals and tokens.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Anonymous => "anonymous",
            Self::User => "user",
            Self::Service => "service",
            Self::Agent => "agent",
            Self::Master => "master",
            Self::Task => "task",
        }
    }

    /// Returns the kind that has this name. Letter case does not matter.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let kinds = [Self::Anonymous, Self::User, Self::Service, Self::Agent, Self::Master, Self::Task];
        kinds.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name))
    }

    /// Whether principals of this kind join the cluster and have certificates.
    #[must_use]
    pub const fn is_machine(self) -> bool {
        matches!(self, Self::Service | Self::Agent | Self::Master)
    }

    /// Splits the text of a principal into its kind and its name. A text without a known kind is anonymous.
    #[must_use]
    pub fn split(principal: &str) -> (Self, &str) {
        let parts = principal.split_once(':').and_then(|(kind, name)| Some((Self::named(kind)?, name)));
        parts.unwrap_or((Self::Anonymous, principal))
    }

    /// Returns the kind of a principal that is given as text.
    #[must_use]
    pub fn of(principal: &str) -> Self {
        Self::split(principal).0
    }

    /// Returns the name in `principal` if the principal is of this kind. For example, `Kind::User` finds `alice` in
    /// `user:alice`, but returns `None` for `agent:n1`.
    #[must_use]
    pub fn name_in(self, principal: &str) -> Option<&str> {
        let (kind, name) = Self::split(principal);
        (kind == self).then_some(name)
    }

    /// Formats the principal with this kind and name as `kind:name`, the form that messages and records use.
    #[must_use]
    pub fn join(self, name: &str) -> String {
        format!("{self}:{name}")
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl Principal {
    /// The principal of a caller that has not identified itself.
    #[must_use]
    pub fn anonymous() -> Self {
        Self::new(Kind::Anonymous.name()).expect("the word is an id")
    }

    /// Creates a principal. A name that is too long is truncated. If the name is invalid for any other reason, the
    /// result is the anonymous principal.
    #[must_use]
    pub fn of(kind: Kind, name: &str) -> Self {
        let text = kind.join(name);
        Self::new(&text[..text.floor_char_boundary(ID_BYTES_MAX)]).unwrap_or_else(|_| Self::anonymous())
    }

    /// The principal's kind.
    #[must_use]
    pub fn kind(&self) -> Kind {
        Kind::of(self.as_str())
    }

    /// The principal's name, such as `alice`.
    #[must_use]
    pub fn name(&self) -> &str {
        Kind::split(self.as_str()).1
    }

    /// If the principal is a user, returns the user's name without the kind, such as `alice`. The `owner` fields of
    /// tasks and demands contain names in this form.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        Kind::User.name_in(self.as_str())
    }

    /// Whether the principal is one of the cluster's own services. Only these services may say which user owns a task.
    #[must_use]
    pub fn is_service(&self) -> bool {
        self.kind() == Kind::Service
    }

    /// Whether the principal was authenticated with a credential.
    #[must_use]
    pub fn is_verified(&self) -> bool {
        self.kind() != Kind::Anonymous
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_kind_makes_a_principal_verified() {
        let task = Principal::of(Kind::Task, "framework:task");
        assert_eq!((task.kind(), task.name(), task.user()), (Kind::Task, "framework:task", None));
        assert_eq!(Principal::of(Kind::User, "ann").user(), Some("ann"));
        for claimed in ["anonymous", "ann", "team:ann"] {
            let principal = Principal::new(claimed).unwrap();
            assert_eq!((principal.is_verified(), principal.name()), (false, claimed));
        }
    }
}
