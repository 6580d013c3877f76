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
