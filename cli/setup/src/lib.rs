//! `proffer setup`: checks a machine, joins it to a cluster and starts its unit.
//!
//! Nothing changes before the checks have passed, and each later step can be repeated.

mod agent;
mod checks;
mod control;
mod load_balancer;
pub mod machine;
mod membership_record;
mod owner;
mod settings;
mod shared_ports;
mod unit;

pub use checks::Checks;
pub use control::{Acme, wait_for_roles, welcome};
pub use owner::AsOwner;

use access::{Kind, token::Token};
use anyhow::{Result, anyhow};
use clap::{Args, Subcommand};
use coordination::Masters;
use nix::{
    sys::stat::{Mode, umask},
    unistd::Uid,
};
use proffer_client::discovery::Store;
use proffer_framework::operator::v1::CreatedToken;
use std::{collections::BTreeSet, net::IpAddr, path::Path, time::Duration};
use tokio::time::{sleep, timeout};

/// How long a unit's roles may take to appear in the cluster.
const START_TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(250);

/// What `setup` does.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Run a master, the frameworks and ZooKeeper here. Without --join, this starts a new cluster.
    Control(control::Options),
    /// Run tasks here, with a resolver and a proxy for stable addresses.
    Agent(agent::Options),
    /// Run only a load balancer here.
    LoadBalancer(Joining),
}

/// The flags of a machine that joins a cluster.
#[derive(Debug, Clone, Args)]
pub struct Joining {
    /// Token from `proffer token create`. It is not stored.
    #[arg(long, value_name = "TOKEN", env = "PROFFER_SETUP_JOIN", hide_env_values = true)]
    join: Token,
    /// Address of any master, or several separated by commas.
    #[arg(long, value_name = "HOST:PORT")]
    master: Masters,
    #[command(flatten)]
    machine: Machine,
}

impl Joining {
    /// An old command may name only masters that have been replaced since. The role in `directory` knows the others.
    async fn with_present_masters(self, directory: &Path) -> Self {
        let Masters::Listed(given) = &self.master else { return self };
        let store = Store::of_server(directory);
        let stored: BTreeSet<String> = given.iter().flat_map(|address| store.masters_of_cluster_at(address)).collect();
        if stored.iter().all(|address| given.contains(address)) || checks::answers(given).await {
            return self;
        }
        Self { master: Masters::Listed(stored.into_iter().collect()), ..self }
    }
}

#[derive(Debug, Clone, Args)]
struct Machine {
    /// IP address at which other machines reach this one. Default: the address from which this machine reaches
    /// --master, or else that of its default route.
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// Go on although a check of this machine fails.
    #[arg(long)]
    ignore_checks: bool,
}

/// Returns the tokens for further machines, if it has started a new cluster.
pub async fn run(action: Action) -> Result<Vec<CreatedToken>> {
    if !Uid::effective().is_root() {
        return Err(usage("`proffer setup` starts a system service; run it as root"));
    }
    // Tasks of other users must be able to enter the new directories.
    umask(Mode::S_IWGRP | Mode::S_IWOTH);
    match action {
        Action::Control(options) => return Box::pin(control::run(options)).await,
        Action::Agent(options) => Box::pin(agent::run(options)).await?,
        Action::LoadBalancer(joining) => Box::pin(load_balancer::run(joining)).await?,
    }
    Ok(Vec::new())
}

/// What was asked for wrongly.
fn usage(message: impl Into<String>) -> anyhow::Error {
    proffer_client::exit::Usage(message.into()).into()
}

/// Refuses a token of another kind, or of another cluster than the role in `directory` belongs to. `name` is the word
/// for `proffer token create`.
fn check_token(token: &Token, kind: Kind, name: &str, directory: &Path) -> Result<()> {
    if token.kind != kind {
        let given = if token.kind == Kind::Master { "control".to_owned() } else { token.kind.to_string() };
        return Err(usage(format!(
            "this token's kind is {given}; create the right one with `proffer token create {name}`"
        )));
    }
    if membership::is_of_other_cluster(directory, token)? {
        return Err(usage(format!(
            "this token is of another cluster than {}, so nothing was changed",
            directory.display()
        )));
    }
    Ok(())
}

/// Repeats `look` until it succeeds. After the time limit, it fails with the last reason.
async fn wait<T, F: Future<Output = Result<T>>>(look: impl Fn() -> F) -> Result<T> {
    let mut last = anyhow!("the masters do not answer");
    let looking = async {
        loop {
            match Box::pin(look()).await {
                Ok(found) => return found,
                Err(why) => last = why,
            }
            sleep(POLL).await;
        }
    };
    timeout(START_TIMEOUT, looking).await.map_err(|_| last)
}
