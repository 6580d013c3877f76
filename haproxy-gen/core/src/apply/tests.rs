//! Plans against a HAProxy that does what its manual says.

use super::{
    Applied, Batch, Command, Drains, OldWorker, Plan, Process, Reason, Running, RunningServer, ServerKey,
    StoppingTasks, answers, busy_servers, parse_map_dump, parse_processes, parse_servers, plan, reload_pause,
};
use crate::{
    model::{Built, Model, Options, ServerState, build},
    render::{Map, Params, Rendered, Renderer},
    source::{AppCache, Apps, TaskId, read_apps},
};
use proptest::prelude::*;
use proto_types::time::Monotonic;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const DIRECTORY: &str = "/maps";

const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

fn at(seconds: u64) -> Monotonic {
    Monotonic(Duration::from_secs(seconds))
}

fn key(server: u8) -> ServerKey {
    ServerKey { backend: "web_10000".to_owned(), server: format!("10_0_0_{server}_31000") }
}

/// An app with tasks: number, whether about to be killed.
fn apps(tasks: &[(u8, bool)], labels: Value) -> Apps {
    let tasks: Vec<Value> = tasks
        .iter()
        .map(|(number, killing)| {
            let state = if *killing { "TASK_KILLING" } else { "TASK_RUNNING" };
            json!({"id": format!("web.{number}"), "host": format!("10.0.0.{number}"), "ports": [31000], "state": state})
        })
        .collect();
    let app = json!({"id": "/web", "labels": labels, "portDefinitions": [{"port": 10000}], "tasks": tasks});
    let mut known = AppCache::default();
    known.merge(read_apps(json!({"apps": [app]}).to_string().as_bytes()).expect("apps"));
    known.apps().clone()
}

/// What HAProxy is to do for such an app.
fn wanted(tasks: &[(u8, bool)], labels: Value) -> (Built, Rendered) {
    let built = build(&apps(tasks, labels), &Options::default());
    let params = Params { directory: DIRECTORY.to_owned(), ..Params::default() };
    let rendered = Renderer::new(BTreeMap::new()).expect("templates").render(&built.model, &params).expect("a text");
    (built, rendered)
}

/// A HAProxy in memory.
#[derive(Debug, Clone)]
struct Fake(Running);

impl Fake {
    fn of(built: &Built) -> Self {
        let mut running = Running { backends: built.model.services.keys().cloned().collect(), ..Running::default() };
        running.maps = Map::ALL.into_iter().map(|map| (map, BTreeMap::new())).collect();
        Self(running)
    }

    fn server(&mut self, key: &ServerKey) -> &mut RunningServer {
        self.0.servers.get_mut(key).unwrap_or_else(|| panic!("there is no server {key}"))
    }

    fn map(&mut self, path: &str) -> &mut BTreeMap<String, Vec<String>> {
        let map = Map::ALL.into_iter().find(|map| map.path(DIRECTORY) == path).expect("a known map");
        self.0.maps.entry(map).or_default()
    }

    fn run(&mut self, command: &Command) {
        match command {
            Command::AddServer { backend, server, .. } => {
                assert!(self.0.servers_of(backend).all(|(_, other)| other.id != server.id), "the id is taken");
                let added = RunningServer {
                    id: server.id,
                    address: Some(server.address),
                    port: server.port,
                    weight: server.weight,
                    state: ServerState::Maintenance,
                    sessions: 0,
                };
                let key = ServerKey { backend: backend.clone(), server: server.name.clone() };
                assert_eq!(self.0.servers.insert(key, added), None, "the server is there already");
            }
            Command::SetCookieKey(backend) => assert!(self.0.backends.contains(backend), "there is no such backend"),
            Command::EnableHealth(key) => {
                self.server(key);
            }
            Command::SetState(key, state) => self.server(key).state = *state,
            Command::SetWeight(key, weight) => self.server(key).weight = *weight,
            Command::SetAddress(key, address, port) => {
                let server = self.server(key);
                server.address = Some(*address);
                server.port = *port;
            }
            Command::ShutdownSessions(key) => self.server(key).sessions = 0,
            Command::DeleteServer(key) => {
                let server = self.server(key);
                assert_eq!((server.state, server.sessions), (ServerState::Maintenance, 0), "it cannot be deleted");
                self.0.servers.remove(key);
            }
            Command::AddMap { map, key, value } => {
                let old = self.map(map).insert(key.clone(), vec![value.clone()]);
                assert_eq!(old, None, "the key would come twice");
            }
            Command::SetMap { map, key, value } => {
                let values = self.map(map).get_mut(key).expect("a key");
                values.iter_mut().for_each(|old| old.clone_from(value));
            }
            Command::DeleteMap { map, key } => {
                self.map(map).remove(key).expect("a key");
            }
        }
    }

