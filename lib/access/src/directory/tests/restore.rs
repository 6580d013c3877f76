//! Users and Unix ids that are newer than a restored backup.

use super::*;
use crate::Owner;

impl World {
    fn restore(&mut self, backup: &Directory) {
        let later = std::mem::replace(&mut self.0, backup.clone());
        self.run(|restored| Ok(restored.keep_ids_of(&later))).unwrap();
    }

    fn add_again(&mut self, name: &str) {
        self.run(|directory| Ok(vec![directory.restore_user(name)?])).unwrap();
        self.add("ann", name, "jobs").unwrap();
    }
}

#[test]
fn the_operator_says_whether_a_new_user_is_the_lost_one() {
    let mut world = World::new();
    let backup = world.0.clone();
    world.add("ann", "kim", "jobs").unwrap();
    world.add("ann", "sam", "jobs").unwrap();
    let files_of_kim = world.unix_user(Owner::User("kim"));
    world.restore(&backup);
    // An interrupted restore is repeated.
    world.restore(&backup);
    assert_eq!(world.0.lost_users(), ["kim", "sam"]);
    assert!(world.add("ann", "sam", "jobs").unwrap_err().contains("proffer user add sam --restore"));

    world.add_again("kim");
    assert_eq!(world.user("kim").id(), "kim");
    assert_eq!(world.0.unix_user(Owner::User("kim")), UnixUser::Known(files_of_kim));
    world.remove("sam", None);
    world.add("ann", "sam", "jobs").unwrap();
    assert_eq!(world.user("sam").id(), "sam~2");
    assert!(world.0.lost_users().is_empty());
}

#[test]
fn only_the_last_holder_of_a_name_returns() {
    for is_first_in_backup in [false, true] {
        let mut world = World::new();
        let without_sam = world.0.clone();
        world.add("ann", "sam", "jobs").unwrap();
        let backup = if is_first_in_backup { world.0.clone() } else { without_sam };
        world.remove("sam", None);
        world.add("ann", "sam", "jobs").unwrap();
        world.restore(&backup);
        if is_first_in_backup {
            assert_eq!(world.user("sam").id(), "sam");
            world.remove("sam", None);
        }
        assert!(world.add("ann", "sam", "jobs").is_err());
        world.add_again("sam");
        assert_eq!(world.user("sam").id(), "sam~2");
    }
}

#[test]
fn no_other_owner_gets_a_unix_id_that_is_newer_than_the_backup() {
    let mut world = World::new();
    world.set_task_users(true, "70000-70001");
    let backup = world.0.clone();
    world.unix_user(Owner::User("kim"));
    world.unix_user(Owner::App("/shop/web"));
    world.restore(&backup);
    assert!(matches!(world.0.number("user:sam"), Err(Refusal::Conflict(_))));
}

#[test]
fn a_login_node_refuses_the_name_of_a_lost_user_but_not_its_own_later_users() {
    let mut world = World::new();
    world.set_task_users(true, "70000-70009");
    world.create("ann", new_token(Kind::User, ANY_UNIX_USER, "node")).unwrap();
    let node = world.0.tokens["node"].clone();
    world.unix_user(Owner::User("early"));
    let backup = world.0.clone();
    world.unix_user(Owner::User("late"));
    world.add("ann", "bob", "jobs").unwrap();
    world.add("ann", "kim", "jobs").unwrap();
    world.restore(&backup);
    world.restore(&backup);
    assert_eq!(world.0.lost_users(), ["bob", "kim"]);
    for name in ["early", "late", "new"] {
        assert_eq!(world.0.identify_unix_user(&node, name).unwrap().id(), name);
    }
    let refusal = world.0.identify_unix_user(&node, "bob").unwrap_err().to_string();
    assert!(refusal.contains("proffer user add bob --restore --unix-user bob"), "{refusal}");
    assert!(world.0.identify_owner("bob", NOW).is_err());

    world.run(|directory| Ok(vec![directory.restore_user("bob")?])).unwrap();
    world.remove("kim", None);
    let ann = world.user("ann");
    for (name, id) in [("bob", "bob"), ("kim", "kim~2")] {
        let linked = AccountChange { unix_user: Some(name.to_owned()), ..granting("jobs") };
        world.run(|directory| directory.add_user(&ann, name, &linked)).unwrap();
        assert_eq!(world.0.identify_unix_user(&node, name).unwrap().id(), id);
    }
}

#[test]
fn a_user_who_was_added_and_removed_after_the_backup_stays_removed() {
    let mut world = World::new();
    world.add("ann", "joe", "jobs").unwrap();
    let backup = world.0.clone();
    for name in ["bob", "eve", "kim", "lost", "sam"] {
        world.add("ann", name, "jobs").unwrap();
    }
    world.remove("bob", Some("kim"));
    world.remove("kim", Some("joe"));
    world.remove("joe", Some("ann"));
    world.remove("eve", Some("lost"));
    world.remove("sam", None);
    world.restore(&backup);
    world.restore(&backup);
    assert_eq!(world.0.lost_users(), ["lost"]);
    let responsible = ["bob", "kim", "eve", "sam"].map(|id| world.0.responsible_for(id).ok());
    assert_eq!(responsible, [Some("joe"), Some("joe"), None, None]);
    world.add("ann", "sam", "jobs").unwrap();
    assert_eq!(world.user("sam").id(), "sam~2");
}
