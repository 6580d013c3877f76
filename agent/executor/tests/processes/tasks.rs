//! What tasks get, and how they end.

use crate::{
    runner::tests,
    world::{World, children, program, shell, until_gone},
};
use agent_executor::isolation::Choice;
use harness::require;
use harness::wait::until_true;
use nix::{
    sys::signal::{Signal, kill},
    unistd::{Pid, Uid},
};
use proffer_proto::v1::executor_event::Event as Wire;
use proto_types::{
    KillPolicy, TaskInfo, TaskState,
    health::{HealthCheck, Probe},
    status::Reason,
    task::{Command, Directory, DirectorySource, Rlimit},
};
use std::{fs, os::unix::fs::PermissionsExt, path::Path, time::Duration};

tests! {
    a_task_gets_its_place_and_environment,
    another_user_owns_its_place_and_output,
    a_process_finds_directories_at_absolute_paths,
    processes_share_private_ipc_only_by_name,
    arguments_and_limits_are_as_asked_for,
    an_end_is_told_as_it_was,
    what_cannot_be_started_says_why,
    a_kill_is_hard_after_the_grace_and_spares_nobody,
    what_a_shell_waits_for_has_the_grace_too,
    what_left_its_group_ends_with_its_task,
    a_task_is_free_of_what_its_agent_was_started_with,
    a_task_has_no_more_processes_than_it_may,
    a_task_that_takes_too_much_memory_fails,
    memory_that_a_task_leaves_is_not_the_next_ones,
    what_was_killed_for_want_of_memory_is_not_the_next_ones,
    a_cgroup_whose_helper_was_killed_is_not_used,
    many_tasks_at_once_all_end,
    an_unhealthy_task_is_told_and_killed,
    a_group_that_cannot_start_whole_does_not_run,
    a_task_that_cannot_be_read_fails_alone,
    many_large_tasks_come_as_one_message,
}

async fn a_task_gets_its_place_and_environment() {
    let mut world = World::new().await;
    let mut task = shell("t", "pwd; env | sort; echo oops >&2");
    task.command.environment.insert("MINE".to_owned(), "yes".to_owned());
    let status = world.outcome(task).await;
    assert_eq!((status.state, status.exit_code), (TaskState::Finished, Some(0)));
    let said = world.file("t", "stdout");
    let sandbox = world.sandbox("t").display().to_string();
    assert_eq!(said.lines().next(), Some(sandbox.as_str()));
    for variable in [
        "MINE=yes",
        &format!("LOGNAME={}", nix::unistd::User::from_uid(Uid::effective()).unwrap().unwrap().name),
        "PORT0=31000",
        "PORTS=31000,31001",
        "PROFFER_AGENT_ID=agent",
        "PROFFER_CPUS=0.5",
        "PROFFER_FRAMEWORK_ID=framework",
        "PROFFER_HOSTNAME=host",
        "PROFFER_MEM=64",
        "PROFFER_TASK_ID=t",
        &format!("PROFFER_SANDBOX={sandbox}"),
    ] {
        assert!(said.lines().any(|line| line == variable), "{variable} in\n{said}");
    }
    assert!(said.lines().any(|line| line.starts_with("PATH=")), "{said}");
    assert!(!said.contains("PROFFER_EXECUTOR_TOKEN"), "the executor's own secrets stay with it");
    assert_eq!(world.file("t", "stderr"), "oops\n");
    world.end().await;
}

