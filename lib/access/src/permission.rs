//! One permission, its text, and what it includes.

use proto_types::{Role, ids::InvalidRole};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

/// Stands for every role and for every Unix user.
const ALL: &str = "*";

/// The longest path or Unix user in a permission, in bytes.
const SCOPE_BYTES_MAX: usize = 255;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Permission {
    /// See all agents, frameworks, tasks, apps, jobs and metrics, but no environments and no files.
    View,
    /// Drain agents, set roles, end others' tasks, read their files, manage tokens and users, and read the audit log.
    Operate,
    /// Run a framework in this role or a role below it. `*`: in any role.
    Framework(String),
    /// Change the apps in this group and the groups below it. The path begins with a slash.
    Deploy(String),
    /// Submit jobs, and see and change one's own.
    Jobs,
    /// See and change everybody's jobs.
    AllJobs,
    /// Use the Docker API, and see and change one's own containers, networks and volumes.
    Docker,
    /// Run tasks as this Unix user. `*`: as any, also root.
    RunAs(String),
    /// Give tasks access to their machine: privileged containers, mounts, devices, capabilities and local files.
    Privileged,
    /// As a load balancer, fetch the certificates of apps with their keys.
    TlsKeys,
}

/// Why a text is no permission.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPermission {
    #[error(
        "{0:?} is not a permission; use view, operate, framework:ROLE, deploy:/PATH, jobs, jobs:all, docker, \
         run-as:USER, privileged, tls-keys, or one of the sets viewer, developer, operator and administrator"
    )]
    Unknown(String),
    #[error("{permission:?} is not a permission: {why}")]
    Scope { permission: String, why: InvalidScope },
}

/// What is wrong with the part of a permission behind its colon.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidScope {
    #[error("name a role, as in framework:research, or framework:* for all")]
    NoRole,
    #[error("the role {0}")]
    Role(InvalidRole),
    #[error("name a group, as in deploy:/shop, or deploy:/ for all")]
    Group,
    #[error("name a Unix user, as in run-as:www-data, or run-as:* for all")]
    UnixUser,
}

impl Permission {
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Framework(own), Self::Framework(role)) => own == ALL || is_within(role, own),
            (Self::Deploy(own), Self::Deploy(path)) => own == "/" || is_within(path, own),
            (Self::RunAs(own), Self::RunAs(user)) => own == ALL || own == user,
            (Self::AllJobs, Self::Jobs) | (Self::Operate, Self::View) | (Self::Privileged, Self::TlsKeys) => true,
            _ => self == other,
        }
    }

    /// The smallest permission that can be granted and includes this path. A secret's name may be no group's name.
    #[must_use]
    pub fn to_deploy(path: &str) -> Self {
        let wanted = Self::Deploy(path.to_owned());
        let groups = std::iter::successors(Some(path), |path| path.rsplit_once('/').map(|(group, _)| group));
        let smallest = groups.filter_map(|group| deploy(group).ok()).find(|one| one.includes(&wanted));
        smallest.unwrap_or_else(|| Self::Deploy("/".to_owned()))
    }
}

