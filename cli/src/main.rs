//! `proffer`: every role and every client command in one binary.
//!
//! Standard output is data, standard error is for people. A command ends with 0 when all is well, with 1 when what was
//! asked for failed, with 2 when it was asked for wrongly, and `run` with its task's own exit code. An agent ends with 3 when
//! an operator has given it up.

mod admin;
mod allocator;
mod arguments;
mod control_machine;
mod daemons;
mod demo;
mod docker;
mod dry_run;
mod failure;
mod generate;
mod inspect;
mod interrupts;
mod job;
mod lookup;
mod master_option;
mod output;
mod security;
mod services;
mod settings_check;
mod task;
mod test_world;
mod up;
mod volume;

use arguments::{Cli, Command, Lazy};
use clap::FromArgMatches;
use inspect::lists::{frameworks, offers, tasks};
use proffer_client::exit::Usage;
use proffer_process::readiness;
use settings_check::SettingsCheck;
use std::{ffi::OsString, process::ExitCode};

fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if let Some(code) = batch_commands::run_as_called(&arguments) {
        return code;
    }
    if arguments.get(1).is_some_and(|command| command == agent_executor::MOUNTED) {
        // It becomes a task's program, whose environment says nothing of this one's settings.
        return daemons::mounted(&arguments[2..]);
    }
    if arguments.get(1).is_some_and(|command| command == agent_executor::exec::COMMAND) {
        // It enters a task's namespaces, which only a process of one thread may do.
        return agent_executor::exec::run();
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
    if let Command::Launcher(Lazy(role)) = &cli.command {
        // A launcher forks, which only a process of one thread may do.
        return daemons::launcher(role);
    }
    match run_to_end(cli, check) {
        Ok(code) => code,
        Err(error) => failure::report(&error, only_prints),
    }
}

fn run_to_end(cli: Cli, check: Option<SettingsCheck>) -> anyhow::Result<ExitCode> {
    let is_task_of_job = matches!(cli.command, Command::JobSupervisor | Command::JobOutput { .. });
    let runtime = runtime(&cli.command)?;
    if let Some(check) = check {
        return runtime.block_on(Box::pin(check.run(cli.command)));
    }
    let ended = runtime.block_on(Box::pin(dispatch(cli)));
    if is_task_of_job {
        // The end of this process is the end of its job. It must not wait for a name lookup that it has given up.
        runtime.shutdown_background();
    }
    ended
}

/// Few threads for what only waits, all for what works. An agent has one: its messages pass through several tasks, and
/// waking another thread for each costs more than the work.
fn runtime(command: &Command) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = match command {
        Command::Master(Lazy(role)) if role.options.zk.is_none() => on_half_of_the_cores(),
        Command::Batch(Lazy(role)) if role.options.instance.zk.is_none() => on_half_of_the_cores(),
        // With fewer threads, thousands of returning agents would delay a failover.
        Command::Master(_)
        | Command::Batch(_)
        | Command::Marathon(_)
        | Command::Docker(_)
        | Command::HaproxyGen(_)
        | Command::Dns(_)
        | Command::Map(_)
        | Command::Demo(_) => tokio::runtime::Builder::new_multi_thread(),
        Command::Run(_) | Command::Logs(_) | Command::Files(_) | Command::Job(_) => with_connection_thread(),
        _ => tokio::runtime::Builder::new_current_thread(),
    };
    builder.enable_all().build()
}

/// For commands that print a stream. A paused reader, such as `less`, blocks their main thread, and the master closes
/// connections that answer no pings.
fn with_connection_thread() -> tokio::runtime::Builder {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(1);
    builder
}

/// For servers with one task that owns the state. Idle threads are woken for each message, and take time from the tasks
/// on the same machine.
fn on_half_of_the_cores() -> tokio::runtime::Builder {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    if std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
        builder.worker_threads(std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2)));
    }
    builder
}

