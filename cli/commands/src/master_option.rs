//! Which cluster a client command talks to.

use crate::security::login::LOGIN;
use clap::Args;
use proffer_client::discovery::{RESTART_TIME, Retry};
use proffer_framework::{
    MasterAddress,
    operator::{Operator, OperatorError},
};
use std::time::Duration;

/// Which cluster a client command talks to.
#[derive(Debug, Clone, Args)]
pub struct MasterOption {
    /// Address of any master, or several separated by commas. Proffer finds the leader through them. A ZooKeeper
    /// address also works: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH. Default: the address of your latest
    /// login, or 127.0.0.1:5050.
    #[arg(
        long = "master",
        value_name = "HOST:PORT",
        env = "PROFFER_MASTER",
        hide_env_values = true,
        default_value = LOGIN.master.as_str(),
        hide_default_value = LOGIN.master.is_empty(),
        value_parser = masters
    )]
    pub(crate) masters: Masters,
}

/// Masters, or their election. Empty: nothing names a cluster.
#[derive(Debug, Clone)]
pub(crate) struct Masters(Vec<MasterAddress>);

impl std::ops::Deref for Masters {
    type Target = [MasterAddress];

    fn deref(&self) -> &[MasterAddress] {
        &self.0
    }
}

fn masters(text: &str) -> Result<Masters, proffer_framework::Error> {
    // The help shows the login's masters as the default, so they arrive here too. Errors must name the login for them.
    let is_default = text == LOGIN.master && std::env::var_os("PROFFER_MASTER").is_none();
    MasterAddress::configured((!is_default).then_some(text)).map(Masters)
}

impl MasterOption {
    /// A client of whichever of them leads.
    pub fn operator(&self) -> Operator {
        operator(self.masters.to_vec())
    }

    /// Waits until a master leads, also one that is only just starting. A command that handles signals itself calls
    /// this first, so that a signal still ends it at once.
    pub(crate) async fn await_leader(&self) -> Result<(), OperatorError> {
        let operator = self.operator();
        let mut retry = Retry::new(Some(print_wait));
        while let Err(missing) = operator.discovery().connect().await {
            let retry_limit = if missing.is_rejection { Duration::ZERO } else { missing.retry_for.max(RESTART_TIME) };
            if !retry.pause(retry_limit, &missing.to_string()).await {
                return Err(OperatorError::Unreachable { master: missing.addresses(), message: missing.explain() });
            }
        }
        Ok(())
    }
}

/// A client of whichever of these masters leads. It says why it waits.
pub fn operator(masters: Vec<MasterAddress>) -> Operator {
    Operator::of(masters).on_wait(print_wait)
}

fn print_wait(why: &str) {
    eprintln!("proffer: waiting for a leader: {}", proffer_client::printable::lines(why));
}
