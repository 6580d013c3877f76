use super::*;
use crate::{JobId, Redirection, Spec};

/// The tasks of a job whose tasks have one placement each, on two agents.
fn tasks(spec: &str, placements: &[(u32, &str, u32)]) -> Vec<Arc<TaskInfo>> {
    let spec: Spec = serde_json::from_str(spec).unwrap();
    let job = Job::new(JobId(7), "ann".to_owned(), 0, spec);
    let index = *job.ready.get_min().unwrap();
    let placement = |(node, host, slots): &(u32, &str, u32)| Placement {
        node: *node,
        host: (*host).to_owned(),
        slots: *slots,
        resources: job.spec.resources(),
        port: Some(9),
    };
    let placements: Vec<Placement> = placements.iter().map(placement).collect();
    let element = &Element { attempt: 1, ..Element::new(0) };
    Attempt { job: &job, id: ElementId { job: job.id, index }, element, placements: &placements, address: "", key: "k" }
        .tasks()
        .collect()
}

fn shown(tasks: &[Arc<TaskInfo>], names: &[&str]) -> Vec<String> {
    let value = |task: &Arc<TaskInfo>, name: &&str| task.command.environment.get(*name).cloned().unwrap_or_default();
    tasks.iter().map(|task| names.iter().map(|name| value(task, name)).collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn a_program_needs_no_shell() {
    let tasks = tasks(r#"{"command": ["echo", "a b"], "time_limit_seconds": 9}"#, &[(0, "n1", 1)]);
    let task = &tasks[0];
    assert_eq!((task.id.as_str(), task.command.shell, &*task.command.value), ("7.1.0", false, "echo"));
    assert_eq!(task.command.arguments, ["a b"]);
    assert_eq!(task.max_completion_time, Some(Duration::from_secs(9)));
}

#[test]
fn the_line_of_a_single_task_with_output_files_describes_itself() {
    let described = |spec: &str, slots| {
        let task = tasks(spec, &[(0, "n1", slots)]).remove(0);
        let description = Redirection::of(&task.command.value);
        assert_eq!(task.options.job_start, description.as_ref().map(|_| JobStart::Redirected));
        description
    };
    let expected = Redirection {
        command: vec!["echo".to_owned(), "a\nb".to_owned()],
        output: Some("/o/7".to_owned()),
        ..Redirection::default()
    };
    assert_eq!(described(r#"{"command": ["echo", "a\nb"], "output": "/o/%j"}"#, 1), Some(expected));
    assert_eq!(described(r#"{"command": ["a"], "output": "/o", "tasks": 2}"#, 2), None);
    assert_eq!(described(r#"{"command": ["a"], "directory": "/d"}"#, 1), None);
    assert_eq!(described(&format!(r#"{{"command": ["{}"], "output": "/o"}}"#, "a".repeat(9000)), 1), None);
}

#[test]
fn each_task_of_a_gang_knows_its_place() {
    let tasks = tasks(r#"{"command": ["a"], "tasks": 3}"#, &[(0, "n1", 1), (0, "n1", 1), (1, "n2", 1)]);
    let names = ["PROFFER_PROCID", "SLURM_LOCALID", "PROFFER_NODEID", "PROFFER_NTASKS", "PROFFER_NODELIST"];
    assert_eq!(shown(&tasks, &names), ["0 0 0 3 n1,n2", "1 1 0 3 n1,n2", "2 0 1 3 n1,n2"]);
    assert!(tasks[0].command.value.contains("for agent in 'n1:2' 'n2:1'; do"), "{}", tasks[0].command.value);
}

#[test]
fn an_element_of_an_array_knows_its_index() {
    let tasks = tasks(r#"{"command": ["a"], "array": "5-9:2"}"#, &[(0, "n1", 1)]);
    let names = ["SLURM_JOB_ID", "PROFFER_ARRAY_TASK_ID", "SLURM_ARRAY_TASK_COUNT", "SLURM_ARRAY_TASK_MAX"];
    assert_eq!(shown(&tasks, &names), ["7_5 5 3 9"]);
    assert_eq!(tasks[0].id.as_str(), "7_5.1.0");
}

#[test]
fn a_script_runs_on_the_first_agent_and_the_others_serve_it() {
    let script = r##"{"script": "#!/bin/sh\nmpirun ./a", "command": ["x'y"], "tasks": 4, "output": "/o/%j-%t-%x%%"}"##;
    let tasks = tasks(script, &[(0, "n1", 2), (1, "n2", 2)]);
    let line = &tasks[0].command.value;
    assert!(line.ends_with("exec \"$@\" \"$PROFFER_SANDBOX/job-script\" 'x'\\''y'"), "{line}");
    assert!(line.contains("exec >'/o/7-0-job%'"), "{line}");
    assert!(tasks[1].command.value.ends_with("step-server"));
    assert_eq!(shown(&tasks, &["PROFFER_STEP_HOSTS", "PROFFER_STEP_KEY"]), ["n1:9:2,n2:9:2 k", "n1:9:2,n2:9:2 k"]);
    let has_script = |task: &Arc<TaskInfo>| task.command.environment.contains_key("PROFFER_SCRIPT");
    assert_eq!(tasks.iter().map(has_script).collect::<Vec<_>>(), [true, false]);
}

#[test]
fn a_script_finds_its_tasks_also_if_they_share_its_agent() {
    let script = r##"{"script": "#!/bin/sh\nmpirun ./a", "tasks": 4}"##;
    let tasks = tasks(script, &[(0, "n1", 4)]);
    assert!(tasks[0].command.value.contains("HYDRA_HOST_FILE"), "{}", tasks[0].command.value);
    assert_eq!(shown(&tasks, &["PROFFER_STEP_HOSTS", "PROFFER_STEP_KEY"]), ["n1:9:4 k"]);
}

#[test]
fn open_mpi_gets_the_slots_of_each_agent_and_uses_tcp_between_agents_on_loopback() {
    let script = r##"{"script": "#!/bin/sh\nmpirun ./a", "tasks": 3}"##;
    let apart = tasks(script, &[(0, "n1", 2), (1, "n2", 1)]);
    let line = &apart[0].command.value;
    assert!(line.contains("'n1 slots=2' 'n2 slots=1' >\"$PROFFER_SANDBOX/hosts.open-mpi\""), "{line}");
    assert!(!line.contains("OMPI_MCA_btl"), "{line}");
    let together = tasks(script, &[(0, "127.0.0.1", 2), (1, "127.0.0.2", 1)]);
    assert!(together[0].command.value.contains("${OMPI_MCA_btl-tcp,self}"), "{}", together[0].command.value);
}
