use super::world::{World, key, resources, status, task};
use proto_types::{
    TaskInfo, TaskState,
    metering::{self, CORES},
};
use std::sync::Arc;

fn world(offered: &str, cores: &[u32]) -> World {
    let mut world = World::new();
    world.config.info.resources = resources(offered);
    world.config.cores = cores.to_vec();
    restart(&mut world);
    world
}

fn restart(world: &mut World) {
    world.restart(false);
    world.open_link();
    world.register();
}

/// Builds a task that requests exclusive cores. Its environment has a stale list of cores, as if from another task.
fn pinned(name: &str, needs: &str) -> Arc<TaskInfo> {
    let mut task = task(name, needs);
    Arc::make_mut(&mut task).options.exclusive_cores = true;
    Arc::make_mut(&mut task).command.environment.insert(CORES.to_owned(), "99".to_owned());
    task
}

fn cores<const N: usize>(world: &World, tasks: [&str; N]) -> [String; N] {
    assert_eq!(world.agent.check(), []);
    let infos = tasks.map(|task| world.agent.frameworks.task(&key(task)).unwrap().info.as_ref().unwrap());
    infos.map(|info| metering::core_list(&info.assigned_cores()))
}

#[test]
fn each_core_belongs_to_one_task_over_restarts() {
    for compact in [false, true] {
        let mut world = world("cpus:4", &[0, 2, 1, 3]);
        world.launch(&[pinned("two", "cpus:2"), task("plain", "cpus:1"), pinned("one", "cpus:1")]);
        assert_eq!(cores(&world, ["two", "plain", "one"]), ["0,2", "", "1"]);
        let connection = world.attach("built-in", &[], vec![]);
        world.report(connection, 1, status("two", TaskState::Finished));
        world.launch(&[pinned("next", "cpus:1")]);
        if compact {
            world.journal = world.agent.snapshot();
        }
        restart(&mut world);
        world.launch(&[pinned("last", "cpus:1")]);
        assert_eq!(cores(&world, ["one", "next", "last"]), ["1", "0", "2"]);
    }
}

#[test]
fn an_agent_with_too_few_cores_shares_the_least_used() {
    let mut world = world("cpus:8", &[0, 1]);
    world.launch(&[pinned("a", "cpus:1"), pinned("b", "cpus:4"), pinned("c", "cpus:1"), pinned("d", "cpus:1")]);
    assert_eq!(cores(&world, ["a", "b", "c", "d"]), ["0", "0,1", "1", "0"]);
}

#[test]
fn fractions_get_cores_only_with_the_whole_agent() {
    for (needs, own, expected) in
        [("cpus:1.5", &[0, 1, 2][..], ""), ("cpus:2.5", &[0, 1, 2], "0,1"), ("cpus:1", &[], "")]
    {
        let mut world = world("cpus:2.5", own);
        world.launch(&[pinned("t", needs)]);
        assert_eq!(cores(&world, ["t"]), [expected], "{needs}");
    }
}
