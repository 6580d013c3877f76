//! Node names follow the hostnames of agents.

use crate::world::World;
use batch_core::Input;
use proto_types::{
    AgentInfo, SchedulerEvent,
    drain::{AgentNotice, AgentNotices},
};
use std::sync::Arc;

#[test]
fn a_running_job_gets_the_new_hostname_and_keeps_its_output_file() {
    let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
    let id = world.submit("ann", r#"{"command": ["x"]}"#);
    for hostname in ["b", "c"] {
        let info = Arc::new(AgentInfo { hostname: hostname.to_owned(), ..AgentInfo::default() });
        let notice = AgentNotice::new("a".parse().unwrap(), info, None, None);
        world.input(Input::Scheduler(SchedulerEvent::AgentNotices(AgentNotices::new(vec![notice], false))));
        world.pass(1);
    }
    world.crash();
    world.settle();
    let job = world.job(id);
    let element = job.elements.values().next().unwrap();
    assert_eq!((&*element.ranks[0].host, element.state()), ("c", "RUNNING"));
    assert_eq!(job.file("/out-%N", 0, Some(element)), "/out-a");
}