async fn a_process_finds_directories_at_absolute_paths() {
    require!(Root, Mounts);
    let mut world = World::new().await;
    let [source, target, other] = [0; 3].map(|_| harness::directory("files").unwrap());
    fs::write(source.path().join("file"), "from elsewhere").unwrap();
    fs::set_permissions(source.path(), fs::Permissions::from_mode(0o777)).unwrap();
    let directory = |path: &Path, read_only| Directory {
        source: DirectorySource::Host(source.path().display().to_string()),
        path: path.display().to_string(),
        read_only,
    };
    let at = target.path().display();
    let read_only_at = other.path().display();
    let line = format!(
        "id -un; cat {at}/file; echo > {at}/new || exit 1; echo > {read_only_at}/never; ls {at} | wc -l; \
        echo $LD_LIBRARY_PATH; grep SigIgn /proc/self/status"
    );
    let mut task = shell("t", &line);
    task.command.user = Some("nobody".to_owned());
    task.command.environment.insert("LD_LIBRARY_PATH".to_owned(), "/mine".to_owned());
    task.command.directories = vec![directory(target.path(), false), directory(other.path(), true)];
    let status = world.outcome(task).await;
    assert_eq!(status.state, TaskState::Finished, "{} {}", status.message, world.file("t", "stderr"));
    assert_eq!(world.file("t", "stdout"), "nobody\nfrom elsewhere2\n/mine\nSigIgn:\t0000000000000000\n");
    assert_eq!(fs::read_dir(target.path()).unwrap().count(), 0, "nobody else finds it");
    let mut task = shell("u", "true");
    task.command.directories = vec![directory(&target.path().join("missing"), false)];
    let status = world.outcome(task).await;
    assert!(status.message.contains("which does not exist on this agent"), "{}", status.message);
    world.end().await;
}

async fn processes_share_private_ipc_only_by_name() {
    require!(Root, Mounts);
    let private = |name: &str, request: &str, then: &str| {
        let look = "readlink /proc/self/ns/ipc > ipc; echo $(df -m --output=size /dev/shm | tail -1) $(ls /dev/shm)";
        let mut task = shell(name, &format!("{look}; {then}"));
        task.command.environment.insert("PROFFER_PRIVATE_IPC".to_owned(), request.to_owned());
        task
    };
    let mut world = World::new().await;
    assert!(world.outcome(private("empty", "0", "true")).await.message.contains("at least 1 MiB"));
    world.launch(private("first", "3:pod", "touch /dev/shm/of-the-pod; echo yes > ready; exec sleep 1000")).await;
    world.said("first", "ready").await;
    for (name, request, seen) in [("second", "3:pod", "3 of-the-pod\n"), ("alone", "5", "5\n")] {
        let mut task = private(name, request, "touch /dev/shm/more > /dev/stderr");
        task.command.user = Some("nobody".to_owned());
        assert_eq!(world.outcome(task).await.state, TaskState::Finished, "{}", world.file(name, "stderr"));
        assert_eq!(world.file(name, "stdout"), seen);
    }
    for (name, label) in [("job", proto_types::task::OWNER_LABEL), ("app", proto_types::task::PATH_LABEL)] {
        let mut task = private(name, "3:pod", "true");
        task.labels.insert(label.to_owned(), "another".to_owned());
        assert_eq!(world.outcome(task).await.state, TaskState::Finished);
        assert_eq!(world.file(name, "stdout"), "3\n", "the same name of another owner");
    }
    let [first, second, alone] = ["first", "second", "alone"].map(|task| world.file(task, "ipc"));
    assert!(first == second && first != alone);
    assert_ne!(Path::new(first.trim()), fs::read_link("/proc/self/ns/ipc").unwrap());
    assert!(!Path::new("/dev/shm/of-the-pod").exists());
    world.kill("first", Duration::ZERO).await;
    world.end_of("first").await;
    world.end().await;
}

async fn another_user_owns_its_place_and_output() {
    require!(Root);
    let mut world = World::new().await;
    // The way to the sandbox is open, as an agent has it.
    fs::set_permissions(world.place.path(), fs::Permissions::from_mode(0o711)).unwrap();
    let mut task = shell(
        "t",
        "echo $(id -un) $USER $LOGNAME; echo again >> /dev/stdout; echo oops > /dev/stderr; echo mine > mine",
    );
    task.command.user = Some("nobody".to_owned());
    let status = world.outcome(task).await;
    assert_eq!((world.file("t", "stderr"), status.state), ("oops\n".to_owned(), TaskState::Finished));
    assert_eq!(
        (world.file("t", "stdout"), world.file("t", "mine")),
        ("nobody nobody nobody\nagain\n".to_owned(), "mine\n".to_owned())
    );
    world.end().await;
}

