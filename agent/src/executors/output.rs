//! The output of custom executors goes through pipes, because opening /dev/stdout would empty a file.

use super::supervisor::Launcher;
use agent_executor::host::safe_path::open_regular;
use proffer_os::signals::UsualSignals;
use std::{
    fs::{File, OpenOptions, Permissions},
    io::{self, Write},
    os::{fd::OwnedFd, unix::fs::PermissionsExt},
    path::Path,
    process::Stdio,
    time::Duration,
};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

/// Copies until the pipe is closed. `cat` ends with 1 while the disk is full.
const COPY: &str = "while cat; [ $? = 1 ]; do sleep 1; done";

/// How long the rest of the output is waited for, and the pause between looks.
const COPY_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(10);

/// A pipe that leads to this file, through a process that outlives the agent. That process holds a lock on the file.
pub(super) fn pipe_to(file: File, launcher: &Launcher, token: &str) -> io::Result<File> {
    let (reader, writer) = io::pipe()?;
    let writer = File::from(OwnedFd::from(writer));
    // The executor's user may open it again. Only those who may trace the executor can reach it.
    let _ = writer.set_permissions(Permissions::from_mode(0o666));
    let _ = file.try_lock();
    // In the executor's own control group, it would be killed before it has copied the executor's last output.
    let procs_files = launcher.cgroups.procs_files(&format!("{token}.output"));
    let mut command = Command::new("/bin/sh");
    command.args(["-c", COPY]).env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).current_dir("/");
    command.stdin(reader).stdout(file).stderr(Stdio::null()).usual_signals();
    // SAFETY: between fork and exec only system calls are made.
    #[expect(unsafe_code, reason = "the only way to a session and a control group of its own")]
    unsafe {
        command.pre_exec(move || {
            for mut procs in &procs_files {
                let _ = procs.write_all(b"0");
            }
            nix::unistd::setsid()?;
            Ok(())
        });
    }
    command.spawn()?;
    Ok(writer)
}

/// Waits until the output of an executor that has ended is in the files of its sandbox.
pub(super) async fn copied(sandbox: &Path) {
    for name in ["stdout", "stderr"] {
        let Ok(file) = open_regular(&sandbox.join(name), OpenOptions::new().read(true)) else { continue };
        let unlocked = async {
            while matches!(file.try_lock_shared(), Err(std::fs::TryLockError::WouldBlock)) {
                sleep(PAUSE).await;
            }
        };
        let _ = timeout(COPY_TIMEOUT, unlocked).await;
    }
}
