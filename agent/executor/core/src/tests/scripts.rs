use super::*;
use crate::{Script, ScriptError};
use proto_types::TaskOptions;

/// A world with both scripts, in which the prolog of the task `t` runs.
fn in_prolog() -> World {
    let mut world = World::new();
    world.executor.set_scripts(vec![Script::Prolog, Script::Epilog]);
    let options = TaskOptions { job_id: Some(1), ..TaskOptions::default() };
    world.launch(&[TaskInfo { options, ..task("t") }], false, false);
    assert_eq!(actions(&world), ["prolog"]);
    world
}

fn actions(world: &World) -> Vec<&'static str> {
    let word = |effect: &Effect| match effect {
        Effect::RunScript(Script::Prolog, _) => Some("prolog"),
        Effect::RunScript(Script::Epilog, _) => Some("epilog"),
        Effect::Start(_) => Some("start"),
        Effect::Signal { .. } | Effect::Abandon(_) => Some("stop"),
        _ => None,
    };
    world.effects.iter().filter_map(word).collect()
}

fn script_ends(world: &mut World, result: Result<(), ScriptError>) -> Vec<&'static str> {
    world.give(Input::ScriptEnded { task: id("t"), result });
    actions(world)
}

fn end(world: &World) -> (TaskState, Option<&str>) {
    (world.last("t").state, world.last("t").node_failure())
}

#[test]
fn a_task_of_a_job_runs_between_its_scripts() {
    let mut world = in_prolog();
    assert_eq!(script_ends(&mut world, Ok(())), ["start"]);
    world.started(&id("t"));
    world.exited("t", Exit::Code(0));
    assert_eq!((actions(&world), world.last("t").state), (vec!["epilog"], TaskState::Running));
    world.kill("t");
    assert!(actions(&world).is_empty() && !world.executor.runs_nothing());
    script_ends(&mut world, Err(ScriptError::Failed("busy".to_owned())));
    assert_eq!(end(&world), (TaskState::Finished, Some("Epilog error: busy")));

    world.launch(&[task("service")], false, false);
    assert_eq!(actions(&world), ["start"]);
}

#[test]
fn the_last_update_has_the_time_and_the_report_of_the_exit_however_long_the_epilog_takes() {
    let mut world = in_prolog();
    script_ends(&mut world, Ok(()));
    world.started(&id("t"));
    let exited = world.now.wall;
    world.give(Input::TerminationReported { task: id("t"), report: b"report".to_vec() });
    world.exited("t", Exit::Code(0));
    let exit = world.last("t");
    assert_eq!((exit.state, exit.exit_code), (TaskState::Running, Some(0)), "the machine may die during the epilog");
    assert_eq!(exit.data, b"report");
    world.now.wall.0 += 100_000;
    script_ends(&mut world, Ok(()));
    assert_eq!(world.last("t").timestamp, exited);
    assert_eq!(world.last("t").data, b"report");
}

#[test]
fn a_failed_prolog_drops_the_task() {
    let mut world = in_prolog();
    assert_eq!(script_ends(&mut world, Err(ScriptError::Failed("no disk".to_owned()))), ["epilog"]);
    script_ends(&mut world, Err(ScriptError::Failed("busy".to_owned())));
    assert_eq!(end(&world), (TaskState::Dropped, Some("Prolog error: no disk")));
}

#[test]
fn a_kill_waits_for_the_prolog_and_is_no_failure_of_the_node() {
    let mut world = in_prolog();
    world.kill("t");
    assert!(actions(&world).is_empty());
    world.advance(60);
    assert!(actions(&world).is_empty());
    assert_eq!(script_ends(&mut world, Ok(())), ["epilog"]);
    script_ends(&mut world, Ok(()));
    assert_eq!(end(&world), (TaskState::Killed, None));
}

#[test]
fn an_unknown_user_only_fails_the_task() {
    let mut world = in_prolog();
    for _ in 0..2 {
        script_ends(&mut world, Err(ScriptError::UnknownUser("who?".to_owned())));
    }
    assert_eq!(end(&world), (TaskState::Failed, None));
}

#[test]
fn an_app_with_the_label_of_a_job_gets_no_script() {
    let mut world = World::new();
    world.executor.set_scripts(vec![Script::Prolog, Script::Epilog]);
    let options = TaskOptions { job_id: Some(1), app_id: Some("/web".to_owned()), ..TaskOptions::default() };
    world.launch(&[TaskInfo { options, ..task("t") }], false, false);
    assert_eq!(actions(&world), ["start"]);
    world.started(&id("t"));
    world.exited("t", Exit::Code(0));
    assert_eq!(end(&world), (TaskState::Finished, None));
}