    fn plan(&self, wanted: &(Built, Rendered), drains: &mut Drains, now: Monotonic) -> Plan {
        let (built, rendered) = wanted;
        let applied = Applied { topology: Some(&rendered.topology), directory: DIRECTORY };
        plan(&self.0, &built.model, rendered, applied, drains, now, DRAIN_TIMEOUT)
    }

    /// Plans and carries out; the lines that were sent.
    fn step(&mut self, wanted: &(Built, Rendered), drains: &mut Drains, now: Monotonic) -> Vec<String> {
        let Plan { batches, reload } = self.plan(wanted, drains, now);
        assert_eq!(reload, []);
        batches.iter().flat_map(|batch| &batch.commands).for_each(|command| self.run(command));
        batches.iter().map(ToString::to_string).collect()
    }
}

#[test]
fn one_task_more_or_less_is_one_exchange() {
    let mut drains = Drains::default();
    let one = wanted(&[(1, false)], json!({}));
    let mut haproxy = Fake::of(&one.0);
    let id = one.0.model.services["web_10000"].servers["10_0_0_1_31000"].id;
    assert_eq!(
        haproxy.step(&one, &mut drains, at(0)),
        [format!(
            "add server web_10000/10_0_0_1_31000 10.0.0.1:31000 id {id} weight 100;set server web_10000/10_0_0_1_31000 state ready"
        )]
    );
    assert_eq!(haproxy.plan(&one, &mut drains, at(0)), Plan::default());
    let none = wanted(&[], json!({}));
    assert_eq!(
        haproxy.step(&none, &mut drains, at(0)),
        ["set server web_10000/10_0_0_1_31000 state maint;del server web_10000/10_0_0_1_31000"]
    );
}

#[test]
fn a_server_with_sessions_is_drained_until_they_end() {
    let mut drains = Drains::default();
    let one = wanted(&[(1, false)], json!({}));
    let none = wanted(&[], json!({}));
    let mut haproxy = Fake::of(&one.0);
    haproxy.step(&one, &mut drains, at(0));
    haproxy.server(&key(1)).sessions = 2;
    assert_eq!(haproxy.step(&none, &mut drains, at(1)), ["set server web_10000/10_0_0_1_31000 state drain"]);
    assert_eq!(drains.next_deadline(), Some(at(61)));
    assert_eq!(haproxy.step(&none, &mut drains, at(60)), [""; 0]);
    haproxy.server(&key(1)).sessions = 0;
    assert_eq!(haproxy.step(&none, &mut drains, at(60)).len(), 1);
    assert!(haproxy.0.servers.is_empty());
    assert_eq!(haproxy.plan(&none, &mut drains, at(60)), Plan::default());
    assert_eq!(drains.next_deadline(), None);
}

