//! Changes how a task's command starts: after a line of the shell, or in another directory than its sandbox.

use proffer_framework::{
    Command, TaskInfo,
    container::{Container, Mount},
};
use std::os::unix::fs::MetadataExt;

/// Lets a shell run `line` before the command. The command then takes the shell's place, and inherits its state.
pub fn run_first(command: &mut Command, line: &str) {
    if command.shell {
        command.value = format!("{line}\n{}", command.value);
        return;
    }
    let program = std::mem::replace(&mut command.value, "/bin/sh".to_owned());
    let script = format!("{line}\nexec \"$@\"");
    // The third word is the name under which the shell reports errors.
    command.arguments.splice(..0, ["-c".to_owned(), script, "proffer".to_owned(), program]);
}

/// Lets the task run in a directory that its agent has at this absolute path. The task fails if the agent has none.
pub fn run_in(task: &mut TaskInfo, directory: &str) {
    if let Some(Container::Docker(docker)) = &mut task.container {
        let mount = Mount { source: directory.to_owned(), container_path: directory.to_owned(), read_only: false };
        docker.volumes.push(mount);
        docker.required_sources.push(directory.to_owned());
        task.command.working_directory = Some(directory.to_owned());
        return;
    }
    // The working directory of a process can only be set to a part of its sandbox.
    let quoted = format!("'{}'", directory.replace('\'', r"'\''"));
    let message = r"proffer: --here needs a shared disk, but the task cannot enter %s on %s\n";
    let line =
        format!(r#"cd {quoted} 2>/dev/null || {{ printf '{message}' {quoted} "$PROFFER_HOSTNAME" >&2; exit 1; }}"#);
    if let Ok(metadata) = std::fs::metadata(directory) {
        run_first(&mut task.command, &warn_of_other_inode(metadata.ino()));
    }
    run_first(&mut task.command, &line);
}

/// An agent may have a directory of its own at the same path. This is only a warning, because some shared disks, such
/// as those of sshfs, number their files differently on each machine.
fn warn_of_other_inode(inode: u64) -> String {
    let message =
        r"proffer: warning: %s on %s has another inode than your directory, so it may not be on a shared disk\n";
    format!(r#"case " $(ls -di .)" in *" {inode} .") ;; *) printf '{message}' "$PWD" "$PROFFER_HOSTNAME" >&2 ;; esac"#)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_framework::task;
    use std::process::Output;

    fn run(task: &TaskInfo) -> Output {
        let command = &task.command;
        let mut process = std::process::Command::new(if command.shell { "sh" } else { &command.value });
        if command.shell {
            process.args(["-c", &command.value]);
        }
        process.args(&command.arguments).env("PROFFER_HOSTNAME", "agent1").output().unwrap()
    }

    #[test]
    fn directories_and_arguments_stay_text() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("it's $(here) %s\n*");
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(directory.join("$a b"), "found").unwrap();
        for builder in [task("t").command(["cat", "$a b"]), task("t").shell("cat '$a b'")] {
            let mut task = builder.build().unwrap();
            run_in(&mut task, directory.to_str().unwrap());
            let output = run(&task);
            assert_eq!(output.stdout, b"found");
            assert_eq!(output.stderr, b"");
        }
    }

    #[test]
    fn another_directory_at_the_same_path_gives_a_warning() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("project");
        std::fs::create_dir(&directory).unwrap();
        let mut task = task("t").command(["true"]).build().unwrap();
        run_in(&mut task, directory.to_str().unwrap());
        std::fs::rename(&directory, parent.path().join("on the laptop")).unwrap();
        std::fs::create_dir(&directory).unwrap();
        assert!(String::from_utf8_lossy(&run(&task).stderr).contains("project on agent1 has another inode"));
    }

    #[test]
    fn a_missing_directory_stops_the_command() {
        let mut task = task("t").command(["echo", "ran"]).build().unwrap();
        run_in(&mut task, "/no/such/100%s");
        let output = run(&task);
        assert_eq!(output.status.code(), Some(1));
        assert_eq!(output.stdout, b"");
        assert!(String::from_utf8_lossy(&output.stderr).ends_with("cannot enter /no/such/100%s on agent1\n"));
    }
}
