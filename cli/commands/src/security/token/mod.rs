//! `proffer token`: creating, listing and withdrawing tokens.

pub mod join_commands;
pub(super) mod withdraw;

use super::{call, expiry, grants::Grants, overview, validity};
use crate::{
    master_option::MasterOption,
    output::{self, Listed, Output},
    usage,
};
use access::directory::ANY_UNIX_USER;
use anyhow::Result;
use clap::{Args, Subcommand, ValueEnum};
use proffer_framework::operator::v1;
use serde_json::{Value, json};
use std::{collections::BTreeMap, process::ExitCode};

/// What `token` does.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Create a token, and print the command that uses it.
    Create(Box<Create>),
    /// List the tokens, or the machines that joined with them.
    List {
        #[command(flatten)]
        master: MasterOption,
        /// List the agents, masters and services that have certificates.
        #[arg(long)]
        machines: bool,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Withdraw tokens or single machines. Withdrawing a token revokes the certificates of all machines that joined
    /// with it, unless you add --keep-machines.
    #[command(aliases = ["revoke", "rm", "remove"])]
    Withdraw(withdraw::Options),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    /// Lets machines join as agents.
    Agent,
    /// Lets machines join as control machines.
    Control,
    /// Lets machines join as load balancers.
    LoadBalancer,
    /// Lets machines join as standby masters.
    Master,
    /// Lets marathon-lite, the batch framework, haproxy-gen and the DNS server join.
    Service,
    /// Another token for a user.
    User,
    /// Lets `proffer login-node` log in the Unix users of a machine. They get --may, by default view and jobs.
    LoginNode,
    /// One token for each kind of server, with all commands that complete a cluster.
    All,
}

/// What `token create` takes.
#[derive(Debug, Args)]
pub(crate) struct Create {
    /// Kind of token.
    #[arg(ignore_case = true)]
    kind: Kind,
    /// For a user token: the user (default: you). For other tokens: a prefix for the names of joining machines.
    name: Option<String>,
    /// Lifetime of the token, or `forever`. Machines stay in the cluster after it expires. Default: 1day, or forever
    /// for users and login nodes.
    #[arg(long, value_name = "TIME", value_parser = validity)]
    valid: Option<u64>,
    /// Number of machines that may join with the token. Default: unlimited.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    uses: Option<u32>,
    /// What the token is for, as `proffer token list` shows it. Default: no label.
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    /// Print only the token.
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    master: MasterOption,
    #[command(
        flatten,
        next_help_heading = "For services (by default they may run work for any user; for haproxy-gen use \
             --may view,tls-keys, and for dns --may view)"
    )]
    grants: Grants,
}

pub(crate) async fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::Create(options) => create(&options).await?,
        Action::List { master, machines, json } => {
            let access = overview(&mut master.operator(), true).await?;
            if machines { Output::new(json).list(&access.machines)? } else { Output::new(json).list(&rows(&access))? }
        }
        Action::Withdraw(options) => withdraw::run(options).await?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn create(options: &Create) -> Result<()> {
    let account = options.grants.change()?;
    let tokens = match options.kind {
        Kind::All => create_all(options, &account).await?,
        Kind::LoginNode => return create_for_login_node(options, account).await,
        Kind::Control => vec![create_one(options, Kind::Master, account).await?],
        Kind::LoadBalancer => {
            let granted = [access::BALANCER_PERMISSIONS, &account.granted].join(",").trim_end_matches(',').to_owned();
            vec![create_one(options, Kind::Service, v1::AccountChange { granted, ..account }).await?]
        }
        kind => vec![create_one(options, kind, account).await?],
    };
    if options.quiet || options.kind == Kind::User {
        return tokens.iter().try_for_each(|created| show_for_user(created, options.quiet));
    }
    let is_for_agent = options.kind == Kind::Agent && tokens.iter().any(|created| created.has_control_machines);
    if is_for_agent || matches!(options.kind, Kind::Control | Kind::LoadBalancer) {
        return Ok(join_commands::print_as(&tokens, join_commands::Start::Unit)?);
    }
    let mut known = Vec::new();
    if tokens.iter().any(|created| !created.zookeeper.is_empty()) {
        let status = crate::inspect::status::fetch::status(&mut options.master.operator()).await?;
        known.extend(status.servers.into_iter().filter_map(|server| server.announcement));
    }
    Ok(join_commands::print(&tokens, &known)?)
}

async fn create_all(options: &Create, account: &v1::AccountChange) -> Result<Vec<v1::CreatedToken>> {
    if options.quiet || *account != (v1::AccountChange { limits: Some(Default::default()), ..Default::default() }) {
        return Err(usage("--quiet, permissions and limits apply to a single token; name its kind instead of `all`"));
    }
    let mut tokens = Vec::new();
    let services = ["", access::BALANCER_PERMISSIONS, "view"].map(|granted| (Kind::Service, granted));
    for (kind, granted) in [(Kind::Master, ""), (Kind::Agent, "")].into_iter().chain(services) {
        let account = v1::AccountChange { granted: granted.to_owned(), ..Default::default() };
        tokens.push(create_one(options, kind, account).await?);
    }
    Ok(tokens)
}