#[test]
fn a_task_that_is_being_killed_is_in_use_while_any_worker_has_sessions_with_it() {
    let mut drains = Drains::default();
    let killing = |killing| wanted(&[(1, killing), (2, false)], json!({}));
    let mut haproxy = Fake::of(&killing(false).0);
    haproxy.step(&killing(false), &mut drains, at(0));
    let mut stopping_tasks = StoppingTasks::default();
    let mut stopping = |killed| {
        let apps = apps(&[(1, killed), (2, false)], json!({}));
        let model = killing(killed).0.model;
        stopping_tasks.note(&apps, &model);
        (stopping_tasks.stopping(&apps), stopping_tasks.clone())
    };
    assert!(stopping(false).0.is_empty());
    let task = TaskId("web.1".to_owned());
    let no_others = BTreeMap::new();
    let (leaving, stopping_tasks) = stopping(true);
    assert_eq!(leaving, BTreeSet::from([task.clone()]));
    let is_used = |haproxy: &Fake, others| stopping_tasks.is_used(&task, &busy_servers(&haproxy.0, others));
    assert!(is_used(&haproxy, &no_others), "it may get new ones");
    haproxy.step(&killing(true), &mut drains, at(1));
    haproxy.server(&key(1)).sessions = 1;
    assert!(is_used(&haproxy, &no_others));
    haproxy.server(&key(1)).sessions = 0;
    let renamed = ServerKey { backend: "as_it_was_called".to_owned(), ..key(1) };
    let before = BTreeMap::from([(renamed, 1)]);
    assert!(is_used(&haproxy, &before), "a worker before has one");
    assert!(!is_used(&haproxy, &no_others));
}

#[test]
fn after_a_restart_a_task_is_in_use_under_its_earlier_address() {
    let tasks = [(1, true), (2, false)];
    let mut stopping_tasks = StoppingTasks::default();
    let model = wanted(&tasks, json!({})).0.model;
    stopping_tasks.note(&apps(&tasks, json!({})), &model);
    for (server, is_used) in [("10_0_0_2_31000", false), ("old_10_0_0_9_31001", false), ("old_10_0_0_9_31000", true)] {
        stopping_tasks.note_earlier_servers(&model, [ServerKey { server: server.to_owned(), ..key(1) }].iter());
        assert_eq!(stopping_tasks.is_used(&TaskId("web.1".to_owned()), &BTreeSet::from([server])), is_used, "{server}");
    }
}

#[test]
fn who_has_the_place_of_another_does_not_keep_it() {
    let mut stopping_tasks = StoppingTasks::default();
    let app = |id: &str| {
        let task = json!({"id": format!("{id}.1"), "host": "10.0.0.1", "ports": [31000], "state": "TASK_RUNNING"});
        let app = json!({"id": format!("/{id}"), "portDefinitions": [{"port": 10000}], "tasks": [task]});
        let mut known = AppCache::default();
        known.merge(read_apps(json!({"apps": [app]}).to_string().as_bytes()).expect("apps"));
        let model = build(known.apps(), &Options::default()).model;
        (known.apps().clone(), model)
    };
    let (old, old_model) = app("old");
    let (new, new_model) = app("new");
    stopping_tasks.note(&old, &old_model);
    stopping_tasks.note(&new, &new_model);
    let gone = TaskId("old.1".to_owned());
    assert_eq!(stopping_tasks.stopping(&new), BTreeSet::from([gone.clone()]));
    assert!(!stopping_tasks.is_used(&gone, &BTreeSet::from(["10_0_0_1_31000"])));
}

#[test]
fn sessions_that_the_source_waits_for_are_not_ended() {
    let mut drains = Drains::default();
    let one = wanted(&[(1, false)], json!({}));
    let none = wanted(&[], json!({}));
    let mut haproxy = Fake::of(&one.0);
    haproxy.step(&one, &mut drains, at(0));
    haproxy.server(&key(1)).sessions = 2;
    drains.spare(BTreeSet::from([key(1).server]));
    haproxy.step(&none, &mut drains, at(1));
    assert_eq!(haproxy.step(&none, &mut drains, at(1000)), [""; 0]);
    drains.spare(BTreeSet::new());
    assert!(haproxy.step(&none, &mut drains, at(1001))[0].contains("shutdown sessions"));
}

#[test]
fn tasks_of_an_app_that_is_gone_depart_until_the_source_knows_them_no_more() {
    let mut stopping_tasks = StoppingTasks::default();
    let running = apps(&[(1, false), (2, false)], json!({}));
    stopping_tasks.note(&running, &wanted(&[(1, false), (2, false)], json!({})).0.model);
    let one = apps(&[(2, false)], json!({}));
    stopping_tasks.note(&one, &wanted(&[(2, false)], json!({})).0.model);
    let none = Apps::new();
    stopping_tasks.note(&none, &Model::default());
    let two = TaskId("web.2".to_owned());
    assert_eq!(stopping_tasks.stopping(&none), BTreeSet::from([two.clone()]), "the other has ended before");
    stopping_tasks.forget(&two);
    assert!(stopping_tasks.stopping(&none).is_empty());
}

