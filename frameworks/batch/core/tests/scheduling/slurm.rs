//! Jobs that follow Slurm's conventions.

use crate::world::World;
use batch_api::{JobId, Progress, listing::Selection, slurm::StepRecord};
use batch_core::{Caller, Command, Input};
use proto_types::{TaskId, TaskState, TaskStatus, status::Source};
use serde_json::{Value, json};

const AGENT: &str = "cpus:4;mem:4000;gpus:2;ports:[1-9]";

fn sbatch(world: &mut World, mut spec: Value, slurm: Value) -> JobId {
    spec["script"] = "#!/bin/sh".into();
    spec["mem"] = 0.into();
    spec["slurm"] = slurm;
    world.submit("ann", &spec.to_string())
}

/// The cpus, memory and GPUs that a job gets on each of two empty agents.
fn placed(spec: Value, slurm: Value) -> Vec<[u32; 3]> {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT)]);
    let id = sbatch(&mut world, spec, slurm);
    let job = world.job(id);
    job.elements.values().flat_map(|element| &element.ranks).map(|rank| [rank.cpus, rank.mem, rank.gpus]).collect()
}

#[test]
fn amounts_per_agent_do_not_depend_on_the_number_of_tasks() {
    let per_node = json!({"memory": {"per_node": 3000}, "gpus_per_node": 1});
    assert_eq!(placed(json!({"tasks": 5}), per_node), [[4, 3000, 1], [1, 3000, 1]]);
    assert_eq!(placed(json!({"tasks": 3}), json!({"memory": "share"})), [[3, 3000, 0]]);
    assert_eq!(placed(json!({}), json!({"memory": "all"})), [[1, 4000, 0]]);
    assert!(placed(json!({}), json!({"gpus_per_node": 3})).is_empty());
}

#[test]
fn the_default_memory_of_a_waiting_job_is_that_of_the_smallest_agent_that_it_may_use() {
    let mut world = World::new(&[("a", AGENT), ("b", "cpus:4;mem:400;ports:[1-9]")]);
    for constraints in [json!([]), json!(["hostname=a"])] {
        sbatch(&mut world, json!({"held": true, "cpus": 2, "constraints": constraints}), json!({"memory": "share"}));
    }
    let agents: Vec<_> = world.agents().map(|(info, _)| &**info).collect();
    let listing = world.view().list(&Caller::Unknown, &Selection::default(), &agents, world.now).unwrap();
    assert_eq!(listing.requests.iter().map(|request| request.expected_mem).collect::<Vec<_>>(), [200, 2000]);
}

#[test]
fn a_total_of_gpus_is_spread_over_as_few_agents_as_needed() {
    let spread = |gpus, divides_cpus| {
        placed(
            json!({"gpus": gpus, "cpus": 3}),
            json!({"memory": "share", "gpu_spread": {"divides_cpus": divides_cpus}}),
        )
    };
    assert_eq!(spread(2, false), [[3, 3000, 2]]);
    assert_eq!(spread(3, false), [[3, 3000, 2], [3, 3000, 1]]);
    assert_eq!(spread(3, true), [[2, 2000, 2], [1, 1000, 1]]);
    assert!(spread(5, false).is_empty());
}

#[test]
fn required_hosts_are_joined_by_others() {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT), ("c", "cpus:1;mem:4000;ports:[1-9]")]);
    let mut hosts = |required| {
        let id = sbatch(
            &mut world,
            json!({"nodes": 2, "constraints": [format!("hostname={required}")]}),
            json!({"required_hosts": [required]}),
        );
        world.job(id).elements.values().flat_map(|element| &element.ranks).map(|rank| &*rank.host).collect::<String>()
    };
    assert_eq!([hosts("c"), hosts("c")], ["ac", ""]);
}

#[test]
fn a_single_task_runs_on_its_required_host() {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT)]);
    let id = sbatch(&mut world, json!({"constraints": ["hostname=b"]}), json!({"required_hosts": ["b"]}));
    assert_eq!(world.job(id).elements[&0].ranks[0].host, "b");
}

