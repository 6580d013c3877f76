//! `proffer`: every role and every client command in one binary. Without the feature `servers`, it has only the client.
//!
//! Standard output is data, standard error is for people. A command ends with 0 when all is well, with 1 when what was
//! asked for failed, with 2 when it was asked for wrongly, and `run` with its task's own exit code. An agent ends with 3 when
//! an operator has given it up.

#[cfg(feature = "servers")]
mod allocator;
mod arguments;
mod failure;
mod generate;
#[cfg(feature = "servers")]
mod servers;
mod settings_check;
#[cfg(any(test, not(feature = "servers")))]
mod without_servers;

use arguments::{Cli, Command};
use clap::FromArgMatches;
use cli_commands::{Lazy, Threads, output, security};
use proffer_process::readiness;
use settings_check::SettingsCheck;
use std::{ffi::OsString, process::ExitCode};

fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if let Some(code) = batch_commands::run_as_called(&arguments) {
        return code;
    }
    #[cfg(not(feature = "servers"))]
    if let Some(error) = without_servers::refuse(&arguments) {
        return proffer_client::exit::usage(&error);
    }
    #[cfg(feature = "servers")]
    if let Some(code) = servers::run_in_task(&arguments) {
        return code;
    }
    if arguments.get(1).is_some_and(|command| command == generate::COMMAND) {
        // SAFETY: no other thread has been started yet.
        unsafe { generate::forget_settings() };
    }
    generate::completions::answer_shell();
    let is_role = arguments.get(1).is_some_and(|command| arguments::ROLES.iter().any(|(role, _)| command == role));
    if is_role && let Some(socket) = std::env::var_os(readiness::VARIABLE) {
        readiness::report_to(&socket);
        // SAFETY: no other thread has been started yet. Tasks and HAProxy must not inherit the variable.
        unsafe { std::env::remove_var(readiness::VARIABLE) };
    }
    proffer_client::passwords::hide_in_arguments();
    let command = arguments::command_for(&arguments);
    let arguments = match proffer_process::configuration::layer(&command, arguments) {
        Ok(arguments) => arguments,
        Err(error) => return proffer_client::exit::usage(&error),
    };
    let mut only_prints = false;
    let mut check = None;
    let cli = match command
        .try_get_matches_from(arguments)
        .inspect(|matches| proffer_client::purpose::state(&security::purpose(matches).unwrap_or_default()))
        .inspect(|matches| only_prints = failure::only_prints(matches))
        .inspect(|matches| check = SettingsCheck::of(matches))
        .and_then(|mut matches| Cli::from_arg_matches_mut(&mut matches))
    {
        Ok(cli) => cli,
        Err(error) => return failure::of_arguments(&error),
    };
    #[cfg(feature = "servers")]
    if let Command::Server(server) = &cli.command
        && let Some(code) = server.run_without_runtime()
    {
        return code;
    }
    match run_to_end(cli, check) {
        Ok(code) => code,
        Err(error) => failure::report(&error, only_prints),
    }
}

fn run_to_end(cli: Cli, check: Option<SettingsCheck>) -> anyhow::Result<ExitCode> {
    let is_task_of_job = matches!(&cli.command, Command::Client(client) if client.is_task_of_job());
    let runtime = threads(&cli.command).runtime()?;
    if let Some(check) = check {
        return runtime.block_on(Box::pin(check.run(cli.command)));
    }
    let ended = runtime.block_on(Box::pin(dispatch(cli.command)));
    if is_task_of_job {
        // The end of this process is the end of its job. It must not wait for a name lookup that it has given up.
        runtime.shutdown_background();
    }
    ended
}

fn threads(command: &Command) -> Threads {
    match command {
        Command::Client(client) => client.threads(),
        #[cfg(feature = "servers")]
        Command::Server(server) => server.threads(),
        _ => Threads::One,
    }
}

async fn dispatch(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Client(client) => cli_commands::run(client).await,
        #[cfg(feature = "servers")]
        Command::Server(server) => servers::run(server).await,
        #[cfg(not(feature = "servers"))]
        Command::WithoutServer(command) => without_servers::run(command).await,
        Command::LoginNode(Lazy(options)) => security::login_node::run(options).await,
        Command::Completions(Lazy(options)) => generate::completions::run(&options),
        Command::Version => {
            output::text(concat!("proffer ", env!("CARGO_PKG_VERSION")))?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Generate(Lazy(action)) => generate::run(action),
    }
}