#[test]
fn a_task_that_never_got_traffic_departs_unused() {
    let checked = json!({"id": "/web", "portDefinitions": [{"port": 10000}], "healthChecks": [{"protocol": "TCP"}],
        "tasks": [{"id": "web.1", "host": "10.0.0.1", "ports": [31000], "state": "TASK_KILLING"}]});
    let mut known = AppCache::default();
    known.merge(read_apps(json!({"apps": [checked]}).to_string().as_bytes()).expect("apps"));
    let model = build(known.apps(), &Options::default()).model;
    assert!(model.services["web_10000"].servers.is_empty());
    let mut stopping_tasks = StoppingTasks::default();
    stopping_tasks.note(known.apps(), &model);
    let task = TaskId("web.1".to_owned());
    assert_eq!(stopping_tasks.stopping(known.apps()), BTreeSet::from([task.clone()]));
    assert!(!stopping_tasks.is_used(&task, &BTreeSet::new()));
}

#[test]
fn at_the_deadline_sessions_are_ended() {
    let mut drains = Drains::default();
    let one = wanted(&[(1, false)], json!({}));
    let none = wanted(&[], json!({}));
    let mut haproxy = Fake::of(&one.0);
    haproxy.step(&one, &mut drains, at(0));
    haproxy.server(&key(1)).sessions = 2;
    haproxy.step(&none, &mut drains, at(1));
    let name = "web_10000/10_0_0_1_31000";
    let sent = format!("set server {name} state maint;shutdown sessions server {name};del server {name}");
    assert_eq!(haproxy.step(&none, &mut drains, at(61)), [sent]);
}

#[test]
fn a_server_that_is_wanted_again_is_given_back() {
    let mut drains = Drains::default();
    let one = wanted(&[(1, false)], json!({}));
    let none = wanted(&[], json!({}));
    let mut haproxy = Fake::of(&one.0);
    haproxy.step(&one, &mut drains, at(0));
    haproxy.server(&key(1)).sessions = 2;
    haproxy.step(&none, &mut drains, at(1));
    assert_eq!(haproxy.step(&one, &mut drains, at(100)), ["set server web_10000/10_0_0_1_31000 state ready"]);
    assert_eq!(drains.next_deadline(), None);
}

#[test]
fn a_task_that_is_about_to_be_killed_drains_and_sticky_clients_have_no_say() {
    let mut drains = Drains::default();
    let mut haproxy = Fake::of(&wanted(&[], json!({})).0);
    haproxy.step(&wanted(&[(1, false)], json!({})), &mut drains, at(0));
    let sent = haproxy.step(&wanted(&[(1, true)], json!({})), &mut drains, at(0));
    assert_eq!(sent, ["set server web_10000/10_0_0_1_31000 state drain"]);
    let sticky = json!({"HAPROXY_0_MODE": "http", "HAPROXY_0_STICKY": "true"});
    let mut haproxy = Fake::of(&wanted(&[], sticky.clone()).0);
    haproxy.step(&wanted(&[(1, false)], sticky.clone()), &mut drains, at(0));
    let sent = haproxy.step(&wanted(&[(1, true)], sticky), &mut drains, at(0));
    assert_eq!(sent, ["set server web_10000/10_0_0_1_31000 state maint"]);
}

#[test]
fn what_cannot_be_done_by_commands_is_a_reload_with_its_reason() {
    let before = wanted(&[(1, false)], json!({}));
    let after = wanted(&[(1, false)], json!({"HAPROXY_0_BALANCE": "leastconn"}));
    let haproxy = Fake::of(&before.0);
    let plan_from = |running: &Running, topology| {
        let applied = Applied { topology, directory: DIRECTORY };
        plan(running, &after.0.model, &after.1, applied, &mut Drains::default(), at(0), DRAIN_TIMEOUT)
    };
    let texts = |plan: Plan| plan.reload.iter().map(Reason::to_string).collect::<Vec<_>>();
    assert_eq!(texts(plan_from(&haproxy.0, Some(&before.1.topology))), ["backend web_10000 changed"]);
    assert_eq!(texts(plan_from(&haproxy.0, None)), ["HAProxy's current configuration is unknown"]);
    assert_eq!(texts(plan_from(&Running::default(), Some(&after.1.topology))), ["HAProxy has no backend web_10000"]);
    // The new server is there without it, and nothing else changes.
    let before = plan_from(&haproxy.0, Some(&before.1.topology)).batches;
    let commands = before.iter().flat_map(|batch| &batch.commands);
    assert!(commands.clone().count() == 2 && commands.clone().any(|one| matches!(one, Command::AddServer { .. })));
}

