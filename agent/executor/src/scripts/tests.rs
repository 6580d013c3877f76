use super::*;
use proto_types::{JobDetails, KillPolicy, TaskInfo, TaskOptions, task::Command};
use std::{
    fs::Permissions,
    os::unix::fs::{PermissionsExt, symlink},
};
use tempfile::TempDir;

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// A prolog with these lines. A shell writes it, because a file that a forked thread still has open cannot be executed.
fn prolog(lines: &str) -> (TempDir, Scripts) {
    let directory = tempfile::tempdir().unwrap();
    set_mode(directory.path(), 0o755);
    let path = directory.path().join("prolog");
    let mut writer = std::process::Command::new("/bin/sh");
    writer.args(["-c", r#"printf '#!/bin/sh\n%s\n' "$1" >"$0""#]).arg(&path).arg(lines);
    assert!(writer.status().unwrap().success());
    set_mode(&path, 0o755);
    (directory, Scripts { prolog: Some(path), epilog: None, timeout: Duration::from_secs(60) })
}

fn task() -> TaskInfo {
    TaskInfo {
        id: "t".parse().unwrap(),
        name: "t".to_owned(),
        resources: "cpus:1".parse().unwrap(),
        command: Command::default(),
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: [].into(),
        data: Vec::new(),
        discovery: None,
        options: TaskOptions { job_id: Some(7), ..TaskOptions::default() },
    }
}

async fn run(scripts: &Scripts, task: TaskInfo) -> Result<(), ScriptError> {
    let launch =
        TaskLaunch { task: Arc::new(task), sandbox: PathBuf::new(), user: None, adopt: false, gpus: Vec::new() };
    scripts.run(Script::Prolog, Arc::new(launch), "n1".to_owned()).await
}

#[tokio::test]
async fn a_script_gets_nothing_from_a_job_but_short_texts() {
    let (directory, scripts) = prolog(r#"env >"$0.env"; echo "$# $PWD" >"$0.call""#);
    let mut task = task();
    task.name = format!("$(id)\0\nA=b{}", "x".repeat(200_000));
    let own = [("PATH", "/nowhere"), ("BASH_ENV", "/nowhere"), ("SLURM_JOB_ID", "1"), ("SLURM_JOB_UID", "1")];
    task.command.environment.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
    task.command.working_directory = Some("/nowhere".to_owned());
    let [account, partition] = ["../etc", "gpu"].map(|name| Some(name.to_owned()));
    task.options.job_details =
        JobDetails { number: Some(9), index: Some(1), account, partition, qos: None }.unless_empty();
    assert_eq!(run(&scripts, task).await, Ok(()));
    let seen = fs::read_to_string(directory.path().join("prolog.env")).unwrap();
    let uid = format!("SLURM_JOB_UID={}\n", crate::host::users::own());
    for line in ["SLURM_JOB_ID=9\n", "SLURM_ARRAY_JOB_ID=7\n", "PARTITION=gpu\n", "NAME=$(id)  A=bxx", &uid] {
        assert!(seen.contains(line), "{line} in {seen}");
    }
    assert!(seen.len() < 1000 && !seen.contains("nowhere") && !seen.contains("ACCOUNT"), "{seen}");
    assert_eq!(fs::read_to_string(directory.path().join("prolog.call")).unwrap(), "0 /\n");
}

#[tokio::test]
async fn a_failure_says_how_the_script_ended() {
    let (_directory, scripts) = prolog("seq 100000 >&2; echo 'no disk' >&2; exit 3");
    let Err(ScriptError::Failed(why)) = run(&scripts, task()).await else { panic!() };
    assert!(why.ends_with("/prolog exited with code 3 for job 7: no disk"), "{why}");

    let mut invented = task();
    invented.command.user = Some("no-such-user".to_owned());
    assert!(matches!(run(&scripts, invented).await, Err(ScriptError::UnknownUser(_))));

    let (_directory, scripts) = prolog("sleep 600");
    let scripts = Scripts { timeout: Duration::from_millis(50), ..scripts };
    let Err(ScriptError::Failed(why)) = run(&scripts, task()).await else { panic!() };
    assert!(why.contains("did not end within 0.05 s"), "{why}");
}

#[tokio::test]
async fn a_script_that_others_can_replace_is_not_run() {
    let (directory, scripts) = prolog(r#"touch "$0.ran""#);
    let path = directory.path().join("prolog");
    let elsewhere = tempfile::tempdir().unwrap();
    set_mode(elsewhere.path(), 0o755);
    let link = elsewhere.path().join("link");
    symlink(&path, &link).unwrap();
    check(&link).unwrap();
    for (changed, mode) in [(&*path, 0o775), (directory.path(), 0o757), (&*path, 0o644)] {
        set_mode(changed, mode);
        assert!(check(&link).is_err(), "{changed:?}");
        assert!(matches!(run(&scripts, task()).await, Err(ScriptError::Failed(_))));
        set_mode(changed, 0o755);
    }
    assert!(!directory.path().join("prolog.ran").exists());
    assert!(matches!(check(Path::new("prolog")), Err(UnsafeScript::Relative(_))));
}

#[test]
fn executors_read_what_the_agent_wrote_last() {
    let (directory, scripts) = prolog("");
    let layout = Layout::new(directory.path());
    for scripts in [scripts, Scripts::default()] {
        scripts.write(&layout).unwrap();
        assert_eq!(Scripts::read(&layout).unwrap(), scripts);
    }
}
