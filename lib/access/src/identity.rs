//! A caller whose credential was checked.

use crate::{Limits, OWNER, Permission, Permissions, name_of};
use proto_types::{Principal, TaskKey, principal::Kind};
use std::fmt;

/// The Unix user of tasks that name none, on a cluster that gives owners no ids. Everybody may run tasks as this user.
pub const NOBODY: &str = "nobody";

/// The user as whom a login node calls the masters. Its own token may only sign those of users.
pub const LOGIN_NODE_USER: &str = "proffer-login-node";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The kind, a colon and the name, such as `user:alice`; or `anonymous`.
    pub principal: Principal,
    pub kind: Kind,
    pub permissions: Permissions,
    /// The Unix user of its tasks that name none. None only on clusters that ask for no credentials: there, such tasks
    /// run as the agent's user.
    pub unix_user: Option<String>,
    pub limits: Limits,
    /// The task whose credential this is. It has no permissions; each server lets it reach its own job or app.
    pub task: Option<TaskKey>,
    /// Some users who can grant every permission, for refusals.
    pub administrators: Vec<String>,
    /// Whether the cluster gives each user and group its own Unix id.
    pub separates_users: bool,
    /// Whether it only stands for a removed user at the Docker front, and so owns none of their tasks.
    pub is_for_leftovers: bool,
}

/// A refusal for want of a permission. It names the principal, the permission and who can grant it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Forbidden(pub String);

impl Identity {
    /// A caller without a credential where one is needed. It may do nothing.
    #[must_use]
    pub fn anonymous() -> Self {
        Self {
            principal: Principal::anonymous(),
            kind: Kind::Anonymous,
            permissions: Permissions::default(),
            unix_user: Some(NOBODY.to_owned()),
            limits: Limits::NONE,
            task: None,
            administrators: Vec::new(),
            separates_users: false,
            is_for_leftovers: false,
        }
    }

    /// A caller without a credential where none is needed. It may do everything.
    #[must_use]
    pub fn unchecked() -> Self {
        Self { permissions: Permissions::all(), unix_user: None, ..Self::anonymous() }
    }

    /// A principal of this kind and name, without permissions. A name that is too long for a principal is cut.
    #[must_use]
    pub fn new(kind: Kind, name: &str) -> Self {
        Self { principal: Principal::of(kind, name), kind, ..Self::anonymous() }
    }

    #[must_use]
    pub fn of_task(task: TaskKey) -> Self {
        let name = format!("{}:{}", task.framework, task.task);
        Self { limits: Limits::USUAL, task: Some(task), ..Self::new(Kind::Task, &name) }
    }

    /// The principal without its kind, such as `alice` or `sam~2`. No two users ever have the same.
    #[must_use]
    pub fn id(&self) -> &str {
        self.principal.name()
    }

    /// The name under which a user is managed, such as `sam`. For other kinds it is the id.
    #[must_use]
    pub fn name(&self) -> &str {
        if self.kind == Kind::User { name_of(self.id()) } else { self.id() }
    }

    /// Whether it is a login node that acts for itself.
    #[must_use]
    pub fn is_login_node(&self) -> bool {
        self.kind == Kind::User && self.id() == LOGIN_NODE_USER
    }

    /// Whether this caller needed no credential: the server is `--insecure`, or the cluster has no users yet.
    #[must_use]
    pub fn is_unchecked(&self) -> bool {
        self.kind == Kind::Anonymous && self.unix_user.is_none()
    }

    #[must_use]
    pub fn may(&self, permission: &Permission) -> bool {
        let is_own_user = |user: &String| user == NOBODY || user == OWNER || self.unix_user.as_ref() == Some(user);
        matches!(permission, Permission::RunAs(user) if is_own_user(user)) || self.permissions.include(permission)
    }

    pub fn require(&self, permission: &Permission) -> Result<(), Forbidden> {
        if self.may(permission) { Ok(()) } else { Err(self.lacks(permission)) }
    }

    /// Checks that it may run code under the Unix ids of other owners. Operators can enter their tasks anyway.
    pub fn require_ids_of_others(&self) -> Result<(), Forbidden> {
        let needed = Permission::RunAs(OWNER.to_owned());
        let is_allowed = self.permissions.include(&needed) || self.may(&Permission::Operate);
        if is_allowed { Ok(()) } else { Err(self.lacks(&needed)) }
    }

    pub fn require_all(&self, permissions: &Permissions) -> Result<(), Forbidden> {
        let missing: Permissions = permissions.iter().filter(|permission| !self.may(permission)).cloned().collect();
        if missing == Permissions::default() { Ok(()) } else { Err(self.lacks(&missing)) }
    }

    #[must_use]
    pub fn lacks(&self, permission: &dyn fmt::Display) -> Forbidden {
        let who = match &self.administrators[..] {
            [] => "an administrator".to_owned(),
            names => format!("an administrator ({})", names.join(", ")),
        };
        let remedy = match self.kind {
            // The user may come from a login node, and have no entry yet.
            Kind::User if self.unix_user.as_deref() == Some(self.name()) => {
                format!("{who} can grant it: proffer user change {0} --unix-user {0} --may '{permission}'", self.name())
            }
            Kind::User => format!("{who} can grant it: proffer user change {} --may '{permission}'", self.name()),
            Kind::Service => {
                let all = format!("{},{permission}", self.permissions);
                let command = format!("proffer token create service --may '{}'", all.trim_start_matches(','));
                format!("{who} can create a token with this permission: {command}")
            }
            Kind::Task => format!("a task can only access its own job or app; {who} can add a user for the task"),
            Kind::Agent | Kind::Master | Kind::Anonymous => format!("{who} can add a user with this permission"),
        };
        Forbidden(format!("{} lacks the permission {permission}; {remedy}", self.principal))
    }

    /// Whether something that was allowed to the earlier identity may be refused to this one, or run as another user.
    #[must_use]
    pub fn is_less_than(&self, earlier: &Self) -> bool {
        self.principal != earlier.principal
            || self.unix_user != earlier.unix_user
            || self.permissions.lack(&earlier.permissions).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_principal_the_permission_and_who_can_grant_it() {
        let joe = Identity { administrators: vec!["ann".to_owned()], ..Identity::new(Kind::User, "joe") };
        assert_eq!(
            joe.require(&Permission::Jobs).unwrap_err().0,
            "user:joe lacks the permission jobs; an administrator (ann) can grant it: proffer user change joe --may 'jobs'"
        );
    }

    #[test]
    fn everybody_may_run_as_nobody_and_as_their_own_user() {
        let joe = Identity { unix_user: Some("joe".to_owned()), ..Identity::new(Kind::User, "joe") };
        let may = |user: &str| joe.may(&Permission::RunAs(user.to_owned()));
        assert_eq!((may("nobody"), may("joe"), may("root"), may("0")), (true, true, false, false));
    }

    #[test]
    fn a_refusal_names_all_that_is_missing_and_a_service_keeps_what_it_has() {
        let dns = Identity { permissions: "view".parse().unwrap(), ..Identity::new(Kind::Service, "dns") };
        let why = dns.require_all(&"view,jobs,run-as:ann,run-as:nobody".parse().unwrap()).unwrap_err().0;
        assert!(why.contains("permission jobs,run-as:ann;") && why.ends_with("'view,jobs,run-as:ann'"), "{why}");
    }
}