#[test]
fn a_taken_number_is_stepped_over() {
    let one = wanted(&[(1, false)], json!({}));
    let id = one.0.model.services["web_10000"].servers["10_0_0_1_31000"].id;
    let mut haproxy = Fake::of(&one.0);
    let foreign = RunningServer { id, address: None, port: 1, weight: 1, state: ServerState::Ready, sessions: 1 };
    haproxy.0.servers.insert(ServerKey { server: "foreign".to_owned(), ..key(1) }, foreign);
    haproxy.step(&one, &mut Drains::default(), at(0));
    assert_eq!(haproxy.server(&key(1)).id, id + 1);
}

#[test]
fn a_long_plan_is_cut_between_servers() {
    let tasks: Vec<(u8, bool)> = (1..=200).map(|number| (number, false)).collect();
    let many = wanted(&tasks, json!({}));
    let haproxy = Fake::of(&many.0);
    let batches = haproxy.plan(&many, &mut Drains::default(), at(0)).batches;
    assert!(batches.len() > 1 && batches.iter().all(|batch| batch.to_string().len() <= super::BATCH_LONGEST));
    assert!(batches.iter().all(|batch| batch.commands.len() % 2 == 0));
}

#[test]
fn answers_are_told_apart() {
    let state = |server| Command::SetState(key(server), ServerState::Maintenance);
    let commands = vec![state(1), Command::DeleteServer(key(1)), state(2), Command::DeleteServer(key(2)), state(3)];
    let batch = Batch { commands };
    assert!(batch.line().starts_with("set server web_10000/10_0_0_1_31000 state maint;show cli level;del server "));
    let failed = |text: &str| -> Vec<(String, String, bool)> {
        let failed = answers(&batch, text).into_iter();
        failed.map(|failed| (failed.command, failed.answer, failed.early)).collect()
    };
    // As HAProxy 2.6 and 3.0 write them, and with more or fewer empty lines.
    for deleted in ["Server deleted.\n", "Server deleted.\n\n", "\nServer deleted.\n\n\n"] {
        for silent in ["", "\n", "\n\n"] {
            let mark = "admin\n\n";
            let all = [silent, deleted, silent, deleted, silent].map(|answer| format!("{answer}{mark}")).concat();
            assert_eq!(failed(&all), [], "{all:?}");
            let early = "Server still has connections attached to it, cannot remove it.\n";
            let some = [silent, early, "No such server.\n\n", deleted].map(|answer| format!("{answer}{mark}")).concat();
            let some = failed(&some);
            assert_eq!((some[0].1.as_str(), some[0].2), (early.trim(), true));
            let named = |server| format!("set server {} state maint", key(server));
            assert_eq!(some[1], (named(2), "No such server.".to_owned(), false));
            assert_eq!(some[2..], [(named(3), "no answer".to_owned(), false)]);
        }
    }
}

#[test]
fn a_new_address_is_confirmed_in_several_ways() {
    let batch = Batch { commands: vec![Command::SetAddress(key(1), [10, 0, 0, 1].into(), 1)] };
    let good = [
        "IP changed from '10.0.0.2' to '10.0.0.1', no need to change the port by 'stats socket command'",
        "no need to change the addr, port changed from '2' to '1' by 'stats socket command'",
        "port changed from '2' to '1' by 'stats socket command'",
        "nothing changed",
    ];
    for answer in good {
        assert_eq!(answers(&batch, &format!("{answer}\n\nadmin\n")), []);
    }
    assert_eq!(answers(&batch, "Invalid addr '10'\n\nadmin\n").len(), 1);
}