#[test]
fn a_range_of_agents_is_used_as_far_as_needed() {
    let count = |tasks, most| placed(json!({"tasks": tasks, "nodes": 1}), json!({"nodes_max": most})).len();
    assert_eq!([count(4, 2), count(5, 2), count(5, 1)], [1, 2, 0]);
}

#[test]
fn each_element_has_a_number_that_commands_and_dependencies_accept() {
    let mut world = World::new(&[("a", AGENT)]);
    sbatch(&mut world, json!({"array": "10-30:10"}), json!({}));
    assert_eq!(world.tasks["1_20.1.0"].info.command.environment["SLURM_JOB_ID"], "3");
    world.crash_after = Some(0);
    assert_eq!(sbatch(&mut world, json!({"dependency": "afterany:3"}), json!({})), JobId(5));
    world.ask(Command::Requeue { job: JobId(2), elements: None }).unwrap();
    assert_eq!(world.tasks["1_10.2.0"].info.command.environment["SLURM_RESTART_COUNT"], "1");
    assert_eq!(world.running(), ["1_10.2.0", "1_20.1.0", "1_30.1.0"]);
    world.ask(Command::Cancel { job: JobId(3), elements: None }).unwrap();
    assert_eq!(world.running(), ["1_10.2.0", "1_30.1.0", "5.1.0"]);
}

#[test]
fn the_last_element_has_the_number_of_its_array() {
    let mut world = World::new(&[("a", AGENT)]);
    let job = sbatch(&mut world, json!({"array": "10-30:10"}), json!({}));
    assert_eq!(world.tasks["1_30.1.0"].info.command.environment["SLURM_JOB_ID"], "1");
    world.crash();
    world.settle();
    let view = world.view();
    let indices = [1, 2, 3, 4].map(|number| view.resolve_element(JobId(number)).map(|(_, index)| index));
    assert_eq!(indices, [Some(30), Some(10), Some(20), None]);

    let progress = |world: &World| world.view().progress(&Caller::Unknown, job, None).unwrap();
    let Progress::Running { variables } = progress(&world) else { panic!("the last element runs") };
    assert_eq!(variables["SLURM_ARRAY_TASK_ID"], "30");
    world.end("1_30.1.0", TaskState::Finished, None);
    world.settle();
    assert_eq!(progress(&world), Progress::Waiting, "`sbatch --wait` waits for all elements");
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    assert_eq!(world.running(), [""; 0]);
}

