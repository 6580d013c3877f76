use super::*;
use batch_api::{JobId, Redirection, Spec};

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
    Attempt {
        job: &job,
        id: ElementId { job: job.id, index },
        element,
        placements: &placements,
        address: "",
        key: "k",
        grace_seconds: job.spec.kill_grace_seconds,
        lost_after: std::time::Duration::from_secs(300),
        mpi_default: MpiDefault::default(),
    }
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

#[test]
fn several_tasks_run_the_command_of_their_image() {
    let tasks = tasks(r#"{"docker": "any", "tasks": 2}"#, &[(0, "n1", 1), (1, "n2", 1)]);
    assert_eq!((tasks[1].command.shell, tasks[1].command.value.as_str()), (false, ""));
}

#[test]
fn the_line_of_a_container_keeps_all_output_signals_and_the_exit_code() {
    use std::{fs, os::unix::process::CommandExt, process};
    let sandbox = std::env::temp_dir().join(format!("proffer-container-output-{}", process::id()));
    let image = sandbox.join("image");
    fs::create_dir_all(&image).unwrap();
    let numbers = "echo 1; echo 2 >/dev/stderr; echo 3 >/dev/stdout";
    // The line has set its traps when it has removed the pipes.
    let signal = |name: &str| {
        format!(
            "trap \"echo {name}; exit 4\" {name}; while [ -e ../.proffer-pipe-3 ]; do :; done; \
             kill -{name} $LINE; while :; do :; done"
        )
    };
    let cases = [
        (format!("{numbers}; sleep 600 & exit 3"), None, 3, "1\n2\n3\n"),
        (numbers.to_owned(), Some("errors"), 0, "1\n3\n"),
        (numbers.to_owned(), Some("/dev/full"), 74, "1\n3\n"),
        ("[ out -ef ../out ]".to_owned(), None, 0, ""),
        (signal("USR1"), None, 4, "USR1\n"),
        (signal("INT"), None, 4, "INT\n"),
        (signal("TERM"), None, 4, "TERM\n"),
        (format!("exec setsid sh -c '{}'", signal("TERM")), None, 4, "TERM\n"),
    ];
    for (line, error, code, output) in cases {
        let spec = serde_json::json!({"command": ["sh", "-c", line], "docker": "any", "output": "out", "error": error});
        let task = tasks(&spec.to_string(), &[(0, "n1", 1)]).remove(0);
        // The limit ends a job that misses its signal.
        let script = format!("ulimit -t 20; export LINE=$$\n{}", task.command.value);
        let mut shell = process::Command::new("env");
        shell.args(["--default-signal", "sh", "-c", &script]);
        let status = shell.current_dir(&image).env("PROFFER_SANDBOX", &sandbox).process_group(0).status().unwrap();
        let written = fs::read_to_string(sandbox.join("out")).unwrap();
        assert_eq!((status.code(), written.as_str()), (Some(code), output), "{line}");
    }
    fs::remove_dir_all(sandbox).unwrap();
}

#[test]
fn a_container_without_the_programs_for_pipes_runs_its_job_and_warns_outside_of_the_output_file() {
    use std::{fs, os::unix::fs::symlink, process};
    let sandbox = std::env::temp_dir().join(format!("proffer-small-image-{}", process::id()));
    for missing in ["cat", "mkfifo", "sleep"] {
        let programs = sandbox.join("bin");
        fs::create_dir_all(&programs).unwrap();
        for name in ["cat", "dirname", "mkdir", "mkfifo", "sleep"].into_iter().filter(|name| *name != missing) {
            symlink(format!("/usr/bin/{name}"), programs.join(name)).unwrap();
        }
        let run = |line: &str, output: &str| {
            let spec = serde_json::json!({"command": ["/bin/sh", "-c", line], "docker": "any", "output": output});
            let task = tasks(&spec.to_string(), &[(0, "n1", 1)]).remove(0);
            let mut shell = process::Command::new("/bin/sh");
            shell.args(["-c", &task.command.value]).current_dir(&sandbox);
            let ended = shell.env("PATH", &programs).env("PROFFER_SANDBOX", &sandbox).output().unwrap();
            (ended.status.code(), String::from_utf8(ended.stderr).unwrap())
        };
        assert_eq!(run(r"printf 'a\0b\nc'; exit 3", "out").0, Some(3), "{missing}");
        assert_eq!(fs::read(sandbox.join("out")).unwrap(), b"a\0b\nc");
        let (code, warning) = run("echo 1; echo 2 >/dev/stdout", "out");
        assert_eq!(code, Some(0));
        assert!(warning.starts_with("proffer: warning") && warning.contains(missing), "{warning}");
        assert_eq!(run("echo 1", "/dev/null"), (Some(0), String::new()), "a device cannot be emptied");
        fs::remove_dir_all(&sandbox).unwrap();
    }
}