async fn arguments_and_limits_are_as_asked_for() {
    let mut world = World::new().await;
    let mut task =
        program("t", "sh", &["-c", "printf '%s|' \"$@\" $(ulimit -Sn) $(ulimit -Hn) $(pwd)", "sh", "a b", "$c"]);
    task.command.rlimits = vec![Rlimit { name: "NOFILE".to_owned(), soft: Some(100), hard: Some(200) }];
    task.command.working_directory = Some("inner".to_owned());
    let inner = world.sandbox("t").join("inner");
    fs::create_dir_all(&inner).unwrap();
    assert_eq!(world.outcome(task).await.state, TaskState::Finished);
    assert_eq!(world.file("t", "stdout"), format!("a b|$c|100|200|{}|", inner.display()));
    world.end().await;
}

async fn an_end_is_told_as_it_was() {
    let mut world = World::new().await;
    let status = world.outcome(shell("code", "exit 3")).await;
    assert_eq!((status.state, status.exit_code), (TaskState::Failed, Some(3)));
    assert_eq!((status.reason, &*status.message), (Some(Reason::CommandExecutorFailed), "exited with code 3"));
    let status = world.outcome(shell("signal", "kill -KILL $$")).await;
    assert_eq!((status.state, status.signal), (TaskState::Failed, Some(9)));
    assert!(status.message.contains("signal 9 (SIGKILL)"), "{}", status.message);
    let status = world.outcome(shell("real-time", "kill -40 $$")).await;
    assert_eq!((status.state, status.signal), (TaskState::Failed, Some(40)));
    world.end().await;
}

async fn what_cannot_be_started_says_why() {
    let mut world = World::new().await;
    let inside = |command: Command| Command { value: "true".to_owned(), ..command };
    let missing_user = inside(Command { user: Some("no-such-user".to_owned()), ..Command::default() });
    let missing_place = inside(Command { working_directory: Some("none".to_owned()), ..Command::default() });
    let not_executable = Command { value: "/etc/passwd".to_owned(), ..Command::default() };
    let nope = Command { value: "nope".to_owned(), ..Command::default() };
    for (name, command, words) in [
        ("a", nope, "cannot execute \"nope\": No such file or directory"),
        ("b", not_executable, "cannot execute \"/etc/passwd\": Permission denied"),
        ("c", missing_user, "there is no user \"no-such-user\" on this agent"),
        ("d", missing_place, "No such file or directory"),
    ] {
        let mut task = shell(name, "");
        task.command = command;
        let status = world.outcome(task).await;
        assert_eq!((status.state, status.reason), (TaskState::Failed, Some(Reason::ContainerLaunchFailed)), "{name}");
        assert!(status.message.contains(words), "{name}: {}", status.message);
    }
    let blocked = world.sandbox("f");
    fs::create_dir_all(blocked.parent().unwrap()).unwrap();
    fs::write(&blocked, "not a directory").unwrap();
    let status = world.outcome(shell("f", "true")).await;
    assert!(status.message.contains("cannot create the sandbox"), "{}", status.message);
    assert_eq!(world.outcome(shell("g", "true")).await.state, TaskState::Finished, "others are not disturbed");
    world.end().await;
}

