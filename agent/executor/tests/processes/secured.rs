//! What keeps the tasks of different users apart on the agent of a secured cluster.

use crate::{
    runner::tests,
    world::{World, shell},
};
use harness::{require, wait::until_true};
use proto_types::{
    JobStart, TaskInfo, TaskState,
    task::{Directory, DirectorySource, Rlimit, Uri},
};
use std::{
    fs,
    os::unix::fs::{MetadataExt, PermissionsExt},
};

tests! {
    sandboxes_and_volumes_are_closed_to_other_users,
    users_who_share_a_directory_can_both_write_there,
    each_owner_has_a_name_and_own_temporary_files,
    the_temporary_files_of_an_instance_end_with_it,
    temporary_files_do_not_outlast_a_reboot,
    a_job_is_told_the_home_in_its_users_account,
    an_id_works_beside_a_launcher_of_an_earlier_release,
    limits_are_not_raised_for_another_user,
    a_process_with_mounts_gains_no_privileges,
    one_mount_does_not_change_the_source_of_the_next,
    a_secret_returns_after_the_file_under_it_is_replaced,
}

async fn secured() -> World {
    let world = World::new().await;
    fs::set_permissions(world.place.path(), fs::Permissions::from_mode(0o711)).unwrap();
    fs::write(world.place.path().join("secured"), "").unwrap();
    world
}

fn task_of(user: &str, line: &str, directories: &[(DirectorySource, &str)]) -> TaskInfo {
    let mut task = shell(user, line);
    task.command.user = Some(user.to_owned());
    let directory = |(source, path): &(DirectorySource, &str)| Directory {
        source: source.clone(),
        path: (*path).to_owned(),
        read_only: false,
    };
    task.command.directories = directories.iter().map(directory).collect();
    task
}

fn volume(name: &str) -> DirectorySource {
    DirectorySource::Volume(name.parse().unwrap())
}

async fn sandboxes_and_volumes_are_closed_to_other_users() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let with_volume = task_of("nobody", "echo kept > data/file", &[(volume("v"), "data")]);
    for task in [with_volume, task_of("daemon", "true", &[])] {
        assert_eq!(world.outcome(task).await.state, TaskState::Finished);
    }
    for path in [world.sandbox("nobody"), world.sandbox("nobody").join("data"), world.sandbox("daemon")] {
        assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o700, "{}", path.display());
    }
    world.end().await;
}

async fn each_owner_has_a_name_and_own_temporary_files() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let line =
        "id -un; for path in /tmp /var/tmp /dev/shm; do cat $path/note; echo $USER >$path/note; done 2>/dev/null";
    for (name, user, seen) in [("a", "user-ann=70000", 1), ("b", "user-bob=70001", 1), ("c", "user-ann=70000", 4)] {
        let mut task = shell(name, line);
        task.command.user = Some(user.to_owned());
        assert_eq!(world.outcome(task).await.state, TaskState::Finished);
        assert_eq!(world.file(name, "stdout"), format!("{}\n", &user[..8]).repeat(seen));
    }
    world.end().await;
}

async fn the_temporary_files_of_an_instance_end_with_it() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let mut files = Vec::new();
    for name in ["old", "new"] {
        let mut task = shell(name, "mktemp; exec sleep 600");
        task.command.user = Some("user-ann=70000".to_owned());
        task.options.app_id = Some("/shop/web".to_owned());
        world.launch(task).await;
        let inside = world.said(name, "stdout").await;
        let of_user = agent_executor::host::private_tmp::directory(&world.run_directory(), "user-ann=70000");
        files.push(of_user.join(inside.trim().trim_start_matches('/')));
    }
    assert!(files.iter().all(|file| file.exists()), "{files:?}");
    world.kill("old", std::time::Duration::ZERO).await;
    world.end_of("old").await;
    until_true("the file of the ended instance is gone", || !files[0].exists()).await;
    assert!(files[1].exists());
    let mut with_own_tmp = task_of("own", "mktemp", &[(volume("v"), "/tmp")]);
    with_own_tmp.command.user = Some("user-ann=70000".to_owned());
    with_own_tmp.options.app_id = Some("/shop/db".to_owned());
    assert_eq!(world.outcome(with_own_tmp).await.state, TaskState::Finished, "{}", world.file("own", "stderr"));
    world.end().await;
}

async fn temporary_files_do_not_outlast_a_reboot() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let as_ann = |name: &str, line: &str| {
        let mut task = shell(name, line);
        task.command.user = Some("user-ann=70000".to_owned());
        task
    };
    world.outcome(as_ann("before", "touch /tmp/left")).await;
    for (name, has_rebooted) in [("crashed", false), ("rebooted", true)] {
        world.kill_executor();
        if has_rebooted {
            fs::write(world.run_directory().join("private-boot"), "an earlier boot").unwrap();
        }
        world.start_executor().await;
        let state = world.outcome(as_ann(name, "test -e /tmp/left")).await.state;
        assert_eq!(state == TaskState::Finished, !has_rebooted, "{name}");
    }
    world.end().await;
}

