//! Runs a test in a child process, so that its logs are printed after an error, a panic, a crash or a timeout alike.

use crate::{
    directories::{TEST_DIRECTORY, test_directory},
    interrupts, logs,
    process::{descendants, die_with_parent},
    requirements::{Missing, report_skip},
};
use anyhow::{Context, Result};
use nix::sys::{
    signal::{SigHandler, Signal, signal},
    stat::{Mode, umask},
};
use std::{
    env,
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt,
    panic::catch_unwind,
    path::Path,
    process::{Command, ExitStatus, Stdio},
};

/// The child writes this file unless it fails. It is empty after a pass, and names the requirement after a skip. An exit
/// code would not be enough, because a test program also succeeds if it finds no test of that name.
const OUTCOME: &str = "outcome";

/// Runs the test of this module and name. The same call, repeated in the child, runs its body.
///
/// # Panics
/// If the test fails.
pub fn supervise(module: &str, name: &str, body: fn() -> Result<()>) {
    if let Some(directory) = test_directory() {
        run_body(&directory, body);
    }
    let _delay = interrupts::Delay::begin();
    let path = format!("{module}::{name}");
    let directory = crate::directories::create_for_test().expect("create the test's directory");
    let status = run_child(&path, directory.path()).expect("run the test's process");
    descendants::kill_all_below(directory.path());
    match fs::read_to_string(directory.path().join(OUTCOME)) {
        Ok(missing) if missing.is_empty() => {}
        Ok(missing) => report_skip(&path, &missing),
        Err(_) if interrupts::detect_ctrl_c(status) => {}
        Err(_) => {
            eprint!("{}", logs::report(directory.path()));
            eprintln!("The test failed ({status}). Its files are in {}", directory.keep().display());
            // Unlike `panic!`, this adds no second backtrace.
            std::panic::resume_unwind(Box::new(()));
        }
    }
}

fn run_body(directory: &Path, body: fn() -> Result<()>) -> ! {
    // Tasks of other Unix users read the test's files.
    umask(Mode::from_bits_truncate(0o022));
    // `nohup` and a shell's `&` ignore these signals, and the programs that tests send them to would inherit that.
    for ignored in [Signal::SIGHUP, Signal::SIGINT, Signal::SIGQUIT] {
        // SAFETY: the default action runs no handler.
        unsafe { signal(ignored, SigHandler::SigDfl) }.expect("restore a signal's default action");
    }
    let outcome = match catch_unwind(body) {
        Ok(Ok(())) => String::new(),
        Ok(Err(error)) => fail(&error),
        Err(panic) => match panic.downcast::<Missing>() {
            Ok(missing) => missing.0,
            Err(_) => std::process::exit(101),
        },
    };
    fs::write(directory.join(OUTCOME), outcome).expect("write the test's outcome");
    std::process::exit(0)
}

/// Ends the child as failed.
pub(crate) fn fail(error: &anyhow::Error) -> ! {
    eprintln!("Error: {error:?}");
    std::process::exit(1)
}

fn run_child(path: &str, directory: &Path) -> Result<ExitStatus> {
    fs::set_permissions(directory, Permissions::from_mode(0o755))?;
    let (_program, name) = path.split_once("::").context("a test's path starts with its program")?;
    let mut command = Command::new(env::current_exe()?);
    command.args([name, "--exact", "--nocapture"]).env(TEST_DIRECTORY, directory).stdin(Stdio::null());
    // Tests read the files of ended tasks, which agents would remove at once on a nearly full disk.
    command.env("PROFFER_AGENT_GC_DISK_HEADROOM", "0");
    // Most tests are not about releases. Those on separate machines have the default.
    command.env("PROFFER_MARATHON_MIN_HEALTHY_TIME", "0s");
    // Without root, an agent would serve only one of a test's users.
    command.envs((!nix::unistd::geteuid().is_root()).then_some(("PROFFER_AGENT_SHARED_USER", "true")));
    // Failed attempts of a wait are errors, and a backtrace for each is slow. Panics keep theirs.
    command.env("RUST_LIB_BACKTRACE", "0");
    crate::hosts::add_names(directory, &mut command)?;
    die_with_parent(&mut command);
    if env::args().any(|word| word == "--nocapture" || word == "--no-capture") {
        return Ok(command.status()?);
    }
    // `cargo test` captures only what this thread prints. A pipe would stay open in processes that outlive the child.
    let output = directory.join("output");
    let file = File::create(&output)?;
    let status = command.stdout(file.try_clone()?).stderr(file).status()?;
    print!("{}", logs::read(&output));
    Ok(status)
}
