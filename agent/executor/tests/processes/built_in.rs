//! Shell lines that the launcher runs in a fork of itself.

use crate::{
    runner::tests,
    world::{World, shell},
};
use agent_executor::{BuiltIn, isolation::Choice};
use harness::require;
use nix::{sys::prctl, unistd::Uid};
use proto_types::{JobStart, TaskInfo, TaskState};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::PermissionsExt,
    path::Path,
};

tests! {
    a_built_in_line_runs_as_the_task_without_the_descriptors_of_the_launcher,
    the_shell_runs_a_line_that_is_declined_or_meant_for_another_binary_or_host,
    the_user_of_a_built_in_line_cannot_inspect_its_process,
    a_fork_that_cannot_enter_its_directory_says_so,
}

const LINE: &str = "echo shell $(umask) ${PWD##*/}";

pub(crate) const BUILT_IN: BuiltIn = BuiltIn { prepare: |_, _, _, _| {}, run };

fn job(name: &str) -> TaskInfo {
    let mut task = shell(name, LINE);
    task.options.job_start = Some(JobStart::Supervisor);
    task
}

fn run(_: JobStart, _: &str, variables: &BTreeMap<String, String>, _: &Path, score: Option<File>) -> Option<i32> {
    drop(score);
    if variables["PROFFER_TASK_ID"] == "declined" {
        nix::sys::stat::umask(nix::sys::stat::Mode::S_IRWXO);
        std::env::set_current_dir("/").unwrap();
        return None;
    }
    let open = (0..100).filter(|number| fs::read_link(format!("/proc/self/fd/{number}")).is_ok()).count();
    println!("{open} descriptors, user {}, dumpable {}", Uid::current(), prctl::get_dumpable().unwrap());
    Some(0)
}

async fn a_built_in_line_runs_as_the_task_without_the_descriptors_of_the_launcher() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        assert_eq!(world.outcome(job("fork")).await.state, TaskState::Finished);
        assert_eq!(world.file("fork", "stdout"), format!("3 descriptors, user {}, dumpable true\n", Uid::current()));
        world.end().await;
    }
}

async fn the_shell_runs_a_line_that_is_declined_or_meant_for_another_binary_or_host() {
    let mut world = World::new().await;
    let mut other = job("other");
    other.command.environment.insert("PROFFER_PROGRAM".to_owned(), "/bin/true".to_owned());
    let mut renamed = job("renamed");
    renamed.command.environment.insert("PROFFER_HOSTNAME".to_owned(), "elsewhere".to_owned());
    for task in [job("declined"), other, renamed, shell("plain", LINE)] {
        let name = &task.id.to_string();
        assert_eq!(world.outcome(task).await.state, TaskState::Finished);
        assert_eq!(world.file(name, "stdout"), format!("shell 0022 {name}\n"));
    }
    world.end().await;
}

async fn the_user_of_a_built_in_line_cannot_inspect_its_process() {
    require!(Root);
    let mut world = World::new().await;
    fs::set_permissions(world.place.path(), fs::Permissions::from_mode(0o711)).unwrap();
    let mut task = job("fork");
    task.command.user = Some("daemon".to_owned());
    assert_eq!(world.outcome(task).await.state, TaskState::Finished);
    assert_eq!(world.file("fork", "stdout"), "3 descriptors, user 1, dumpable false\n");
    world.end().await;
}

async fn a_fork_that_cannot_enter_its_directory_says_so() {
    let mut world = World::new().await;
    let mut task = job("fork");
    task.command.working_directory = Some("missing".to_owned());
    let status = world.outcome(task).await;
    assert!(status.message.contains("cannot enter the working directory"), "{status:?}");
    world.end().await;
}