async fn create_for_login_node(options: &Create, account: v1::AccountChange) -> Result<()> {
    if options.name.is_some() || options.uses.is_some() {
        return Err(usage("the token of a login node takes neither a name nor --uses"));
    }
    let kind = "user".to_owned();
    let name = ANY_UNIX_USER.to_owned();
    let label = options.label.clone().unwrap_or_default();
    let request =
        v1::CreateTokenRequest { kind, name, valid_ms: options.valid, uses: None, account: Some(account), label };
    let created = call!(options.master.operator(), create_token, request)?;
    output::text(&created.token)?;
    if !options.quiet {
        eprintln!(
            "This token is shown only once. On the login node, save it as /etc/proffer/login-node.token, closed to other \
             users, and run `proffer login-node --master {}`.",
            created.masters.join(",")
        );
    }
    Ok(())
}

async fn create_one(options: &Create, kind: Kind, account: v1::AccountChange) -> Result<v1::CreatedToken> {
    let request = v1::CreateTokenRequest {
        kind: kind.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default(),
        name: options.name.clone().unwrap_or_default(),
        valid_ms: options.valid,
        uses: options.uses,
        label: options.label.clone().unwrap_or_default(),
        account: Some(account),
    };
    Ok(call!(options.master.operator(), create_token, request)?)
}

/// Prints a token alone on standard output, and how to use it on standard error.
pub(super) fn show_for_user(created: &v1::CreatedToken, is_quiet: bool) -> Result<()> {
    output::text(&created.token)?;
    if !is_quiet {
        let record = created.record.clone().unwrap_or_default();
        let master = created.masters.first().map_or("MASTER", String::as_str);
        eprintln!(
            "This token for {} is shown only once (expires: {}). To store it, run `proffer login {master}` and paste \
             it.",
            record.name,
            expiry(record.expires_ms)
        );
    }
    Ok(())
}

/// A token in the list.
struct Row<'a> {
    token: &'a v1::TokenRecord,
    /// The number of machines that withdrawing it would disconnect.
    machines: usize,
}

fn rows(access: &v1::Access) -> Vec<Row<'_>> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    withdraw::working(&access.machines).for_each(|machine| *counts.entry(&machine.token_id).or_default() += 1);
    access.tokens.iter().map(|token| Row { token, machines: counts.get(&*token.id).copied().unwrap_or(0) }).collect()
}

impl Listed for Row<'_> {
    const COLUMNS: &'static [&'static str] =
        &["id", "kind", "name", "expires", "uses left", "#machines", "creator", "may", "last used", "label"];

    fn cells(&self) -> Vec<String> {
        let v1::TokenRecord { id, kind, name, creator, permissions, expires_ms, uses_left, .. } = self.token.clone();
        let uses = uses_left.map(|uses| uses.to_string()).unwrap_or_default();
        let machines = if kind == "user" { String::new() } else { self.machines.to_string() };
        let last_used = self.token.last_used_ms.map(proffer_client::datetime::show).unwrap_or_default();
        vec![
            id,
            kind,
            name,
            expiry(expires_ms),
            uses,
            machines,
            creator,
            permissions,
            last_used,
            self.token.label.clone(),
        ]
    }

    fn json(&self) -> Value {
        let token = self.token;
        json!({
            "id": token.id, "kind": token.kind, "name": token.name, "permissions": token.permissions,
            "creator": token.creator, "created_ms": token.created_ms, "expires_ms": token.expires_ms,
            "uses_left": token.uses_left, "machines": self.machines, "label": token.label,
            "last_used_ms": token.last_used_ms,
        })
    }
}

impl Listed for v1::MachineRecord {
    const COLUMNS: &'static [&'static str] = &["name", "token", "certificate expires", "hosts"];

    fn cells(&self) -> Vec<String> {
        let state =
            if self.revoked.is_empty() { expiry(Some(self.expires_ms)) } else { format!("revoked: {}", self.revoked) };
        let hosts = self.hosts.iter().map(String::as_str).filter(|host| !proffer_client::hosts::is_shared_host(host));
        vec![self.principal.clone(), self.token_id.clone(), state, hosts.collect::<Vec<_>>().join(",")]
    }

    fn json(&self) -> Value {
        json!({
            "principal": self.principal, "token_id": self.token_id, "hosts": self.hosts, "authority": self.authority,
            "expires_ms": self.expires_ms, "revoked": Some(&self.revoked).filter(|why| !why.is_empty()),
        })
    }
}
