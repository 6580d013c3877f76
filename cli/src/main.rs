//! `proffer`: every role and every client command in one binary.
//!
//! Standard output is data, standard error is for people. A command ends with 0 when all is well, with 1 when what was
//! asked for failed, with 2 when it was asked for wrongly, and `run` with its task's own exit code. An agent ends with 3 when
//! an operator has given it up.

mod agent;
mod arguments;
mod backup;
mod completions;
mod copy;
mod demo;
mod exec;
mod failure;
mod files;
mod generate;
mod history;
mod interrupts;
mod job;
mod kill;
mod lists;
mod logs;
mod maintenance;
mod map;
mod master_option;
mod output;
mod polling;
mod reading;
mod rehearsal;
mod reservation;
mod role;
mod roles;
mod run;
mod security;
mod server;
mod services;
mod slurm;
mod status;
mod subject;
mod teardown;
mod top;
mod up;
mod why;

use arguments::{Cli, Command};
use clap::FromArgMatches;
use failure::Usage;
use std::{ffi::OsString, process::ExitCode};

/// Messages are many small pieces of memory that one thread takes and another gives back, at which the C library's
/// allocator spends a tenth of the time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if let Some(code) = batch_commands::run_as_called(&arguments) {
        return code;
    }
    if arguments.get(1).is_some_and(|command| command == agent_executor::MOUNTED) {
        // It becomes a task's program, whose environment says nothing of this one's settings.
        return roles::mounted(&arguments[2..]);
    }
    if arguments.get(1).is_some_and(|command| command == agent_executor::visit::COMMAND) {
        // It enters a task's namespaces, which only a process of one thread may do.
        return agent_executor::visit::run();
    }
    if arguments.get(1).is_some_and(|command| command == generate::COMMAND) {
        // SAFETY: no other thread has been started yet.
        unsafe { generate::forget_settings() };
    }
    proffer_client::passwords::hide_in_arguments();
    let arguments = match proffer_server::configuration::layer(&arguments::command(), arguments) {
        Ok(arguments) => arguments,
        Err(error) => return proffer_client::exit::usage(&error),
    };
    let cli = match arguments::command()
        .try_get_matches_from(arguments)
        .inspect(|matches| proffer_client::purpose::state(&security::purpose(matches).unwrap_or_default()))
        .and_then(|matches| Cli::from_arg_matches(&matches))
    {
        Ok(cli) => cli,
        Err(error) => return failure::of_arguments(&error),
    };
    if let Command::Launcher(role) = &cli.command {
        // A launcher forks, which only a process of one thread may do.
        return roles::launcher(role);
    }
    let ended = runtime(&cli.command)
        .map_err(anyhow::Error::from)
        .and_then(|runtime| runtime.block_on(Box::pin(dispatch(cli))));
    match ended {
        Ok(code) => code,
        Err(error) => failure::report(&error),
    }
}

/// Few threads for what only waits, all for what works.
fn runtime(command: &Command) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = match command {
        Command::Master(_)
        | Command::Agent(_)
        | Command::Marathon(_)
        | Command::Batch(_)
        | Command::HaproxyGen(_)
        | Command::Dns(_)
        | Command::Map(_)
        | Command::Demo(_) => tokio::runtime::Builder::new_multi_thread(),
        _ => tokio::runtime::Builder::new_current_thread(),
    };
    builder.enable_all().build()
}

async fn dispatch(cli: Cli) -> anyhow::Result<ExitCode> {
    match cli.command {
        Command::Master(options) => roles::master(options).await,
        Command::Agent(role) => roles::agent(role).await,
        Command::Marathon(role) => roles::marathon(role).await,
        Command::Batch(role) => roles::batch(role).await,
        Command::HaproxyGen(role) => roles::haproxy_gen(role).await,
        Command::Dns(role) => roles::dns(role).await,
        Command::Executor(role) => roles::executor(role).await,
        Command::Launcher(role) => Ok(roles::launcher(&role)),
        Command::Demo(options) => demo::run(options).await,
        Command::Up(options) => up::run(options).await,
        Command::Run(options) => run::run(options).await,
        Command::Map(options) => map::run(options).await,
        Command::Job(options) => job::run(*options).await,
        Command::Slurm(action) => slurm::run(action),
        Command::JobSupervisor => job::code(batch_steps::supervise().await),
        Command::JobScript => job::code(batch_steps::print_script().await.map(|()| 0)),
        Command::StepPlaceholder { step, nodes } => job::code(batch_steps::mpi::lend(step, &nodes).await),
        Command::JobOutput { command } => job::code(batch_steps::run_with_output(&command).await),
        Command::StepServer => Ok(roles::step_server().await),
        Command::StepShell(options) => job::code(batch_steps::shell(&options.arguments).await),
        Command::Apply(options) => services::apply::run(options).await,
        Command::App(options) => services::app::run(*options).await,
        Command::Group(options) => services::group::run(*options).await,
        Command::Pod(options) => services::pod::run(options).await,
        Command::Deployment(options) => services::deployment::run(options).await,
        Command::DemoService => demo::serve().await,
        Command::Top(options) => top::run(options).await,
        Command::History(options) => history::run(options).await,
        Command::Exec(options) => exec::run(options).await,
        Command::Cp(options) => copy::run(options).await,
        Command::Agents(options) => lists::agents::run(options).await,
        Command::Frameworks(options) => lists::frameworks::run(options).await,
        Command::Tasks(options) => lists::tasks::run(options).await,
        Command::Offers(options) => lists::offers::run(options).await,
        Command::Roles(options) => lists::roles::run(options).await,
        Command::Logs(options) => logs::run(options).await,
        Command::Files(options) => files::run(options).await,
        Command::Kill(options) => kill::run(options).await,
        Command::Why(options) => why::run(options).await,
        Command::Role(options) => role::run(options).await,
        Command::Maintenance(options) => maintenance::run(options).await,
        Command::Backup(action) => backup::run(*action).await,
        Command::Teardown(options) => teardown::run(options).await,
        Command::Server(action) => server::run(action).await,
        Command::Status(options) => status::run(options).await,
        Command::Token(action) => security::token::run(action).await,
        Command::User(action) => security::user::run(*action).await,
        Command::Login(options) => security::login::login(options).await,
        Command::Logout => security::login::logout(),
        Command::Whoami(options) => security::login::who_am_i(options).await,
        Command::Ca(action) => security::authority::run(action).await,
        Command::Audit(options) => security::audit::run(options).await,
        Command::Completions(options) => Ok(completions::run(&options)),
        Command::Generate(action) => generate::run(action),
    }
}

/// What was asked for wrongly.
fn usage(message: impl Into<String>) -> anyhow::Error {
    Usage(message.into()).into()
}
