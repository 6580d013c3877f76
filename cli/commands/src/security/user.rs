//! `proffer user`: adding, changing, listing and removing users.

use super::{
    call,
    grants::{Grants, joined},
    overview, removal,
    token::show_for_user,
    validity,
};
use crate::{
    master_option::MasterOption,
    output::{Listed, Output},
};
use access::Permissions;
use anyhow::Result;
use clap::Subcommand;
use proffer_client::credentials::logins::{Addresses, Login};
use proffer_framework::operator::v1;
use serde_json::{Value, json};
use std::process::ExitCode;

/// What `user` does.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Add a user, and print their token. After the first user is added, even a single-machine cluster requires
    /// credentials.
    Add {
        /// The user's name.
        name: String,
        #[command(flatten)]
        grants: Grants,
        /// Lifetime of the token. Default: forever.
        #[arg(long, value_name = "TIME", value_parser = validity)]
        valid: Option<u64>,
        /// Bring back the removed or lost user of this name, with their work. Default: a new user inherits nothing.
        #[arg(long)]
        restore: bool,
        /// Print only the token.
        #[arg(short, long)]
        quiet: bool,
        #[command(flatten)]
        master: MasterOption,
    },
    /// Change a user's permissions or limits.
    Change {
        /// The user's name.
        name: String,
        #[command(flatten)]
        grants: Grants,
        /// Permissions to remove.
        #[arg(long, value_name = "PERMISSIONS")]
        may_not: Vec<Permissions>,
        #[command(flatten)]
        master: MasterOption,
    },
    /// Remove a user and their tokens, and list the work that they leave. Nothing new starts for them. Run it again to
    /// remove that work, or to hand it over.
    #[command(visible_alias = "rm")]
    Remove(removal::Options),
    /// List the users.
    List {
        #[command(flatten)]
        master: MasterOption,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
}

pub(crate) async fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::Add { name, grants, valid, restore, quiet, master } => {
            let account = Some(grants.change()?);
            let valid_ms = valid.unwrap_or(0);
            let created = call!(master.operator(), add_user, v1::UserRequest { name, account, valid_ms, restore })?;
            stay_logged_in(&created.administrator_token);
            show_for_user(&created, quiet)?;
            created.notes.iter().for_each(|note| eprintln!("proffer: warning: {note}"));
        }
        Action::Change { name, grants, may_not, master } => {
            let account = Some(v1::AccountChange { denied: joined(&may_not).to_string(), ..grants.change()? });
            let user =
                call!(master.operator(), change_user, v1::UserRequest { name, account, valid_ms: 0, restore: false })?;
            Output::new(false).list(&[user])?;
        }
        Action::Remove(options) => return Box::pin(removal::run(options)).await,
        Action::List { master, json } => {
            Output::new(json).list(&overview(&mut master.operator(), false).await?.users)?
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Whoever adds the first user needed no credential so far, and gets that of the administrator.
fn stay_logged_in(token: &str) {
    let Ok(token) = token.parse() else { return };
    let here = match (Login { token, addresses: Addresses::default() }).save() {
        Ok(_) => "You are logged in as its administrator.".to_owned(),
        Err(error) => {
            format!("Your login is not stored ({error}); use security/administrator.token in the master's directory.")
        }
    };
    eprintln!("The cluster now requires a credential from everybody. {here}");
    eprintln!("Apps and jobs without a user no longer start as root. Set `user: root` where you need it.");
}

impl Listed for v1::Identity {
    const COLUMNS: &'static [&'static str] =
        &["name", "may", "unix user", "#calls", "#frameworks", "#streams", "#bytes"];

    fn cells(&self) -> Vec<String> {
        let limits = self.limits.unwrap_or_default();
        let limits = [limits.calls(), limits.frameworks(), limits.streams(), limits.bytes()];
        let limits = limits.map(|limit| if limit == 0 { "-".to_owned() } else { limit.to_string() });
        let name = access::Kind::User.name_in(&self.principal).unwrap_or(&self.principal);
        [name, &self.permissions, &self.unix_user].map(str::to_owned).into_iter().chain(limits).collect()
    }

    fn json(&self) -> Value {
        let limits = self.limits.unwrap_or_default();
        json!({
            "principal": self.principal, "permissions": self.permissions.split_terminator(',').collect::<Vec<_>>(),
            "unix_user": self.unix_user,
            "limits": { "calls": limits.calls, "frameworks": limits.frameworks, "streams": limits.streams, "bytes": limits.bytes },
        })
    }
}
