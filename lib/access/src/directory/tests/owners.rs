//! Unix ids, and removed users.

use super::*;
use crate::{OWNER, Owner};

impl World {
    /// The user of an owner's next task.
    pub(super) fn unix_user(&mut self, owner: Owner<'_>) -> String {
        if let UnixUser::Unnumbered(key) = self.0.unix_user(owner) {
            self.run(|directory| directory.number(&key)).unwrap();
        }
        let UnixUser::Known(user) = self.0.unix_user(owner) else { panic!("it has no number") };
        user
    }

    pub(super) fn remove(&mut self, name: &str, successor: Option<&str>) {
        let ann = self.user("ann");
        self.run(|directory| directory.remove_user(&ann, name, successor)).unwrap();
    }

    pub(super) fn set_task_users(&mut self, is_separate: bool, uids: &str) {
        let ann = self.user("ann");
        let wanted = TaskUsers { is_separate, uids: uids.parse().unwrap() };
        self.run(|directory| directory.set_task_users(&ann, wanted)).unwrap();
    }
}

#[test]
fn the_first_user_gives_each_owner_an_id_and_a_narrower_grant_its_own() {
    let mut world = World::new();
    assert_eq!(world.unix_user(Owner::User("ann")), "nobody");
    world.add("ann", "joe", "deploy:/shop/web").unwrap();
    assert_eq!(world.user("joe").unix_user.as_deref(), Some(OWNER));
    let apps = ["/shop/db", "/shop/mail/in", "/shop/web/api", "/shop/web", "/lab/db", "/one", "/two"];
    let users = apps.map(|app| world.unix_user(Owner::App(app)));
    let names = users.each_ref().map(|user| user.split_once('=').unwrap().0);
    assert_eq!(names, ["group-shop", "group-shop", "group-shop.web", "group-shop.web", "group-lab", "apps", "apps"]);
    let is_own = |user: &str| world.0.is_own_unix_user(&world.user("joe"), user);
    assert!(is_own(&users[2]) && !is_own(&users[0]));
    world.remove("joe", None);
    assert_eq!(world.unix_user(Owner::App("/shop/web")), users[3], "what joe has deployed stays apart");
}

#[test]
fn no_number_is_given_twice() {
    let mut world = World::new();
    world.set_task_users(true, "70000-70002");
    let numbers = ["a", "b", "c"].map(|name| world.unix_user(Owner::User(name)).split_off(7));
    assert_eq!(std::collections::BTreeSet::from(numbers), ["70000", "70001", "70002"].map(str::to_owned).into());
    assert!(world.0.number("user:d").unwrap_err().to_string().contains("no Unix id in 70000-70002 is left"));
    let before = world.unix_user(Owner::User("a"));
    world.set_task_users(false, "80000-80010");
    assert_eq!(world.unix_user(Owner::User("a")), "nobody");
    world.set_task_users(true, "70000-80010");
    assert_eq!(world.unix_user(Owner::User("a")), before);
    world.set_task_users(true, "80000-80000");
    assert_eq!(world.unix_user(Owner::User("a")), "user-a=80000");
    world.set_task_users(true, "70000-70002");
    assert!(world.0.number("user:d").is_err(), "the earlier number is not given out again");
    for wrong in ["", "1000-2000", "70001-70000", "70000", "70000-2147483648"] {
        assert!(wrong.parse::<UidRange>().is_err(), "{wrong}");
    }
}

#[test]
fn a_group_gets_an_account_only_from_somebody_who_may_run_as_it() {
    let mut world = World::new();
    world.add("ann", "olga", "operator").unwrap();
    let ann = world.user("ann");
    let olga = world.user("olga");
    assert!(world.run(|all| all.set_group_user(&olga, "/shop", Some("shop"))).unwrap_err().contains("run-as:shop"));
    assert!(world.run(|all| all.set_group_user(&ann, "/shop", Some("root"))).is_err());
    world.run(|all| all.set_group_user(&ann, "/shop", Some("shop"))).unwrap();
    assert_eq!(world.unix_user(Owner::App("/shop/web")), "shop");
    assert!(world.0.is_own_unix_user(&olga, "shop"));
}

