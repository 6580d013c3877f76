//! When and where a job would start.

use crate::world::World;
use batch_api::{JobId, Spec, StartEstimate};
use batch_core::{Answer, Cluster, Command, FreeAgent};
use proto_types::{AgentId, AgentInfo};

/// The seconds until the start and the hosts, or the reason.
fn estimate(world: &mut World, spec: &str) -> String {
    let spec: Spec = serde_json::from_str(spec).unwrap();
    let test = Command::Test { user: "ann".to_owned(), spec: Box::new(spec.clone()) };
    assert_eq!(world.ask(test), Ok(Answer::Submitted(JobId(3))), "no job is created");
    let cluster =
        Cluster { agents: world.agents().map(|(info, _)| AgentInfo::clone(info)).collect(), limits: Vec::new() };
    let agents = world.agents().map(|(info, free)| FreeAgent {
        id: AgentId::new(&info.hostname).unwrap(),
        info,
        free: free.quantities(),
    });
    match world.view().estimate_start((JobId(3), "ann"), spec, &cluster, &agents.collect::<Vec<_>>(), world.now.wall) {
        StartEstimate::Starts { start_ms, hosts, .. } => {
            format!("{:?} {}", start_ms.map(|at| (at - world.now.wall.0) / 1000), hosts.join(","))
        }
        StartEstimate::Never { why } => why,
    }
}

#[test]
fn an_estimate_follows_the_time_limits_of_running_jobs() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000"), ("b", "cpus:8;mem:4000")]);
    world.submit("ann", r#"{"command": ["a"], "cpus": 7}"#);
    world.submit("ann", r#"{"command": ["a"], "cpus": 4, "time_limit_seconds": 60}"#);
    for (settings, wanted) in [
        (r#""cpus": 1"#, "Some(0) b"),
        (r#""cpus": 2"#, "Some(60) a"),
        (r#""cpus": 2, "begin_ms": 1090000"#, "Some(90) a"),
        (r#""cpus": 5"#, "None b"),
        (r#""cpus": 9"#, "It needs 9 cpus on one agent, but the largest agent has 8 cpus."),
    ] {
        assert_eq!(estimate(&mut world, &format!(r#"{{"command": ["a"], {settings}}}"#)), wanted);
    }
}
