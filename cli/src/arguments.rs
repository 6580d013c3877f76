//! The commands of the command line.

use crate::{
    admin::{backup, maintenance, role, server, teardown},
    daemons, demo,
    generate::{self, completions},
    inspect::{history, lists, status, top, why},
    job::{self, slurm},
    security, services,
    task::{cp, exec, files, kill, logs, map, run},
    up,
};
use clap::{CommandFactory, Parser, Subcommand};

/// A cluster manager for services, batch jobs and your own schedulers.
#[derive(Debug, Parser)]
#[command(name = "proffer", version, max_term_width = 120, propagate_version = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a demo cluster, run example workloads and check their results.
    Demo(demo::Options),
    /// Run a whole cluster on this machine until Ctrl-C.
    Up(up::Options),
    /// Run a command on the cluster and show its output.
    Run(Box<run::Options>),
    /// Run a command once per input, in parallel.
    Map(map::Options),
    /// Submit and manage batch jobs.
    Job(Box<job::Options>),
    /// Set up Slurm's commands: sbatch, srun, squeue and others.
    #[command(subcommand)]
    Slurm(slurm::Action),
    /// Make running services match the files.
    Apply(services::apply::Options),
    /// Deploy and manage services.
    App(Box<services::app::Options>),
    /// Manage groups of services.
    Group(Box<services::group::Options>),
    /// Manage pods: containers that run together.
    Pod(services::pod::Options),
    /// List, follow and roll back deployments.
    Deployment(services::deployment::Options),
    /// Show the state of the cluster and its current problems.
    Status(status::Options),
    /// Show the measured resource usage of tasks and agents.
    Top(top::Options),
    /// Show what happened to a task, app, agent or job.
    History(history::Options),
    /// List the agents.
    Agents(lists::ListOptions),
    /// List the frameworks.
    Frameworks(lists::frameworks::Options),
    /// List the tasks.
    Tasks(lists::tasks::Options),
    /// List the offers that frameworks have not answered yet.
    Offers(lists::ListOptions),
    /// List the roles.
    Roles(lists::ListOptions),
    /// Print a task's output.
    Logs(logs::Options),
    /// List the files in a task's sandbox, or print one.
    Files(files::Options),
    /// Run a command or open a terminal inside a running task.
    Exec(exec::Options),
    /// Copy files to or from a running task.
    Cp(cp::Options),
    /// Kill a task.
    Kill(kill::Options),
    /// Explain the state of an agent, framework, task, role, app or job.
    Why(why::Options),
    /// Set a role's weight, limit and guarantee.
    Role(role::Options),
    /// Plan maintenance of agents.
    Maintenance(maintenance::Options),
    /// Back up the cluster, and restore it.
    #[command(subcommand)]
    Backup(Box<backup::Action>),
    /// Remove a framework permanently and kill its tasks.
    Teardown(teardown::Options),
    /// List the cluster's servers, or remove those that will not return.
    #[command(subcommand)]
    Server(server::Action),
    /// Create and withdraw tokens for agents, masters, services and users.
    #[command(subcommand)]
    Token(security::token::Action),
    /// Manage users and their permissions.
    #[command(subcommand)]
    User(Box<security::user::Action>),
    /// Log in to a cluster: store your token for later commands.
    Login(security::login::Options),
    /// Remove your latest login.
    Logout,
    /// Show your user name and permissions.
    Whoami(security::login::WhoAmI),
    /// Show, replace or recover the cluster's certificate authority.
    #[command(subcommand)]
    Ca(security::ca::Action),
    /// Show the audit log of changes and refused requests.
    Audit(security::audit::Options),
    /// Run a master.
    Master(Box<daemons::MasterRole>),
    /// Run an agent, or manage agents: drain, reactivate, reserve and more.
    Agent(Box<daemons::AgentRole>),
    /// Run marathon-lite, which keeps services running (Marathon's REST API).
    Marathon(Box<daemons::MarathonRole>),
    /// Run the batch framework, which runs jobs.
    Batch(Box<daemons::BatchRole>),
    /// Route traffic to services through HAProxy.
    #[command(after_long_help = haproxy_gen::LABELS)]
    HaproxyGen(Box<daemons::HaproxyGenRole>),
    /// Serve DNS names for services, agents and masters.
    Dns(Box<daemons::DnsRole>),
    /// Run tasks for an agent; agents start this.
    #[command(hide = true)]
    Executor(daemons::ExecutorRole),
    /// Start processes for an executor; executors start this.
    #[command(hide = true)]
    Launcher(daemons::LauncherRole),
    /// Run a job of sbatch, srun or salloc on one agent; agents start this.
    #[command(hide = true)]
    JobSupervisor,
    /// Print the long script of the current job; jobs start this.
    #[command(hide = true)]
    JobScript,
    /// Run the command of a job and copy its output to the job's files; jobs start this.
    #[command(hide = true)]
    JobOutput {
        /// The command.
        #[arg(last = true)]
        command: Vec<String>,
    },
    /// Stand in for one rank of an Open MPI program; srun starts this.
    #[command(hide = true)]
    StepPlaceholder {
        /// The step's number.
        step: u32,
        /// The position of each rank's agent in the job.
        nodes: Vec<usize>,
    },
    /// Start processes for the script of a job on another agent; jobs start this.
    #[command(hide = true)]
    StepServer,
    /// Start a process on another agent of a job; `mpirun` starts this.
    #[command(hide = true)]
    StepShell(daemons::StepShell),
    /// Serve the demonstration's web pages; its instances run this.
    #[command(hide = true)]
    DemoService,
    /// Print shell completions.
    Completions(completions::Options),
    /// Generate ZooKeeper's configuration, man pages, example configuration files or the command reference.
    #[command(subcommand)]
    Generate(generate::Action),
}

/// The roles, and the prefixes of their variables.
pub(crate) const ROLES: [(&str, &str); 6] = [
    ("master", "PROFFER_MASTER"),
    ("agent", "PROFFER_AGENT"),
    ("marathon", "PROFFER_MARATHON"),
    ("batch", "PROFFER_BATCH"),
    ("haproxy-gen", "PROFFER_HAPROXY"),
    ("dns", "PROFFER_DNS"),
];

/// The whole command line. Every option of a role can be set by a variable too.
pub(crate) fn command() -> clap::Command {
    let command = Cli::command();
    ROLES
        .into_iter()
        .fold(command, |command, (role, prefix)| proffer_server::configuration::with_variables(command, role, prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        command().debug_assert();
    }

    #[test]
    fn no_two_options_of_a_role_share_a_variable() {
        for (role, _) in ROLES {
            let command = command();
            let arguments = command.find_subcommand(role).unwrap().get_arguments();
            let mut names: Vec<_> = arguments.filter_map(|argument| argument.get_env()).collect();
            let count = names.len();
            names.sort_unstable();
            names.dedup();
            assert_eq!(names.len(), count, "{role}: {names:?}");
        }
    }
}