async fn dispatch(cli: Cli) -> anyhow::Result<ExitCode> {
    match cli.command {
        Command::Control(Lazy(options)) => Box::pin(control_machine::run(*options)).await,
        Command::Setup(Lazy(action)) => Box::pin(admin::setup::run(*action)).await,
        Command::Machine(Lazy(action)) => Box::pin(setup::machine::run(action)).await.map(|()| ExitCode::SUCCESS),
        Command::Master(Lazy(options)) => daemons::master(options).await,
        Command::Agent(Lazy(role)) => daemons::agent(role).await,
        Command::Marathon(Lazy(role)) => daemons::marathon(role).await,
        Command::Batch(Lazy(role)) => daemons::batch(role).await,
        Command::Docker(Lazy(role)) => daemons::docker(role).await,
        Command::DockerNode(Lazy(role)) => daemons::docker_node(role).await,
        Command::HaproxyGen(Lazy(role)) => daemons::haproxy_gen(role).await,
        Command::Dns(Lazy(role)) => daemons::dns(role).await,
        Command::LoginNode(Lazy(options)) => security::login_node::run(options).await,
        Command::Executor(Lazy(role)) => daemons::executor(role).await,
        Command::AgentNetwork(Lazy(role)) => daemons::agent_network(role).await,
        Command::Launcher(Lazy(role)) => Ok(daemons::launcher(&role)),
        Command::Demo(Lazy(options)) => demo::run(options).await,
        Command::Up(Lazy(options)) => up::run(options).await,
        Command::Run(Lazy(options)) => task::run::run(options).await,
        Command::Map(Lazy(options)) => task::map::run(options).await,
        Command::Job(Lazy(options)) => job::run(*options).await,
        Command::Slurm(Lazy(action)) => job::slurm::run(action),
        Command::Pilot(Lazy(options)) => batch_pilot::run(options).await,
        Command::PilotAgent(Lazy(options)) => batch_pilot::agent::run(options).await,
        Command::JobSupervisor => job::code(batch_steps::supervise().await),
        Command::JobScript => job::code(batch_steps::print_script().await.map(|()| 0)),
        Command::StepPlaceholder { step, nodes } => job::code(batch_steps::mpi::run_placeholder(step, &nodes).await),
        Command::JobOutput { command } => job::code(batch_steps::run_with_output(&command).await),
        Command::StepServer => Ok(daemons::step_server().await),
        Command::StepShell(Lazy(options)) => job::code(batch_steps::shell(&options.arguments).await),
        Command::Apply(Lazy(options)) => services::apply::run(options).await,
        Command::App(Lazy(options)) => services::app::run(*options).await,
        Command::Group(Lazy(options)) => services::group::run(*options).await,
        Command::Pod(Lazy(options)) => services::pod::run(options).await,
        Command::Secret(Lazy(options)) => services::secrets::secret(*options).await,
        Command::Config(Lazy(options)) => services::secrets::config(*options).await,
        Command::Certificate(Lazy(options)) => services::certificates::run(*options).await,
        Command::Volume(Lazy(action)) => volume::run(*action).await,
        Command::Rebalance(Lazy(options)) => services::rebalance::run(options).await,
        Command::Deployment(Lazy(options)) => services::deployment::run(options).await,
        Command::TestWorld => test_world::run(),
        Command::DemoService => demo::serve().await,
        Command::Top(Lazy(options)) => inspect::top::run(options).await,
        Command::History(Lazy(options)) => inspect::history::run(options).await,
        Command::Exec(Lazy(options)) => task::exec::run(options).await,
        Command::Cp(Lazy(options)) => task::cp::run(options).await,
        Command::Agents(Lazy(options)) => inspect::lists::agents::run(options).await,
        Command::Frameworks(Lazy(options)) | Command::Framework(Lazy(frameworks::Action::List(options))) => {
            frameworks::run(options).await
        }
        Command::Tasks(Lazy(options))
        | Command::Ls(Lazy(options))
        | Command::Task(Lazy(tasks::Action::List(options))) => tasks::run(options).await,
        Command::Offers(Lazy(options)) | Command::Offer(Lazy(offers::Action::List(options))) => {
            offers::run(options).await
        }
        Command::Roles(Lazy(options)) => inspect::lists::roles::run(options).await,
        Command::Logs(Lazy(options)) => task::logs::run(options).await,
        Command::Files(Lazy(options)) => task::files::run(options).await,
        Command::Kill(Lazy(options)) => task::kill::run(options).await,
        Command::Why(Lazy(options)) => inspect::why::run(options).await,
        Command::Role(Lazy(options)) => admin::role::run(options).await,
        Command::Maintenance(Lazy(options)) => admin::maintenance::run(options).await,
        Command::Backup(Lazy(action)) => admin::backup::run(*action).await,
        Command::Framework(Lazy(frameworks::Action::HandOver(options))) => admin::hand_over::run(options).await,
        Command::Framework(Lazy(frameworks::Action::Accept(options))) => admin::hand_over::accept(options).await,
        Command::Teardown(Lazy(options)) => admin::teardown::run(options).await,
        Command::Server(Lazy(action)) => admin::server::run(action).await,
        Command::Status(Lazy(options)) => inspect::status::run(options).await,
        Command::Token(Lazy(action)) => security::token::run(action).await,
        Command::User(Lazy(action)) => security::user::run(*action).await,
        Command::Login(Lazy(options)) => security::login::login(options).await,
        Command::Logout => security::login::logout(),
        Command::Whoami(Lazy(options)) => security::login::who_am_i(options).await,
        Command::TaskUsers(Lazy(options)) => Box::pin(security::task_users::run(*options)).await,
        Command::Ca(Lazy(action)) => security::ca::run(action).await,
        Command::Audit(Lazy(options)) => security::audit::run(options).await,
        Command::Completions(Lazy(options)) => generate::completions::run(&options),
        Command::Version => {
            output::text(concat!("proffer ", env!("CARGO_PKG_VERSION")))?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Generate(Lazy(action)) => generate::run(action),
    }
}

/// What was asked for wrongly.
fn usage(message: impl Into<String>) -> anyhow::Error {
    Usage(message.into()).into()
}