const STATE: &str = "1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight ...
4 web_10000 7 a 127.0.0.1 2 0 100 100 0 8 2 0 6 0 0 1 - 19001 - 0 0 - - 0
4 web_10000 8 b fd00::1 0 5 50 100 0 1 0 0 8 0 0 1 - 19002 - 0 0 - - 0
4 web_10000 9 c - 2 12 0 100 0 1 0 0 8 0 0 1 - 19003 - 0 0 - - 0

";

#[test]
fn states_of_servers_are_read() {
    let servers = parse_servers(STATE).expect("a state");
    let read: Vec<_> = servers.values().map(|server| (server.id, server.port, server.weight, server.state)).collect();
    let ready = ServerState::Ready;
    let drain = ServerState::Drain;
    let maintenance = ServerState::Maintenance;
    assert_eq!(read, [(7, 19001, 100, ready), (8, 19002, 50, maintenance), (9, 19003, 0, drain)]);
    assert!(parse_servers("2\n").is_err() && parse_servers("").is_err());
    let cut = parse_servers("1\n# be_id\n4 web_10000 7 a 127.0").expect_err("cut");
    assert!(cut.to_string().contains("show servers state"));
}

#[test]
fn answers_about_the_state_and_the_processes_are_read() {
    let answer = format!(
        "Name: HAProxy\nPid: 17\n\nadmin\n\n{STATE}admin\n\n# pxname,svname,qcur,qmax,scur,smax\nweb_10000,FRONTEND,,,5,\n\
         web_10000,a,1,2,3,\nweb_10000,BACKEND,0,0,3,\n\nadmin\n\n\nadmin\n\n\
         Unknown map identifier. Please use #<id> or <file>.\n\nadmin\n\n\
         Unknown map identifier. Please use #<id> or <file>.\n\nadmin\n\n0x1 /a a_1\n0x2 /a b_1\n\nadmin\n\n\
         Unknown map identifier. Please use #<id> or <file>.\n\nadmin\n\n"
    );
    let running = Running::read(&answer).expect("readable");
    assert_eq!((running.pid, running.backends), (17, ["web_10000".to_owned()].into()));
    assert_eq!(running.servers.values().map(|server| server.sessions).collect::<Vec<_>>(), [4, 0, 0]);
    let apps = BTreeMap::from([("/a".to_owned(), vec!["a_1".to_owned(), "b_1".to_owned()])]);
    assert_eq!(running.maps, BTreeMap::from([(Map::Domains, BTreeMap::new()), (Map::Apps, apps)]));
    for cut in ["0x1", "Unknown map", "web_10000,BACKEND", "# pxname", "4 web_10000 9"] {
        let end = answer.find(cut).expect("a place");
        assert!(Running::read(&answer[..end]).is_err(), "{cut}");
    }
    let text = "#<PID>          <type>          <reloads>       <uptime>        <version>      \n\
                19432           master          1 [failed: 2]   0d00h00m02s     2.6.12-1+deb12u4\n# workers\n\
                19448           worker          0               0d00h00m01s     2.6.12-1+deb12u4\n# old workers\n\
                19435           worker          1               0d00h00m09s     2.6.12-1+deb12u4\n# programs\n\n";
    let processes = parse_processes(text).expect("processes");
    let master = processes.master.expect("a master");
    assert_eq!((master.pid, master.reloads, master.uptime.as_str()), (19432, 1, "0d00h00m02s"));
    assert_eq!((processes.failed_reloads, processes.workers[0].pid, processes.old_workers[0].pid), (2, 19448, 19435));
    assert!(parse_processes("").is_err());
}

#[test]
fn the_worker_that_goes_on_after_a_failed_reload_is_no_old_one() {
    let text = "#<PID>          <type>          <reloads>       <uptime>        <version>\n\
                2680            master          3 [failed: 1]   0d00h00m04s     3.2.26-1\n# workers\n# old workers\n\
                2801            worker          1               0d00h00m02s     3.2.26-1\n\
                2700            worker          2               0d00h00m03s     3.2.26-1\n\n";
    let processes = parse_processes(text).expect("processes");
    let pids = |workers: &[Process]| workers.iter().map(|worker| worker.pid).collect::<Vec<_>>();
    assert_eq!((pids(&processes.workers), pids(&processes.old_workers)), (vec![2801], vec![2700]));
}

