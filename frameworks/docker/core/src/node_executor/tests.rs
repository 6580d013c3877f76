use super::*;
use ContainerState::{Created, Exited, Restarting, Running};
use std::time::Duration;

/// A container whose key is the first letter of its id.
fn seen(id: &str, state: ContainerState, exit_code: Option<i32>) -> Observed {
    let labels = [(labels::KEY.to_owned(), id[..1].to_owned())].into_iter().collect();
    let container = ReportedContainer {
        id: id.to_owned(),
        name: id.to_owned(),
        image: String::new(),
        state,
        labels,
        is_interrupted: None,
    };
    Observed { container, exit_code }
}

fn task(name: &str) -> TaskId {
    name.parse().unwrap()
}

impl State {
    fn claim(&mut self, name: &str) {
        self.launch(
            task(name),
            name[..1].to_owned(),
            "",
            KillPolicy { drain: None, grace: Some(Duration::from_secs(7)) },
        );
    }

    fn told(&mut self) -> Vec<String> {
        self.updates.drain(..).map(|status| format!("{} {:?}", status.task, status.state)).collect()
    }
}

#[test]
fn a_claim_only_awaits_its_owner_if_the_container_has_never_run() {
    for (known, awaits_owner) in [(None, true), (Some(Created), true), (Some(Running), false), (Some(Exited), false)] {
        let mut state = State::default();
        if let Some(known) = known {
            state.observe(seen("a", known, None));
        }
        state.claim("a1");
        assert_eq!(state.updates[0].awaits_owner(), awaits_owner, "{known:?}");
    }
}

#[test]
fn a_claim_lasts_for_one_run_of_its_container() {
    let mut state = State::default();
    state.claim("a1");
    state.observe(seen("a", Created, None));
    assert_eq!(state.told(), ["a1 Starting"]);
    for now in [Running, Restarting, Running] {
        state.observe(seen("a", now, None));
    }
    assert_eq!(state.told(), ["a1 Running"]);
    state.observe(seen("a", Exited, Some(137)));
    assert_eq!((state.updates[0].exit_code, state.updates[0].signal), (Some(137), Some(9)));
    state.claim("a2");
    state.engine_up(Engine::default(), vec![seen("a", Exited, Some(137))]);
    assert_eq!(state.told(), ["a1 Failed", "a2 Starting"]);
    state.observe(seen("a", Running, None));
    state.observe(seen("a", Exited, Some(0)));
    assert_eq!((state.told(), state.unused.len()), (vec!["a2 Running".to_owned(), "a2 Finished".to_owned()], 0));
    state.removed("a", "a");
    assert_eq!(state.unused, ["a"]);
}

#[test]
fn a_kill_stops_only_a_container_that_runs_and_has_no_other_claim() {
    let mut state = State::default();
    state.observe(seen("a", Running, None));
    ["a1", "a2", "b1"].into_iter().for_each(|name| state.claim(name));
    assert_eq!(state.told(), ["a1 Running", "a2 Running", "b1 Starting"]);
    assert_eq!([state.kill(&task("a1"), KillPolicy::HARD), state.kill(&task("b1"), KillPolicy::HARD)], [None, None]);
    let (id, policy) = state.kill(&task("a2"), KillPolicy::UNDRAINED).unwrap();
    assert_eq!((id.as_str(), policy.grace), ("a", Some(Duration::from_secs(7))));
    state.observe(seen("a", Exited, Some(0)));
    state.killed(&task("a2"), "late");
    assert_eq!(state.told(), ["a1 Killed", "b1 Killed", "a2 Killing", "a2 Killed"]);
}

#[test]
fn claims_outlast_the_engine_and_then_follow_its_list() {
    let mut state = State::default();
    state.engine_up(Engine::default(), ["a", "b", "c"].map(|id| seen(id, Running, None)).into());
    ["a1", "b1", "c1", "d1"].into_iter().for_each(|name| state.claim(name));
    state.told();
    assert_eq!([state.engine_down("gone".to_owned()), state.engine_down("still".to_owned())], [true, false]);
    assert_eq!((state.told().len(), state.snapshot()), (0, vec![NodeReport::EngineDown("gone".to_owned())]));
    state.engine_up(Engine::default(), vec![seen("a", Running, None), seen("b", Exited, Some(255))]);
    assert_eq!(state.told(), ["b1 Failed", "c1 Killed"]);
    assert!(state.key_of_task(&task("a1")).is_some() && state.key_of_task(&task("d1")).is_some());
}

#[test]
fn a_container_with_the_key_of_another_one_changes_nothing() {
    let mut state = State::default();
    state.engine_up(Engine::default(), vec![seen("a", Running, None), seen("a-copy", Exited, Some(1))]);
    state.claim("a1");
    state.reports.clear();
    state.observe(seen("a-copy", Exited, Some(1)));
    state.removed("a", "a-copy");
    assert_eq!((state.told(), state.reports.len()), (vec!["a1 Running".to_owned()], 0));
}

#[test]
fn a_claim_ends_without_a_stop_while_the_engine_is_down() {
    let mut state = State::default();
    state.engine_up(Engine::default(), vec![seen("a", Running, None)]);
    state.claim("a1");
    state.engine_down("it hangs".to_owned());
    assert!(state.kill(&task("a1"), KillPolicy { drain: None, grace: None }).is_none());
    assert_eq!(state.told(), ["a1 Running", "a1 Killed"]);
}

#[test]
fn a_claim_outlasts_an_exit_while_a_restart_is_under_way() {
    let mut state = State::default();
    state.observe(seen("a", Running, None));
    state.claim("a1");
    state.begin_restart("a");
    state.begin_restart("a");
    for _ in 0..2 {
        state.observe(seen("a", Exited, Some(137)));
        assert_eq!(state.container("a").unwrap().state, Restarting);
        state.end_restart("a");
        state.observe(seen("a", Running, None));
    }
    assert_eq!(state.told(), ["a1 Running"]);
    state.observe(seen("a", Exited, Some(0)));
    assert_eq!(state.told(), ["a1 Finished"]);
}

#[test]
fn the_next_executor_knows_which_containers_a_kill_has_interrupted() {
    let mut state = State::default();
    state.engine_up(Engine::default(), vec![seen("a1", Running, None), seen("b1", Running, None)]);
    state.claim("a");
    state.kill(&task("a"), KillPolicy::default());
    assert_eq!(state.unsaved, ["a"]);
    state.observe(seen("a1", Exited, Some(0)));
    state.observe(seen("b1", Exited, Some(0)));

    let mut next = State::new(state.interrupted);
    next.engine_up(Engine::default(), vec![seen("a1", Exited, None), seen("b1", Exited, None)]);
    let reported = |state: &State| state.containers().map(|found| found.is_interrupted).collect::<Vec<_>>();
    assert_eq!(reported(&next), [Some(true), Some(false)]);
    next.observe(seen("a1", Running, None));
    next.observe(seen("a1", Exited, Some(0)));
    assert_eq!(reported(&next), [Some(false); 2]);
}
