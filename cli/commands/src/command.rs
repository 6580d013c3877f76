//! The client commands, and the function that carries out each.

use crate::{
    Lazy, Threads,
    admin::{self, maintenance, role, server, teardown},
    inspect::{
        self, history,
        lists::{self, frameworks, offers, tasks},
        status, top, why,
    },
    job::{self, slurm},
    security, services,
    task::{self, cp, exec, files, kill, logs, map, run},
    volume,
};
use anyhow::Result;
use clap::Subcommand;
use std::process::ExitCode;

#[derive(Debug, Subcommand)]
#[expect(private_interfaces, reason = "the binary only parses a command and runs it")]
pub enum Command {
    /// Run a command on the cluster and show its output.
    Run(Lazy<Box<run::Options>>),
    /// Run a command once per input, in parallel.
    Map(Lazy<map::Options>),
    /// Submit and manage batch jobs.
    Job(Lazy<Box<job::Options>>),
    /// Set up Slurm's commands: sbatch, srun, squeue and others.
    #[command(subcommand)]
    Slurm(Lazy<slurm::Action>),
    /// Make running services match the files.
    Apply(Lazy<services::apply::Options>),
    /// Deploy and manage services.
    App(Lazy<Box<services::app::Options>>),
    /// Manage groups of services.
    Group(Lazy<Box<services::group::Options>>),
    /// Manage pods: containers that run together.
    Pod(Lazy<services::pod::Options>),
    /// Store secrets for apps, pods and jobs.
    Secret(Lazy<Box<services::secrets::SecretOptions>>),
    /// Store configuration files for apps, pods and jobs.
    Config(Lazy<Box<services::secrets::ConfigOptions>>),
    /// List and renew the certificates of sites.
    Certificate(Lazy<Box<services::certificates::Options>>),
    /// List, move and remove persistent volumes.
    #[command(subcommand)]
    Volume(Lazy<Box<volume::Action>>),
    /// List, follow and roll back deployments.
    Deployment(Lazy<services::deployment::Options>),
    /// Spread the instances of services evenly over the agents again.
    Rebalance(Lazy<services::rebalance::Options>),
    /// Show the state of the cluster and its current problems.
    Status(Lazy<status::Options>),
    /// Show the measured resource usage of tasks and agents.
    Top(Lazy<top::Options>),
    /// Show what happened to a task, app, agent or job.
    History(Lazy<history::Options>),
    /// List the tasks.
    #[command(subcommand)]
    Task(Lazy<lists::tasks::Action>),
    /// List the frameworks, or hand one over.
    #[command(subcommand)]
    Framework(Lazy<lists::frameworks::Action>),
    /// List the offers that frameworks have not answered yet.
    #[command(subcommand)]
    Offer(Lazy<lists::offers::Action>),
    /// The same as `agent list`.
    Agents(Lazy<lists::ListOptions>),
    /// The same as `framework list`.
    Frameworks(Lazy<lists::frameworks::Options>),
    /// The same as `task list`.
    Tasks(Lazy<lists::tasks::Options>),
    /// The same as `task list`.
    #[command(hide = true)]
    Ls(Lazy<lists::tasks::Options>),
    /// The same as `offer list`.
    Offers(Lazy<lists::ListOptions>),
    /// The same as `role list`.
    Roles(Lazy<lists::ListOptions>),
    /// Print a task's output.
    Logs(Lazy<logs::Options>),
    /// List the files in a task's sandbox, or print one.
    Files(Lazy<files::Options>),
    /// Run a command or open a terminal inside a running task.
    Exec(Lazy<exec::Options>),
    /// Copy files to or from a running task.
    Cp(Lazy<cp::Options>),
    /// Kill a task.
    Kill(Lazy<kill::Options>),
    /// Explain the state of an agent, framework, task, role, app or job.
    Why(Lazy<why::Options>),
    /// List roles, and set their weights, limits and guarantees.
    Role(Lazy<role::Options>),
    /// Plan maintenance of agents.
    Maintenance(Lazy<maintenance::Options>),
    /// Remove a framework permanently and kill its tasks.
    Teardown(Lazy<teardown::Options>),
    /// List the cluster's servers, or remove those that will not return.
    #[command(subcommand)]
    Server(Lazy<server::Action>),
    /// Create and withdraw tokens for agents, masters, services and users.
    #[command(subcommand)]
    Token(Lazy<security::token::Action>),
    /// Manage users and their permissions.
    #[command(subcommand)]
    User(Lazy<Box<security::user::Action>>),
    /// Show or change whether each user and group gets its own Unix id.
    TaskUsers(Lazy<Box<security::task_users::Options>>),
    /// Log in to a cluster: store your token for later commands.
    Login(Lazy<security::login::Options>),
    /// Remove your latest login.
    Logout,
    /// Show your user name and permissions.
    Whoami(Lazy<security::login::WhoAmI>),
    /// Show, replace or recover the cluster's certificate authority.
    #[command(subcommand)]
    Ca(Lazy<security::ca::Action>),
    /// Show the audit log of changes and refused requests.
    Audit(Lazy<security::audit::Options>),
    #[cfg(target_os = "linux")]
    #[command(flatten)]
    OnAgent(job::on_agent::Command),
}

impl Command {
    pub fn threads(&self) -> Threads {
        match self {
            Self::Map(_) => Threads::AllCores,
            Self::Run(_) | Self::Logs(_) | Self::Files(_) | Self::Job(_) => Threads::ForConnections,
            _ => Threads::One,
        }
    }

    /// Whether the end of this process is the end of a job.
    pub fn is_task_of_job(&self) -> bool {
        match self {
            #[cfg(target_os = "linux")]
            Self::OnAgent(command) => command.is_task_of_job(),
            _ => false,
        }
    }
}

pub async fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::Run(Lazy(options)) => task::run::run(options).await,
        Command::Map(Lazy(options)) => task::map::run(options).await,
        Command::Job(Lazy(options)) => job::run(*options).await,
        Command::Slurm(Lazy(action)) => job::slurm::run(action),
        #[cfg(target_os = "linux")]
        Command::OnAgent(command) => job::on_agent::run(command).await,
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
    }
}