fn state() -> impl Strategy<Value = ServerState> {
    prop_oneof![Just(ServerState::Ready), Just(ServerState::Drain), Just(ServerState::Maintenance)]
}

proptest! {
    #[test]
    fn plans_lead_to_what_is_wanted(
        tasks in prop::collection::btree_map(1_u8..30, any::<bool>(), 0..12),
        present in prop::collection::btree_map(1_u8..40, (state(), 0_u16..256, 0_u64..3, any::<bool>()), 0..12),
        name in prop::option::of("[a-c]\\.example\\.com"),
        entries in prop::collection::btree_map("[a-c]\\.example\\.com", prop::collection::vec("[x-z]_1", 1..3), 0..4),
    ) {
        let labels = name.map_or(json!({}), |name| json!({"HAPROXY_0_VHOST": name}));
        let tasks: Vec<(u8, bool)> = tasks.into_iter().collect();
        let wanted = wanted(&tasks, labels);
        let mut haproxy = Fake::of(&wanted.0);
        for (number, (state, weight, sessions, moved)) in present {
            let address = Some([10, 0, 0, number].into());
            let port = if moved { 1 } else { 31000 };
            let server = RunningServer { id: u32::from(number), address, port, weight, state, sessions };
            haproxy.0.servers.insert(key(number), server);
        }
        haproxy.0.maps.insert(Map::Domains, entries);
        let mut drains = Drains::default();
        haproxy.step(&wanted, &mut drains, at(0));
        // What is wanted is there at once, what is not gets nothing new.
        let service = &wanted.0.model.services["web_10000"];
        for (server_key, server) in &haproxy.0.servers {
            match service.servers.get(&server_key.server) {
                Some(wished) => {
                    prop_assert_eq!((server.address, server.port), (Some(wished.address), wished.port));
                    prop_assert_eq!(server.weight, wished.weight);
                    prop_assert_eq!(server.state == ServerState::Ready, wished.state == ServerState::Ready);
                }
                None => prop_assert!(server.state != ServerState::Ready && server.sessions > 0),
            }
        }
        for name in service.servers.keys() {
            let key = ServerKey { server: name.clone(), backend: "web_10000".to_owned() };
            prop_assert!(haproxy.0.servers.contains_key(&key));
        }
        for map in Map::ALL {
            let present = haproxy.0.maps[&map].iter().map(|(key, values)| (key.as_str(), values[0].as_str()));
            prop_assert_eq!(present.collect::<Vec<_>>(), wanted.1.maps.entries(map).collect::<Vec<_>>());
        }
        // After the deadline nothing else is there, and nothing is left to do.
        haproxy.step(&wanted, &mut drains, at(61));
        prop_assert_eq!(haproxy.0.servers.len(), service.servers.len());
        prop_assert_eq!(haproxy.plan(&wanted, &mut drains, at(61)), Plan::default());
        prop_assert_eq!(drains, Drains::default());
    }

    #[test]
    fn no_answer_makes_a_reader_panic(text in any::<String>(), words in "[0-9a-z \n,#\"\\-]{0,200}") {
        for text in [&text, &words, &format!("1\n{words}"), &format!("# {words}")] {
            let _ = (parse_servers(text), super::parse_stats(text), parse_processes(text), parse_map_dump(text));
            let _ = Running::read(&format!("admin\n{STATE}admin\n# pxname,svname,qcur,qmax,scur,\n{text}"));
            let batch = Batch { commands: vec![Command::DeleteServer(key(1)), Command::EnableHealth(key(1))] };
            let _ = answers(&batch, text);
        }
    }
}

#[test]
fn reloads_slow_down_as_old_workers_pile_up() {
    let pauses = [0, 16, 17, 20, 27, 28, 1000].map(|workers| reload_pause(workers).as_secs());
    assert_eq!(pauses, [0, 0, 2, 16, 2048, 3600, 3600]);
}