#[test]
fn an_array_that_was_stored_without_a_numbering_keeps_its_numbers() {
    let mut world = World::new(&[("a", AGENT)]);
    let job = sbatch(&mut world, json!({"array": "10-30:10", "held": true}), json!({}));
    for stored in world.store.values_mut() {
        let text = String::from_utf8(stored.clone()).unwrap();
        *stored = text.replace(r#","numbering":"last_as_job""#, "").into_bytes();
    }
    world.crash();
    // The release stores the job again.
    world.ask(Command::Release(job)).unwrap();
    world.crash();
    assert_eq!([10, 20, 30].map(|index| world.job(job).number(index)), [2, 3, 4]);
    assert_eq!(world.view().resolve(JobId(4)).map(|(_, index)| index), Some(Some(30)));
}

#[test]
fn the_next_leader_reads_the_steps_that_an_ended_job_could_not_report() {
    let mut world = World::new(&[("a", AGENT)]);
    let job = sbatch(&mut world, json!({}), json!({}));
    let mut status =
        TaskStatus::new(TaskId::new("1.1.0").unwrap(), TaskState::Finished, Source::Executor, world.now.wall);
    status.data = br#"{"has_unreported_steps": true}"#.to_vec();
    world.deliver(status);
    world.crash();
    let key = world.view().step_files().next().expect("the file is still wanted").key;
    world.input(Input::StepFile(key, vec![StepRecord::default()]));
    world.settle();
    world.crash();
    assert_eq!(world.view().step_files().count(), 0);
    assert_eq!(world.job(job).elements[&0].steps.len(), 1);
}

#[test]
fn dependencies_have_alternatives_and_delays() {
    let mut world = World::new(&[("a", AGENT)]);
    for dependency in ["", "", "afterok:1?afterok:2", "after:1+2"] {
        sbatch(&mut world, json!({"dependency": dependency}), json!({}));
    }
    world.end("1.1.0", TaskState::Failed, None);
    world.pass(119);
    assert_eq!(world.running(), ["2.1.0"]);
    world.finish_all();
    world.pass(1);
    assert_eq!(world.running(), ["3.1.0", "4.1.0"]);
}

fn update(world: &mut World, job: JobId, settings: Value) -> bool {
    world.ask(Command::Update { job, update: serde_json::from_value(settings).unwrap() }).is_ok()
}

#[test]
fn updates_change_what_jobs_wait_for() {
    let mut world = World::new(&[("a", AGENT)]);
    let held = sbatch(&mut world, json!({"array": "1", "held": true}), json!({}));
    let [follower, namesake] = ["aftercorr:1", "singleton"]
        .map(|dependency| sbatch(&mut world, json!({"array": "1", "dependency": dependency}), json!({})));
    assert!(!update(&mut world, held, json!({"dependency": "afterok:3"})), "a cycle");
    assert!(update(&mut world, namesake, json!({"name": "other"})));
    assert!(update(&mut world, follower, json!({"dependency": "afterok:5", "time_limit_seconds": 9})));
    assert!(!update(&mut world, namesake, json!({"resources": {"tasks": 2}})), "it runs");
    world.crash_after = Some(0);
    assert!(update(&mut world, held, json!({"requeue": false})));
    assert_eq!(world.running(), ["5_1.1.0"]);
    world.end("5_1.1.0", TaskState::Finished, None);
    world.pass(1);
    assert_eq!(world.tasks["3_1.1.0"].info.max_completion_time.unwrap().as_secs(), 9);
}

/// The hosts of a job's first element.
fn hosts_of(world: &World, id: JobId) -> Vec<String> {
    world.job(id).elements.values().flat_map(|element| &element.ranks).map(|rank| rank.host.clone()).collect()
}

#[test]
fn hosts_may_be_named_without_their_domain() {
    let mut world = World::new(&[("a.lab", AGENT), ("b.lab", AGENT), ("c.lab", AGENT)]);
    let listed = sbatch(&mut world, json!({"constraints": ["hostname=b"]}), json!({}));
    let excluded = sbatch(&mut world, json!({"constraints": ["hostname!=a", "hostname!=b"]}), json!({}));
    let required =
        sbatch(&mut world, json!({"nodes": 2, "constraints": ["hostname!=b"]}), json!({"required_hosts": ["c"]}));
    assert_eq!(
        [listed, excluded, required].map(|id| hosts_of(&world, id).join(",")),
        ["b.lab", "c.lab", "a.lab,c.lab"]
    );
}

#[test]
fn jobs_wait_for_custom_resources() {
    let mut world = World::new(&[("a", AGENT), ("b", &format!("{AGENT};nvme:800"))]);
    let per_agent = sbatch(&mut world, json!({"tasks": 2, "gres": {"nvme": 500}}), json!({}));
    let per_task = world.submit("ann", r#"{"command": ["a"], "tasks": 2, "gres": {"nvme": 200}}"#);
    assert_eq!([per_agent, per_task].map(|id| hosts_of(&world, id).join(",")), ["b", ""]);
    world.finish_all();
    assert_eq!(hosts_of(&world, per_task), ["b", "b"]);
}

#[test]
fn single_elements_are_held_and_released() {
    let mut world = World::new(&[("a", AGENT)]);
    let id = sbatch(&mut world, json!({"array": "1-5", "held": true}), json!({}));
    assert!(update(&mut world, id, json!({"release": "2"})));
    assert!(!update(&mut world, id, json!({"release": "9"})), "there is no such element");
    world.crash();
    world.ask(Command::Release(JobId(5))).unwrap();
    assert_eq!(world.running(), ["1_2.1.0", "1_4.1.0"]);
    assert!(update(&mut world, id, json!({"hold": "2"})));
    world.ask(Command::Requeue { job: id, elements: Some(2.into()) }).unwrap();
    assert_eq!(world.running(), ["1_4.1.0"]);
    assert!(world.view().why(id, world.now).unwrap().starts_with("it is held"));
    world.ask(Command::Release(id)).unwrap();
    assert_eq!(world.running(), ["1_1.1.0", "1_2.2.0", "1_3.1.0", "1_4.1.0"]);
}

#[test]
fn all_agents_of_a_job_have_the_same_one_of_matching_features() {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT), ("c", AGENT)]);
    let id = sbatch(&mut world, json!({"nodes": 2}), json!({"matching": ["hostname=a", "hostname!=a"]}));
    assert_eq!(hosts_of(&world, id), ["b", "c"]);
}