#[test]
fn a_new_user_with_an_old_name_is_another_owner() {
    let mut world = World::new();
    world.add("ann", "sam", "jobs").unwrap();
    let first = world.unix_user(Owner::User("sam"));
    world.remove("sam", None);
    world.add("ann", "sam", "jobs").unwrap();
    let sam = world.user("sam");
    assert_eq!((sam.principal.as_str(), sam.name()), ("user:sam~2", "sam"));
    assert!(!world.0.is_own_unix_user(&sam, &first));
    assert!(matches!(world.0.identify_owner("sam", NOW), Err(Refusal::Removed(_))));
    assert_eq!(world.0.identify_owner("sam~2", NOW), Ok(sam));

    world.remove("sam~1", Some("sam"));
    assert_eq!(world.0.identify_responsible("sam", NOW), Ok(world.user("sam")));
    assert!(world.0.identify_owner("sam", NOW).is_err(), "what the first sam runs must not act as the second");
    world.remove("sam", None);
    assert!(world.0.responsible_for("sam").is_err());
    world.run(|directory| Ok(vec![directory.restore_user("sam")?])).unwrap();
    world.add("ann", "sam", "jobs").unwrap();
    assert_eq!(world.user("sam").id(), "sam~2");
}

#[test]
fn a_login_node_does_not_log_in_a_removed_user() {
    let mut world = World::new();
    world.create("ann", new_token(Kind::User, ANY_UNIX_USER, "node")).unwrap();
    let node = world.0.tokens["node"].clone();
    assert!(world.0.identify_unix_user(&node, "kim").is_ok());
    world.remove("kim", None);
    assert!(world.0.identify_unix_user(&node, "kim").unwrap_err().to_string().contains("was removed"));
    assert!(matches!(world.0.identify_owner("kim", NOW), Err(Refusal::Removed(_))));
}

#[test]
fn a_user_whom_an_earlier_release_has_removed_can_be_marked() {
    let mut world = World::new();
    let ann = world.user("ann");
    assert!(world.0.remove_user(&ann, "sam", None).is_err());
    world.run(|directory| directory.mark_as_removed(&ann, "sam")).unwrap();
    assert_eq!(world.0.mark_as_removed(&ann, "ann"), Ok(Vec::new()));
    world.add("ann", "sam", "jobs").unwrap();
    assert_eq!(world.user("sam").id(), "sam~2");
}

#[test]
fn only_operators_and_the_successor_reach_what_a_removed_user_has_left() {
    let mut world = World::new();
    ["sam", "bob"].into_iter().for_each(|name| world.add("ann", name, "developer").unwrap());
    world.remove("sam", None);
    assert!(world.create("bob", new_token(Kind::User, "sam", "left")).unwrap_err().contains("operate"));
    world.remove("sam", Some("bob"));
    world.create("bob", new_token(Kind::User, "sam", "left")).unwrap();
    let (identity, expires_ms) = world.0.identify_user(&token(Kind::User), "left", NOW).unwrap();
    assert_eq!((identity.principal.as_str(), identity.permissions.to_string().as_str()), ("user:sam", "docker"));
    let job = proto_types::TaskOptions { owner: Some("sam".into()), ..Default::default() };
    assert!(expires_ms.is_some() && !crate::tasks::controls(&identity, "service:batch", &job));
    world.remove("bob", None);
    assert!(world.0.identify_user(&token(Kind::User), "left", NOW).is_err());
}

#[test]
fn version_0_3_reads_a_new_record_as_the_removal_of_no_machine() {
    let change = Change::from(Addition::TaskUsers(TaskUsers::default()));
    let as_before = serde_json::from_slice(&change.encode().unwrap()).unwrap();
    assert!(matches!(as_before, Change::Machine(principal, None) if principal.starts_with('{')));
}