fn is_within(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl FromStr for Permission {
    type Err = InvalidPermission;

    fn from_str(text: &str) -> Result<Self, InvalidPermission> {
        let text = text.trim();
        let (name, scope) = text.split_once(':').unwrap_or((text, ""));
        let read = match (name.to_ascii_lowercase().replace('_', "-").as_str(), scope) {
            ("view", "") => Ok(Self::View),
            ("operate", "") => Ok(Self::Operate),
            ("jobs", "") => Ok(Self::Jobs),
            ("jobs", all) if all == ALL || all.eq_ignore_ascii_case("all") => Ok(Self::AllJobs),
            ("docker", "") => Ok(Self::Docker),
            ("privileged", "") => Ok(Self::Privileged),
            ("tls-keys", "") => Ok(Self::TlsKeys),
            ("framework", role) => framework(role),
            ("deploy", path) => deploy(path),
            ("run-as", user) => run_as(user),
            _ => return Err(InvalidPermission::Unknown(shortened(text))),
        };
        read.map_err(|why| InvalidPermission::Scope { permission: shortened(text), why })
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(80).collect()
}

fn framework(role: &str) -> Result<Permission, InvalidScope> {
    if role.is_empty() {
        return Err(InvalidScope::NoRole);
    }
    Role::new(role).map(|_| Permission::Framework(role.to_owned())).map_err(InvalidScope::Role)
}

fn deploy(path: &str) -> Result<Permission, InvalidScope> {
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
    let is_name = |name: &&str| {
        !name.starts_with('.') && name.bytes().all(|letter| letter.is_ascii_alphanumeric() || b"-.".contains(&letter))
    };
    if path.is_empty() || path.len() > SCOPE_BYTES_MAX || !names.iter().all(is_name) {
        return Err(InvalidScope::Group);
    }
    Ok(Permission::Deploy(format!("/{}", names.join("/").to_ascii_lowercase())))
}

fn run_as(user: &str) -> Result<Permission, InvalidScope> {
    if user.is_empty() || user.len() > SCOPE_BYTES_MAX || user.contains(|one: char| one.is_control() || one == ' ') {
        return Err(InvalidScope::UnixUser);
    }
    Ok(Permission::RunAs(user.to_owned()))
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::View => f.write_str("view"),
            Self::Operate => f.write_str("operate"),
            Self::Framework(role) => write!(f, "framework:{role}"),
            Self::Deploy(path) => write!(f, "deploy:{path}"),
            Self::Jobs => f.write_str("jobs"),
            Self::AllJobs => f.write_str("jobs:all"),
            Self::Docker => f.write_str("docker"),
            Self::RunAs(user) => write!(f, "run-as:{user}"),
            Self::Privileged => f.write_str("privileged"),
            Self::TlsKeys => f.write_str("tls-keys"),
        }
    }
}

impl TryFrom<String> for Permission {
    type Error = InvalidPermission;

    fn try_from(text: String) -> Result<Self, InvalidPermission> {
        text.parse()
    }
}

impl From<Permission> for String {
    fn from(permission: Permission) -> Self {
        permission.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn includes(held: &str, wanted: &str) -> bool {
        held.parse::<Permission>().unwrap().includes(&wanted.parse().unwrap())
    }

    #[test]
    fn a_scope_includes_what_is_below_it_and_no_namesake() {
        assert!(includes("deploy:/shop", "deploy:/shop/web") && includes("deploy:/", "deploy:/shop"));
        assert!(!includes("deploy:/shop", "deploy:/shopping") && !includes("deploy:/shop", "deploy:/"));
        assert!(includes("framework:a", "framework:a/b") && includes("framework:*", "framework:a"));
        assert!(!includes("framework:a", "framework:ab") && !includes("framework:a", "framework:*"));
        assert!(includes("run-as:*", "run-as:root") && !includes("run-as:joe", "run-as:joe:0"));
        assert!(includes("jobs:all", "jobs") && !includes("jobs", "jobs:all") && !includes("view", "operate"));
        assert!(includes("privileged", "tls-keys") && !includes("operate", "tls-keys"));
    }

    #[test]
    fn the_smallest_permission_for_a_path_can_be_granted() {
        let paths = ["/shop/db", "/shop/db_password", "/shop/DB/key", "/a_b"];
        let smallest = paths.map(|path| Permission::to_deploy(path).to_string());
        assert_eq!(smallest, ["deploy:/shop/db", "deploy:/shop", "deploy:/shop", "deploy:/"]);
    }

    #[test]
    fn wrong_permissions_are_explained() {
        let why = |text: &str| text.parse::<Permission>().unwrap_err().to_string();
        assert!(why("veiw").contains("use view, operate"));
        assert!(why("deploy").contains("deploy:/shop") && why("deploy:/shop/../x").contains("name a group"));
        assert!(why("framework:").contains("name a role") && why("run-as:").contains("name a Unix user"));
        assert_eq!(" Deploy:Shop/ ".parse(), Ok(Permission::Deploy("/shop".to_owned())));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn what_is_read_is_written_the_same(text in "(view|jobs|docker|deploy|framework|run-as|.{0,3}):?[a-cA*/. :é]{0,8}") {
            if let Ok(permission) = text.parse::<Permission>() {
                prop_assert_eq!(permission.to_string().parse(), Ok(permission));
            }
        }
    }
}
