//! Whose a task is. Unix ids, permissions, budgets and bills all follow [`Owner::of_task`].

use crate::Kind;
use proto_types::TaskOptions;

/// Stands between a name and its number in the id of a user whose name a removed user had before.
pub(crate) const REUSE_MARK: char = '~';

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner<'a> {
    /// A user, by their id.
    User(&'a str),
    /// The team that may deploy the app or pod with this id.
    App(&'a str),
}

impl<'a> Owner<'a> {
    /// The user with this principal. None for other kinds of principals.
    #[must_use]
    pub fn user(principal: &'a str) -> Option<&'a str> {
        Kind::User.name_in(principal)
    }

    /// The owner of a task that `principal` has launched. A user's tasks are their own, whatever they say. Services
    /// name the owner, and so does everybody on a cluster without credentials.
    #[must_use]
    pub fn of_task(principal: &'a str, options: &'a TaskOptions) -> Option<Self> {
        Self::user(principal).map(Self::User).or_else(|| Self::recorded(options))
    }

    /// The owner in the options of a task that the master has admitted.
    #[must_use]
    pub fn recorded(options: &'a TaskOptions) -> Option<Self> {
        options.app_id.as_deref().map(Self::App).or(options.owner.as_deref().map(Self::User))
    }

    /// The top-level group of an app, such as `/shop`. It is `/` for the apps outside of groups.
    #[must_use]
    pub fn top_level_group(app: &str) -> &str {
        let end = app.strip_prefix('/').and_then(|rest| rest.find('/'));
        end.map_or("/", |end| &app[..=end])
    }

    /// The name in bills: a user's id, or `group:` and the name of the top-level group.
    #[must_use]
    pub fn payer(self) -> std::borrow::Cow<'a, str> {
        match self {
            Self::User(id) => id.into(),
            Self::App(app) => format!("group:{}", &Self::top_level_group(app)[1..]).into(),
        }
    }
}

/// The name in a user's id, such as `sam` in `sam~2`.
#[must_use]
pub fn name_of(id: &str) -> &str {
    id.split_once(REUSE_MARK).map_or(id, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_services_name_the_owner_of_a_task() {
        let job = TaskOptions { owner: Some("ann".into()), ..TaskOptions::default() };
        let app = TaskOptions { app_id: Some("/shop/web".into()), ..job.clone() };
        assert_eq!(Owner::of_task("user:bob", &app), Some(Owner::User("bob")));
        assert_eq!(Owner::of_task("service:batch", &job), Some(Owner::User("ann")));
        assert_eq!(Owner::of_task("service:marathon", &app), Some(Owner::App("/shop/web")));
        assert_eq!(Owner::of_task("service:other", &TaskOptions::default()), None);
    }

    #[test]
    fn apps_are_billed_to_their_top_level_group() {
        let payers = ["/shop/web/api", "/web", "é", ""].map(|app| Owner::App(app).payer());
        assert_eq!(payers, ["group:shop", "group:", "group:", "group:"]);
    }
}
