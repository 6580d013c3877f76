//! The store is replaced with an older copy while instances keep running.

use crate::world::World;
use durable_core::RESTORED_KEY;
use marathon_lite_core::{app::Timestamp, scheduler::Input};
use proto_types::problem::ProblemKind;
use serde_json::json;

fn report(world: &World) -> Option<String> {
    let problems = world.view().problems(Timestamp::from_millis(world.now.wall.0));
    problems.into_iter().find(|problem| problem.kind == ProblemKind::Restored).map(|problem| problem.reason)
}

fn restart(world: &mut World) {
    world.crash();
    world.pass(5);
}

#[test]
fn tasks_that_the_backup_lacks_are_killed_and_reported_until_an_operator_confirms() {
    for is_marked in [true, false] {
        let mut world = World::new(&[("a1", "cpus:4;mem:800;ports:[31000-31100]")]);
        world.create(json!({"id": "/old", "cmd": "old", "cpus": 1, "mem": 10}));
        world.pass(5);
        restart(&mut world);
        assert_eq!(report(&world), None, "a restart is no restore");
        let mut backup = world.store.clone();
        backup.extend(is_marked.then(|| (RESTORED_KEY.to_owned(), b"1".to_vec())));
        world.create(json!({"id": "/new", "cmd": "new", "cpus": 1, "mem": 10}));
        world.pass(5);
        assert_eq!(world.running(), ["new", "old"]);
        world.store = backup;
        restart(&mut world);
        assert_eq!(world.running(), ["old"]);
        let reason = report(&world).unwrap();
        assert!(reason.contains("killed 1 task that its state lacks: new."), "{reason}");
        world.input(Input::ConfirmRestore);
        world.settle();
        assert_eq!(report(&world), None);
        restart(&mut world);
        assert_eq!(report(&world), None);
    }
}
