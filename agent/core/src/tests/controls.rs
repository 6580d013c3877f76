use super::world::{World, framework, task};
use proto_types::{capabilities::Capabilities, link::ToAgent, old_forms::parse_control};

#[test]
fn an_executor_gets_a_control_in_the_form_that_it_knows() {
    for (capabilities, expected) in
        [(Capabilities::EXECUTOR, "executor: control a"), (Capabilities::default(), "executor: message")]
    {
        let mut world = World::new();
        world.launch(&[task("a", "cpus:1")]);
        world.attach("built-in", &[], vec![]);
        world.executor_capabilities = capabilities;
        world.attach("built-in", &["a"], vec![]);
        world.done();
        world.master(ToAgent::ControlTask(framework(), parse_control(b"control a 1 suspended").unwrap()));
        assert_eq!(world.done(), [expected]);
    }
}