async fn a_job_is_told_the_home_in_its_users_account() {
    require!(Root, Mounts);
    let mut world = secured().await;
    for (name, user) in [("id", "user-ann=70000"), ("account", "daemon"), ("own", "root")] {
        let mut task = shell(name, r#"test "$PROFFER_USER_HOME" = "$(getent passwd "$USER" | cut -d : -f 6)""#);
        task.command.user = Some(user.to_owned());
        task.options.job_start = Some(JobStart::Supervisor);
        // With another binary, the shell runs the line.
        task.command.environment.insert("PROFFER_PROGRAM".to_owned(), "/bin/true".to_owned());
        assert_eq!(world.outcome(task).await.state, TaskState::Finished, "{user}");
    }
    world.end().await;
}

async fn an_id_works_beside_a_launcher_of_an_earlier_release() {
    require!(Root, Mounts);
    let mut world = secured().await;
    world.kill_executor();
    fs::write(world.run_directory().join("launcher.sock"), "").unwrap();
    world.start_executor().await;
    let mut task = shell("a", "id -un >name && cat name");
    task.command.user = Some("user-ann=70000".to_owned());
    assert_eq!(world.outcome(task).await.state, TaskState::Finished, "{}", world.file("a", "stderr"));
    assert_eq!(world.file("a", "stdout"), "user-ann\n");
    world.end().await;
}

async fn users_who_share_a_directory_can_both_write_there() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let common = [(DirectorySource::Shared("pod".parse().unwrap()), "common")];
    for user in ["nobody", "daemon"] {
        assert_eq!(world.outcome(task_of(user, "touch common/$(id -un)", &common)).await.state, TaskState::Finished);
    }
    world.end().await;
}

async fn limits_are_not_raised_for_another_user() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let (_, most) = nix::sys::resource::getrlimit(nix::sys::resource::Resource::RLIMIT_NOFILE).unwrap();
    let mut task = task_of("nobody", "ulimit -Hn", &[]);
    task.command.rlimits = vec![Rlimit { name: "NOFILE".to_owned(), soft: Some(64), hard: Some(most + 1) }];
    assert_eq!(world.outcome(task).await.state, TaskState::Finished);
    assert_eq!(world.file("nobody", "stdout"), format!("{most}\n"));
    world.end().await;
}

async fn a_process_with_mounts_gains_no_privileges() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let target = harness::directory("files").unwrap();
    let mounts = [(volume("v"), target.path().to_str().unwrap())];
    let task = task_of("nobody", "grep NoNewPrivs /proc/self/status", &mounts);
    assert_eq!(world.outcome(task).await.state, TaskState::Finished);
    assert_eq!(world.file("nobody", "stdout"), "NoNewPrivs:\t1\n");
    world.end().await;
}

async fn one_mount_does_not_change_the_source_of_the_next() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let host = harness::directory("files").unwrap();
    let target = harness::directory("files").unwrap();
    fs::create_dir(host.path().join("inner")).unwrap();
    fs::write(host.path().join("inner/file"), "meant").unwrap();
    let covered = host.path().to_str().unwrap();
    let target = target.path().to_str().unwrap();
    let mounts = [(volume("v"), covered), (DirectorySource::Host(format!("{covered}/inner")), target)];
    world.outcome(task_of("nobody", &format!("cat {target}/file"), &mounts)).await;
    assert_eq!(world.file("nobody", "stdout"), "meant", "{}", world.file("nobody", "stderr"));
    world.end().await;
}

async fn a_secret_returns_after_the_file_under_it_is_replaced() {
    require!(Root, Mounts);
    let mut world = secured().await;
    let machine = harness::directory("files").unwrap();
    let path = machine.path().join("key");
    let next = machine.path().join("next");
    fs::write(&path, "placeholder").unwrap();
    let mut task = task_of("nobody", "echo >started; exec sleep 600", &[]);
    task.command.uris = vec![Uri::secret(path.to_str().unwrap(), b"secret")];
    world.launch(task.clone()).await;
    let pid = world.running("nobody").await.container.unwrap().pid;
    world.said("nobody", "started").await;
    let seen = format!("/proc/{pid}/root{}", path.display());
    for is_taken_over in [false, true] {
        if is_taken_over {
            world.kill_executor();
            world.start_executor().await;
            world.launch_all(vec![task.clone()], false, true).await;
        }
        fs::write(&next, "the machine's").unwrap();
        fs::rename(&next, &path).unwrap();
        let is_back = async || (fs::read(&seen).unwrap() == b"secret").then_some(());
        harness::wait::until("the task has its secret", is_back).await.unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "the machine's");
    }
    world.kill("nobody", std::time::Duration::ZERO).await;
    world.end_of("nobody").await;
    world.end().await;
}