async fn a_kill_is_hard_after_the_grace_and_spares_nobody() {
    let mut world = World::new().await;
    world.launch(shell("polite", "trap 'echo bye; exit 7' TERM; echo ready; while :; do sleep 0.01; done")).await;
    world.said("polite", "stdout").await;
    world.kill("polite", Duration::from_secs(60)).await;
    let status = world.end_of("polite").await;
    assert_eq!((status.state, status.exit_code), (TaskState::Killed, Some(7)));
    assert_eq!(world.file("polite", "stdout"), "ready\nbye\n");

    world.launch(shell("deaf", "trap '' TERM; sleep 1000 & echo $!; while :; do sleep 0.01; done")).await;
    let child = world.said("deaf", "stdout").await.parse().unwrap();
    world.kill("deaf", Duration::from_millis(50)).await;
    let status = world.end_of("deaf").await;
    assert_eq!((status.state, status.signal), (TaskState::Killed, Some(9)));
    until_gone(child).await;
    world.end().await;
}

async fn what_a_shell_waits_for_has_the_grace_too() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        // The first shell has no handler, and ends at once.
        let inner = "trap 'sleep 0.2; echo bye; exit' TERM; echo ready; while :; do sleep 0.01; done";
        world.launch(shell("polite", &format!("sh -c \"{inner}\"; true"))).await;
        world.said("polite", "stdout").await;
        world.kill("polite", Duration::from_secs(60)).await;
        assert_eq!(world.end_of("polite").await.state, TaskState::Killed);
        assert_eq!(world.file("polite", "stdout"), "ready\nbye\n");

        let inner = "trap '' TERM; echo \\$\\$; while :; do sleep 0.01; done";
        world.launch(shell("deaf", &format!("sh -c \"{inner}\"; true"))).await;
        let child = world.said("deaf", "stdout").await.parse().unwrap();
        world.kill("deaf", Duration::from_millis(50)).await;
        assert_eq!(world.end_of("deaf").await.state, TaskState::Killed);
        until_gone(child).await;
        world.end().await;
    }
}

async fn what_left_its_group_ends_with_its_task() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        // In a session of its own, nobody's child, and without an environment.
        let hidden =
            "(setsid env -i sh -c 'echo $$ > pid; exec sleep 1000' &); while ! test -s pid; do sleep 0.01; done";
        let pid = |world: &World, task: &str| world.file(task, "pid").trim().parse().unwrap();
        assert_eq!(world.outcome(shell("ends", hidden)).await.state, TaskState::Finished);
        until_gone(pid(&world, "ends")).await;

        world.launch(shell("killed", &format!("{hidden}; echo ready; exec sleep 1000"))).await;
        world.said("killed", "stdout").await;
        world.kill("killed", Duration::ZERO).await;
        assert_eq!(world.end_of("killed").await.state, TaskState::Killed);
        until_gone(pid(&world, "killed")).await;

        // A polite process leaves the others their time, and processes that left the group are asked to end too.
        let polite =
            "(setsid sh -c 'trap \"sleep 0.2; echo bye; exit\" TERM; echo ready; while :; do sleep 0.01; done' &)";
        world.launch(shell("polite", &format!("{polite}; exec sleep 1000"))).await;
        world.said("polite", "stdout").await;
        world.kill("polite", Duration::from_secs(60)).await;
        assert_eq!(world.end_of("polite").await.state, TaskState::Killed);
        assert_eq!(world.file("polite", "stdout"), "ready\nbye\n");
        world.end().await;
    }
}

async fn a_task_is_free_of_what_its_agent_was_started_with() {
    let program = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    let own = std::env::current_exe().unwrap();
    let script = format!("#!/bin/sh\numask 077\ntrap '' HUP INT QUIT USR1\nexec {} \"$@\"\n", own.display());
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_program(isolation, &program).await;
        fs::set_permissions(world.place.path(), fs::Permissions::from_mode(0o711)).unwrap();
        let mut task = shell("t", "umask; echo mine > mine; grep -E 'SigBlk|SigIgn' /proc/self/status");
        task.command.user = Uid::effective().is_root().then(|| "nobody".to_owned());
        let status = world.outcome(task).await;
        assert_eq!(status.state, TaskState::Finished, "{}", status.message);
        let usual = "0022\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000000000\n";
        assert_eq!(world.file("t", "stdout"), usual);
        world.end().await;
    }
}

