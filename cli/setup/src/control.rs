//! `proffer setup control`.

use super::{
    Machine, check_token,
    checks::Checks,
    membership_record,
    owner::{self, AsOwner},
    settings::{self, Settings},
    shared_ports::Servers,
    unit::Unit,
    wait,
};
use crate::usage;
use access::{Kind, token::Token};
use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use control::{Cluster, Health, Listed, Prepared, Role, State};
use coordination::{Address, Masters};
use proffer_client::credentials::logins::{self, Addresses, Login};
use proffer_framework::operator::v1::CreatedToken;
use proto_types::{server::FRAMEWORK_ROLES, wording::count};
use std::{
    fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

/// What `setup control` takes.
#[derive(Debug, Args)]
pub struct Options {
    /// Token from `proffer token create control`. It is not stored. Default: start a new cluster.
    #[arg(long, value_name = "TOKEN", env = "PROFFER_SETUP_JOIN", hide_env_values = true, requires = "master")]
    join: Option<Token>,
    /// Address of any master of the cluster to join, or several separated by commas.
    #[arg(long, value_name = "HOST:PORT", requires = "join")]
    master: Option<Masters>,
    /// Your own ZooKeeper: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH. Default: each control machine runs a
    /// ZooKeeper server.
    #[arg(long, value_name = "ADDRESS", env = "PROFFER_SETUP_ZK", hide_env_values = true)]
    zk: Option<Address>,
    /// IP addresses of the three or five control machines of a new cluster, separated by commas, with this one
    /// first. The others use --join, and take their address from this list. Default: none are named in advance.
    #[arg(long, value_name = "IPS", value_delimiter = ',', conflicts_with_all = ["join", "zk"])]
    ensemble: Vec<IpAddr>,
    /// Also run a load balancer. It needs HAProxy.
    #[arg(long)]
    load_balancer: bool,
    /// Start a new cluster without its master and frameworks, for `proffer backup restore --control`.
    #[arg(long, conflicts_with = "join")]
    paused: bool,
    #[command(flatten)]
    acme: Acme,
    #[command(flatten)]
    machine: Machine,
}

/// marathon-lite's flags for ACME, for commands that start it.
#[derive(Debug, Clone, Default, Args)]
pub struct Acme {
    /// Directory URL of the ACME server that issues certificates for apps with the label HAPROXY_0_ACME. Default: none.
    #[arg(long, value_name = "URL", requires = "acme_accept_terms", value_parser = marathon_lite::acme_url)]
    pub acme_server: Option<reqwest::Url>,
    /// Accept the terms of service of --acme-server.
    #[arg(long, requires = "acme_server")]
    acme_accept_terms: bool,
    /// Certificate of the CA that signed the HTTPS certificate of --acme-server, as PEM. Default: the system's CAs.
    #[arg(long, value_name = "FILE", requires = "acme_server")]
    pub acme_ca: Option<PathBuf>,
    /// Contact address of the account at --acme-server. Some CAs require one. Default: none.
    #[arg(long, value_name = "ADDRESS", requires = "acme_server", value_parser = marathon_lite::acme_email)]
    pub acme_email: Option<String>,
}

pub(super) async fn run(options: Options) -> Result<Vec<CreatedToken>> {
    let mut unit = Unit::find("control", "proffer control").await?;
    let had_balancer = unit.settings.get("load-balancer") == Some(true.into());
    let machine = machine_options(&options, had_balancer, &mut unit.settings)?;
    let ca = options
        .acme
        .acme_ca
        .as_deref()
        .map(marathon_lite::read_acme_ca)
        .transpose()
        .map_err(|error| usage(proffer_client::exit::chain(&error)))?;
    if let Some(token) = &options.join {
        check_token(token, Kind::Master, "control", &machine.dir.join("master"))?;
    }
    control::check_has_data(&machine)?;
    let earlier = State::find(&machine.dir)?
        .filter(|earlier| earlier.is_in_place(machine.address) || earlier.is_member() && options.join.is_none());
    earlier.iter().try_for_each(|earlier| check_second_run(&options, earlier))?;
    // The HAProxy of a machine that joins again has kept its ports.
    let checked = control::Options { load_balancer: machine.load_balancer && !had_balancer, ..machine.clone() };
    let mut checks = if earlier.is_some() { Checks::default() } else { Checks::of_control_machine(&checked).await? };
    if earlier.is_some() && options.load_balancer && !had_balancer {
        checks.ports(&control::balancer_ports(machine.config_dir.as_deref()));
        checks.haproxy().await;
    }
    checks.report(options.machine.ignore_checks)?;
    if let Some((token, masters)) = options.join.as_ref().zip(options.master.as_ref()) {
        Box::pin(membership::check_join(&machine.dir.join("master"), token, masters)).await?;
    }

    owner::create(&machine.dir.join("control"))?;
    Role::WITH_DIRECTORY.iter().try_for_each(|role| owner::create(&role.directory(&machine.dir)))?;
    let (Prepared { state, is_new }, has_new_certificate) = Box::pin(prepare(&machine)).await?;
    membership_record::of_control_machine(&unit.settings)?;
    let is_moved = earlier.is_some_and(|earlier| earlier.zookeeper() != state.zookeeper());
    if is_new || is_moved || has_new_certificate {
        unit.mark_changed()?;
    }
    set_acme(&options.acme, ca, &machine, &unit)?;
    let ports = control::ports_on_all_addresses(&machine, state.runs_zookeeper());
    let balancer = machine.dir.join("haproxy");
    Servers { ports, load_balancer: machine.load_balancer.then_some(&balancer) }.tell_agent(&unit).await?;
    let now_ms = proffer_client::datetime::now();
    let waited = async {
        let has_started = unit.start().await?;
        let since_ms = if has_started { now_ms } else { 0 };
        let survived = unit.wait_for(wait_for_roles(&machine.dir, machine.load_balancer, since_ms)).await?;
        let change =
            if has_started { "is a control machine" } else { "is a control machine already, and nothing was changed" };
        anyhow::Ok(format!("{change}. {survived}"))
    };
    let waited = Box::pin(waited).await;
    if State::read(&machine.dir).is_ok_and(|state| !state.is_member()) {
        return Err(usage(
            "this machine had been removed from the cluster; to add it as a new one, run the command again, with a token \
             that was created after the removal",
        ));
    }
    eprintln!("# {} {}", state.address, waited?);
    // An interruption may have kept the first run from this.
    let is_of_cluster = |login: &Login| {
        membership::is_of_other_cluster(&machine.dir.join("master"), &login.token).is_ok_and(|other| !other)
    };
    let is_alone = async || anyhow::Ok(control::health(&state).await?.machines.members.len() == 1);
    if options.join.is_none() && (is_new || !logins::all().iter().any(is_of_cluster) && is_alone().await?) {
        return welcome(&state).await;
    }
    if !logins::all().iter().any(is_of_cluster) {
        let master = SocketAddr::new(state.address, Role::Master.usual_port());
        let directory = machine.dir.join("master");
        eprintln!(
            "# To act as the administrator here, run: proffer login {master} --as-master {}",
            directory.display()
        );
    }
    Ok(Vec::new())
}

/// Refuses the flags that cannot apply to a machine which is a control machine already.
fn check_second_run(options: &Options, earlier: &State) -> Result<()> {
    if options.join.is_some() && membership::credential_in(&earlier.directory.join("master"))?.is_none() {
        return Err(usage("this machine has started a cluster of its own, so nothing was changed"));
    }
    if options.paused && !earlier.is_paused() {
        return Err(usage("--paused only applies to a new cluster; pause this one with `proffer control pause`"));
    }
    if let Some(address) = options.ensemble.iter().find(|address| !earlier.lists(**address)) {
        eprintln!("# --ensemble only applies to a new cluster. {address} is no control machine of this one.");
    }
    Ok(())
}

fn machine_options(options: &Options, had_balancer: bool, settings: &mut Settings) -> Result<control::Options> {
    let beside = settings.path.parent().unwrap_or(Path::new("/")).display().to_string();
    if options.load_balancer {
        settings.set("load-balancer", true)?;
    }
    Ok(control::Options {
        join: options.join.clone(),
        master: options.master.clone(),
        zk: options.zk.clone().or(settings.parsed("zk")?),
        ensemble: if options.ensemble.is_empty() && options.join.is_none() {
            named_in(settings)?
        } else {
            options.ensemble.clone()
        },
        address: options.machine.address.or(settings.parsed("address")?),
        load_balancer: options.load_balancer || had_balancer,
        paused: options.paused,
        backup_every: control::BACKUP_EVERY,
        dir: settings.set_default("dir", control::DIRECTORY)?.into(),
        config_dir: Some(settings.set_default("config-dir", &beside)?.into()),
        config: Some(settings.path.clone()),
    })
}

fn named_in(settings: &Settings) -> Result<Vec<IpAddr>> {
    let invalid = |word: &str| usage(format!("{}: ensemble: {word} is no IP address", settings.path.display()));
    settings.words("ensemble").iter().map(|word| word.parse().map_err(|_| invalid(word))).collect()
}

/// Also returns whether a machine that had joined before has to restart for the certificate of a new token.
async fn prepare(machine: &control::Options) -> Result<(Prepared, bool)> {
    let _owner = AsOwner::of(&machine.dir.join("control"))?;
    let prepared = control::prepare(machine).await?;
    let Some((token, masters)) = machine.join.as_ref().zip(machine.master.as_ref()) else {
        return Ok((prepared, false));
    };
    let directory = machine.dir.join("master");
    let address = prepared.state.address;
    Ok((prepared, Box::pin(membership::join_ahead(Kind::Master, &directory, token, masters, address)).await?))
}

/// The CA is copied, because the unit's user cannot read most places.
fn set_acme(acme: &Acme, ca: Option<String>, machine: &control::Options, unit: &Unit) -> Result<()> {
    let (Some(server), Some(directory)) = (&acme.acme_server, &machine.config_dir) else { return Ok(()) };
    let mut settings = Settings::read(directory.join("marathon.toml"))?;
    let copy = directory.join("acme-ca.pem");
    settings.set("acme-server", server.as_str())?;
    settings.set("acme-accept-terms", true)?;
    if let Some(address) = &acme.acme_email {
        settings.set("acme-email", address.as_str())?;
    }
    if let Some(pem) = ca {
        settings.set("acme-ca", copy.display().to_string())?;
        if fs::read_to_string(&copy).ok().as_ref() != Some(&pem) {
            unit.mark_changed().and_then(|()| settings::replace(&copy, pem.as_bytes()))?;
        }
    }
    if settings.is_changed() { unit.mark_changed().and_then(|()| settings.save()) } else { Ok(()) }
}

/// Waits until all roles of this machine work. Those that started before `since_ms` do not count. Returns a sentence
/// about the failures that the cluster survives.
pub async fn wait_for_roles(directory: &Path, has_balancer: bool, since_ms: u64) -> Result<String> {
    wait(move || async move {
        ensure!(!control::reset::is_requested(directory), "the reset has not begun");
        let state = State::read(directory)?;
        let health = control::health(&state).await?;
        let own = health.machines.members.iter().find(|one| one.address == state.address);
        let own = own.context("this machine is not in the list")?;
        if let Some(fault) = health.faults.get(&own.id) {
            bail!("ZooKeeper {fault}");
        }
        let machines = Listed::all(&health);
        ensure!(
            !machines.iter().any(|one| one.address == own.address && one.is_next_voter),
            "ZooKeeper does not vote yet"
        );
        ensure!(health.is_checked(own), "the control machines have not checked each other's ports");
        if state.is_paused() {
            return Ok("The masters and frameworks are paused.".to_owned());
        }
        check_servers(&state, has_balancer, since_ms).await?;
        Ok(survived_failures(&health) + &awaited(&machines))
    })
    .await
}

fn survived_failures(health: &Health) -> String {
    let members = &health.machines.members;
    if let Some(dead) =
        members.iter().find(|one| health.voters.contains(&one.id) && health.faults.contains_key(&one.id))
    {
        return format!("{0} does not work; start it, or run `proffer control remove {0}`.", dead.address);
    }
    let mut working = members.iter().filter(|one| !health.faults.contains_key(&one.id));
    if let Some((address, fault)) = working.find_map(|one| Some((one.address, health.fault_of(one)?))) {
        return format!("But {address} {fault}; `proffer status` says what to do.");
    }
    match health.survived_losses().unwrap_or(members.len() - 1) {
        0 if health.machines.has_ensemble => "With three, the cluster survives the loss of one.".to_owned(),
        0 => "With two, the cluster survives the loss of one.".to_owned(),
        survived => format!("The cluster survives the loss of {}.", count(survived as u64, "control machine")),
    }
}

fn awaited(machines: &[Listed]) -> String {
    let awaited: Vec<String> =
        machines.iter().filter(|one| !one.has_joined).map(|one| one.address.to_string()).collect();
    if awaited.is_empty() { String::new() } else { format!(" Still to join: {}.", awaited.join(", ")) }
}

async fn check_servers(state: &State, has_balancer: bool, since_ms: u64) -> Result<()> {
    let status = Cluster::of(state)?.status().await?;
    let running = status.servers.iter().filter(|server| server.down.is_empty());
    let running = running
        .filter_map(|server| server.announcement.as_ref())
        .filter(|server| state.is_own(&server.address) && server.started_ms >= since_ms);
    let mut roles: Vec<&str> = running.map(|server| server.role.as_str()).collect();
    roles.extend(status.cluster.as_ref().filter(|cluster| state.is_own(&cluster.leader)).map(|_| "master"));
    for role in FRAMEWORK_ROLES.into_iter().chain(["master"]).chain(has_balancer.then_some("haproxy-gen")) {
        ensure!(roles.contains(&role), "{role} has not reported to the masters");
    }
    Ok(())
}

/// Logs the administrator in, and returns the tokens for further machines.
pub async fn welcome(state: &State) -> Result<Vec<CreatedToken>> {
    if State::read(&state.directory)?.is_paused() {
        eprintln!("# Next, run: proffer backup restore FILE --control");
        return Ok(Vec::new());
    }
    let mut cluster = Cluster::of(state)?;
    let tokens = [cluster.token_for_machines("master").await?, cluster.token_for_machines("agent").await?];
    let file = state.directory.join("master/security/administrator.token");
    if let Some(token) = fs::read_to_string(&file).ok().and_then(|text| text.parse().ok()) {
        let addresses = Addresses { master: tokens[0].masters.join(","), ..Addresses::default() };
        Login { token, addresses }.save().context("cannot store the administrator's login")?;
        eprintln!("# You are logged in as the administrator. The token is also in {}.", file.display());
    }
    Ok(tokens.into())
}