#[test]
fn listed_hosts_get_exactly_their_tasks() {
    let listed = json!({"memory": "share", "tasks_by_host": {"a": 1, "b": 3}});
    assert_eq!(placed(json!({"tasks": 4, "nodes": 2}), listed), [[1, 1000, 0], [3, 3000, 0]]);
}

#[test]
fn a_job_may_keep_waiting_for_a_dependency_that_has_failed() {
    let mut world = World::new(&[("a", AGENT)]);
    let first = sbatch(&mut world, json!({"array": "1"}), json!({}));
    let later = ["afterok:1", "aftercorr:1"].map(|dependency| {
        sbatch(
            &mut world,
            json!({"array": "1", "dependency": dependency}),
            json!({"survives_invalid_dependency": true}),
        )
    });
    world.end("1_1.1.0", TaskState::Failed, None);
    world.settle();
    world.crash();
    world.pass(1);
    assert_eq!((later.map(|id| world.outcome(id)), world.running().len()), ([""; 2], 0));
    assert!(world.view().why(later[0], world.now).unwrap().starts_with("afterok:1 can never be met"));
    world.ask(Command::Requeue { job: first, elements: None }).unwrap();
    world.finish_all();
    assert_eq!(world.running(), ["3_1.1.0", "5_1.1.0"]);
}

#[test]
fn some_agents_of_a_job_have_its_counted_features() {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT), ("c", AGENT)]);
    let mut hosts = |counted: Value| {
        let id = sbatch(&mut world, json!({"nodes": 2}), json!({"counted": counted}));
        hosts_of(&world, id).concat()
    };
    assert_eq!(hosts(json!([["hostname=c", 1]])), "ac");
    assert_eq!(hosts(json!([["hostname!=a", 2], ["hostname=c", 1]])), "bc");
    assert_eq!(hosts(json!([["hostname=c", 2]])), "");
}

#[test]
fn a_request_for_a_gpu_model_warns_of_agents_that_state_none() {
    let a100 = batch_api::spec::NodeConstraint::for_gpu_model("a100").unwrap().to_string();
    let cases = [
        (AGENT, "rack:1", json!([a100]), true),
        (AGENT, "gpu_model:a100", json!([a100]), false),
        (AGENT, "gpu_model:v100", json!([a100]), false),
        (AGENT, "rack:1", json!([a100, "!rack"]), false),
        (AGENT, "rack:1", json!(["!ssd|rack=1"]), false),
        ("cpus:4;mem:4000", "rack:1", json!([a100]), false),
    ];
    for (resources, attributes, constraints, warns) in cases {
        let mut world = World::new(&[]);
        world.join_with("stated", AGENT, "gpu_model:a100");
        world.join_with("other", resources, attributes);
        let id = sbatch(&mut world, json!({"gpus": 1, "constraints": constraints}), json!({}));
        let agents = world.agents().map(|(info, _)| &**info);
        let warning = world.view().unchecked_gpu_model(&world.job(id).spec, agents);
        assert_eq!(warning.is_some(), warns, "{resources} {attributes} {constraints}: {warning:?}");
        assert!(warning.is_none_or(|text| text.contains("than a100, because the agent other does not")));
    }
}