async fn a_task_has_no_more_processes_than_it_may() {
    require!(Cgroups);
    let mut world = World::new().await;
    let line = "cat /sys/fs/cgroup/pids$(sed -n 's/.*:pids://p' /proc/self/cgroup)/pids.max || \
        cat /sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/pids.max";
    for (name, most, expected) in [("a", None, "32768\n"), ("b", Some(77), "77\n"), ("c", Some(0), "max\n")] {
        let mut task = shell(name, line);
        task.command.pids_max = most;
        assert_eq!(world.outcome(task).await.state, TaskState::Finished);
        assert_eq!(world.file(name, "stdout"), expected);
    }
    world.end().await;
}

async fn a_task_that_takes_too_much_memory_fails() {
    require!(Cgroups);
    let mut world = World::new().await;
    let mut task = shell("t", "a=x; while :; do a=$a$a; done");
    task.resources = "cpus:0.5;mem:32".parse().unwrap();
    let status = world.outcome(task).await;
    assert_eq!((status.state, status.reason), (TaskState::Failed, Some(Reason::ContainerLimitationMemory)));
    assert!(status.message.contains("32 MiB"), "{}", status.message);
    let status = world.outcome(shell("u", "kill -KILL $$")).await;
    assert_eq!(status.reason, Some(Reason::CommandExecutorFailed), "its cgroup was used before");
    let mut task = shell("v", "sh -c 'a=x; while :; do a=$a$a; done'; exit 7");
    task.resources = "cpus:0.5;mem:32".parse().unwrap();
    let status = world.outcome(task).await;
    assert_eq!(status.exit_code, Some(7), "{}", status.message);
    assert!(status.message.contains("32 MiB"), "{}", status.message);
    world.end().await;
}

async fn memory_that_a_task_leaves_is_not_the_next_ones() {
    require!(Cgroups);
    let mut world = World::new().await;
    let files = tempfile::tempdir_in("/dev/shm").unwrap();
    for name in ["a", "b"] {
        let file = files.path().join(name).display().to_string();
        let status = world.outcome(shell(name, &format!("head -c 40000000 /dev/zero > {file}"))).await;
        assert_eq!(status.state, TaskState::Finished, "{name}: {}", status.message);
    }
    world.end().await;
}

async fn what_was_killed_for_want_of_memory_is_not_the_next_ones() {
    require!(Cgroups);
    let mut world = World::new().await;
    let mut task = shell("t", "tail /dev/zero; exit 0");
    task.resources = "cpus:0.5;mem:32".parse().unwrap();
    let status = world.outcome(task).await;
    assert_eq!((status.state, status.reason), (TaskState::Finished, Some(Reason::ContainerLimitationMemory)));
    assert!(status.message.ends_with("killed because it used more than its 32 MiB of memory"), "{}", status.message);
    assert!(world.file("t", "stderr").contains("oom-kill"));
    let status = world.outcome(shell("u", "kill -KILL $$")).await;
    assert_eq!(status.reason, Some(Reason::CommandExecutorFailed), "{}", status.message);
    world.end().await;
}

async fn a_cgroup_whose_helper_was_killed_is_not_used() {
    require!(Cgroups);
    let mut world = World::new().await;
    world.outcome(shell("t", "exit 0")).await;
    let launcher = world.launcher_pid();
    let fork_servers = children(launcher);
    for fork_server in &fork_servers {
        kill(Pid::from_raw(*fork_server), Signal::SIGKILL).unwrap();
    }
    // A start that is under way when its fork server dies must not be tried again; this one comes after.
    until_true("their ends are noticed", || !children(launcher).iter().any(|child| fork_servers.contains(child))).await;
    let status = world.outcome(shell("u", "exit 6")).await;
    assert_eq!(status.exit_code, Some(6), "{}", status.message);
    let mut busy = shell("v", "echo; exec sleep 1000");
    busy.kill_policy = KillPolicy::HARD;
    world.launch(busy).await;
    world.said("v", "stdout").await;
    for child in children(launcher) {
        kill(Pid::from_raw(child), Signal::SIGKILL).unwrap();
    }
    assert_eq!(world.end_of("v").await.signal, Some(9));
    assert_eq!(world.outcome(shell("w", "exit 7")).await.exit_code, Some(7), "{}", status.message);
    world.end().await;
}