#[test]
fn a_new_address_waits_only_when_old_workers_threaten_the_memory() {
    use super::{Reason, pause_for};
    let new = [Reason::Files, Reason::Section(crate::render::Change::New("frontend a".to_owned()))];
    let pauses = [64, 65].map(|workers| pause_for(&new, workers, 4 << 30).as_secs());
    assert_eq!(pauses, [0, 2]);
    assert_eq!(pause_for(&[Reason::Files], 64, 4 << 30), reload_pause(64));
}

#[test]
fn an_old_worker_sends_its_last_requests_to_a_current_server() {
    for sticky in [false, true] {
        let ready =
            RunningServer { id: 1, address: None, port: 31000, weight: 100, state: ServerState::Ready, sessions: 0 };
        let mut worker = OldWorker::new([(key(1), ready), (key(2), ready)].into());
        let mut commands = |tasks: &[(u8, bool)]| {
            let (built, rendered) =
                wanted(tasks, json!({"HAPROXY_0_MODE": "http", "HAPROXY_0_STICKY": sticky.to_string()}));
            let redirect = worker.plan(&built.model, &rendered, &Running::default()).pop();
            let text = redirect.as_ref().map(|redirect| redirect.commands.join(";")).unwrap_or_default();
            redirect.into_iter().for_each(|redirect| worker.note(redirect));
            text
        };
        assert_eq!(commands(&[(1, false), (2, false), (3, false)]), "");
        let one_left = commands(&[(1, true), (2, false), (3, false)]);
        assert_eq!(one_left.starts_with("set var") && one_left.ends_with("str(10_0_0_2_31000)"), !sticky, "{one_left}");
        let replaced = commands(&[(3, false)]);
        assert!(replaced.starts_with("add server web_10000/10_0_0_3_31000 "), "{replaced}");
        assert!(replaced.ends_with("str(10_0_0_3_31000)"), "{replaced}");
        assert_eq!(commands(&[(3, false), (4, false)]), "");
    }
}

#[test]
fn deletions_are_taken_out_and_the_rest_keeps_its_order() {
    let state = |number| Command::SetState(key(number), ServerState::Maintenance);
    let mixed = Batch { commands: vec![state(1), Command::DeleteServer(key(1)), state(2)] };
    let mut batches = [vec![mixed], Batch::deletions(vec![key(2)])].concat();
    assert_eq!(Batch::take_deletions(&mut batches), [key(1), key(2)]);
    assert_eq!(batches, [Batch { commands: vec![state(1), state(2)] }]);
}

#[test]
fn only_a_complete_list_of_sessions_tells_which_servers_are_in_use() {
    let session = "0x7f1: proto=tcpv4 fe=web be=web_10000 srv=10_0_0_1_31000 ts=00\n";
    assert_eq!(super::servers_in_use(&format!("{session}\nadmin\n")), Ok([key(1)].into()));
    assert!(super::servers_in_use(session).is_err() && super::servers_in_use("").is_err());
}

#[test]
fn an_old_worker_ends_its_sessions_with_a_server_that_is_gone() {
    let ready =
        RunningServer { id: 1, address: None, port: 31000, weight: 100, state: ServerState::Ready, sessions: 1 };
    let mut worker = OldWorker::new([(key(1), ready), (key(2), ready)].into());
    let (built, _) = wanted(&[(2, false)], json!({}));
    let expired =
        |worker: &mut OldWorker, second| worker.expired(&built.model, &Drains::default(), at(second), DRAIN_TIMEOUT);
    assert_eq!((expired(&mut worker, 0), expired(&mut worker, 59)), ([].into(), [].into()));
    let due = expired(&mut worker, 60);
    let sessions = "0x7f1: proto=tcpv4 fe=web be=web_10000 srv=10_0_0_1_31000 ts=00\n\
                    0x7f2: proto=tcpv4 fe=web be=web_10000 srv=10_0_0_2_31000 ts=00\n\
                    0x1;reload: be=web_10000 srv=10_0_0_1_31000";
    assert_eq!(super::shutdown_commands(sessions, &due), ["shutdown session 0x7f1"]);
    worker.note_ended(due);
    assert_eq!(expired(&mut worker, 61), [].into());
}