async fn many_tasks_at_once_all_end() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        let tasks: Vec<_> =
            (0..200).map(|number| shell(&format!("t{number}"), &format!("exit {}", number % 2))).collect();
        world.launch_all(tasks, false, false).await;
        for number in 0..200 {
            let status = world.end_of(&format!("t{number}")).await;
            assert_eq!(status.exit_code, Some(number % 2), "t{number}");
        }
        world.end().await;
    }
}

async fn an_unhealthy_task_is_told_and_killed() {
    let mut world = World::new().await;
    let probe =
        Probe::Command { command: vec!["test -e well".to_owned()], shell: true, environment: Default::default() };
    let mut task = shell("t", "touch well; echo; exec sleep 1000");
    task.health_check = Some(HealthCheck {
        probe,
        delay: Duration::ZERO,
        interval: Duration::from_millis(50),
        timeout: Duration::from_secs(20),
        grace_period: Duration::ZERO,
        consecutive_failures: 3,
    });
    // Until the file is there a probe may fail, but not three in a row.
    fs::create_dir_all(world.sandbox("t")).unwrap();
    fs::write(world.sandbox("t").join("well"), "").unwrap();
    world.launch(task).await;
    world.said("t", "stdout").await;
    world.until_reported("t", |status| status.healthy == Some(true)).await;
    let well = world.sandbox("t").join("well");
    until_true("the file is there", || well.exists()).await;
    fs::remove_file(&well).unwrap();
    world.until_reported("t", |status| status.healthy == Some(false)).await;
    let status = world.end_of("t").await;
    assert_eq!(status.state, TaskState::Killed);
    assert!(status.message.contains("health check failed: exited with code 1"), "{}", status.message);
    world.end().await;
}

async fn a_group_that_cannot_start_whole_does_not_run() {
    let mut world = World::new().await;
    world.launch_all(vec![shell("a", "exec sleep 1000"), program("b", "nope", &[])], true, false).await;
    assert_eq!(world.end_of("b").await.reason, Some(Reason::ContainerLaunchFailed));
    assert_eq!(world.end_of("a").await.state, TaskState::Killed);
    world.end().await;
}

async fn a_task_that_cannot_be_read_fails_alone() {
    let mut world = World::new().await;
    for group in [false, true] {
        let [bad, good] = ["bad", "good"].map(|name| format!("{name}-{group}"));
        let mut launch = world.wire_launch(vec![shell(&bad, "exit 0"), shell(&good, "exit 0")], group);
        launch.tasks[0].sandbox = "relative".to_owned();
        world.tell(Wire::Launch(launch)).await;
        let status = world.end_of(&bad).await;
        assert_eq!((status.state, status.reason), (TaskState::Error, Some(Reason::TaskInvalid)));
        assert!(status.message.contains("sandbox"), "{}", status.message);
        let expected = if group { TaskState::Error } else { TaskState::Finished };
        assert_eq!(world.end_of(&good).await.state, expected);
    }
    world.end().await;
}

async fn many_large_tasks_come_as_one_message() {
    let mut world = World::new().await;
    let names: Vec<String> = (0..12).map(|number| format!("t{number}")).collect();
    let large = |name: &String| TaskInfo { data: vec![b'x'; 450_000], ..shell(name, "exit 0") };
    world.launch_all(names.iter().map(large).collect(), false, false).await;
    for name in &names {
        assert_eq!(world.end_of(name).await.state, TaskState::Finished);
    }
    world.end().await;
}
