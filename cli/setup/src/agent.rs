//! `proffer setup agent`.

use super::{
    Joining, check_token,
    checks::Checks,
    load_balancer::{self, LoadBalancer},
    membership_record,
    shared_ports::Agent,
    unit::Unit,
    wait,
};
use access::{Kind, token::Token};
use agent::{
    conditions::address::PublishedName,
    network::{RESOLVER_PORT, STABLE_ADDRESSES},
};
use agent_executor::layout::Layout;
use anyhow::{Context, Result, ensure};
use clap::Args;
use proffer_client::own_address::is_here;
use proffer_framework::{
    MasterAddress,
    operator::{Operator, v1, v1::discovery_service_client::DiscoveryServiceClient},
};
use proffer_proto::convert::status::is_unknown_call;
use std::{
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs},
    path::{Path, PathBuf},
};
use tonic::{Code, Response};

const DIRECTORY: &str = "/var/lib/proffer/agent";
const LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5051);

/// What `setup agent` takes.
#[derive(Debug, Args)]
pub struct Options {
    #[command(flatten)]
    joining: Joining,
    /// Also run a load balancer. It needs its own token, from `proffer token create load-balancer`, because it gets the
    /// keys of the sites' certificates.
    #[arg(long, value_name = "TOKEN", env = "PROFFER_SETUP_LOAD_BALANCER", hide_env_values = true)]
    load_balancer: Option<Token>,
}

pub(super) async fn run(Options { joining, load_balancer }: Options) -> Result<()> {
    let mut unit = Unit::find("agent", "proffer agent --network").await?;
    let directory = PathBuf::from(unit.settings.set_default("dir", DIRECTORY)?);
    check_token(&joining.join, Kind::Agent, "agent", &directory)?;
    unit.settings.set("master", joining.master.reveal())?;
    let joining = joining.with_present_masters(&directory).await;
    let address = control::own_address(joining.machine.address, Some(&joining.master))?;
    let mut checks = Checks::default();
    checks.haproxy().await;
    checks.clock(&joining.master).await?;
    // Prometheus and the console need the agent's port. An agent that has joined before keeps its setting.
    if !matches!(membership::credential_in(&directory), Ok(Some(_))) {
        let any: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        unit.settings.set_default("listen", &SocketAddr::new(any, LISTEN.port()).to_string())?;
    }
    let listen = unit.settings.parsed("listen")?.unwrap_or(LISTEN);
    let range = unit.settings.parsed("stable-addresses")?.unwrap_or(STABLE_ADDRESSES);
    let resolver = SocketAddr::new(range.network().into(), RESOLVER_PORT);
    if !unit.is_active().await? {
        checks.ports(&[("agent".to_owned(), listen.port())]);
        checks.resolver_port();
    }
    checks.report(joining.machine.ignore_checks)?;
    Box::pin(membership::check_join(&directory, &joining.join, &joining.master)).await?;
    let balancer = match load_balancer {
        Some(join) => Some(LoadBalancer::check(Joining { join, ..joining.clone() }).await?),
        None => None,
    };

    unit.settings.set("network", true)?;
    fs::create_dir_all(&directory).with_context(|| directory.display().to_string())?;
    if Box::pin(membership::join_ahead(Kind::Agent, &directory, &joining.join, &joining.master, address)).await? {
        unit.mark_changed()?;
    }
    let own_name = nix::unistd::gethostname()?.to_string_lossy().into_owned();
    let is_lost = |name: String| {
        name.parse::<IpAddr>().is_ok()
            && PublishedName::new(&name, &Layout::new(&directory), Some(&unit.settings.path)).is_lost()
    };
    if joining.machine.address.is_some() || unit.settings.text("hostname").is_some_and(is_lost) {
        unit.settings.set("hostname", address.to_string())?;
    } else if unit.settings.text("hostname").is_none()
        && !Box::pin(leads_here(&own_name, as_agent(&joining, &directory)?)).await?
    {
        eprintln!("# The name {own_name} does not lead to this machine from everywhere, so the agent uses {address}.");
        unit.settings.set("hostname", address.to_string())?;
    }
    if let Some(balancer) = &balancer {
        Box::pin(balancer.join()).await?;
        balancer.servers().add_to(&mut unit.settings)?;
    }
    let has_started = unit.start().await?;
    membership_record::of_agent(&unit.settings)?;
    let hostname = unit.settings.text("hostname").unwrap_or(own_name);
    unit.wait_for(wait(|| check_registered(&joining, &directory, &hostname, listen))).await?;
    eprintln!("# {hostname} is an agent{}.", if has_started { "" } else { " already, and nothing was changed" });
    let own = Agent { layout: Layout::new(&directory), listen, resolver };
    for problem in agent::network::state::State::read(&own.layout.network()).problems {
        eprintln!("proffer: the agent {}. {}", problem.state, problem.reason);
    }
    match balancer {
        Some(balancer) => Box::pin(balancer.start_beside_agent(&own)).await,
        None => load_balancer::note_agent(&unit, &own).await,
    }
}

/// Whether other machines reach this one by this name. Its own lookup proves nothing, because nss-myhostname and
/// systemd-resolved always know its name. But its tasks need the name too, which Debian resolves to 127.0.1.1.
async fn leads_here(name: &str, mut operator: Operator) -> Result<bool> {
    let is_own = |address: IpAddr| !address.is_loopback() && is_here(address);
    if !(name, 0).to_socket_addrs().into_iter().flatten().any(|found| is_own(found.ip())) {
        return Ok(false);
    }
    let asked = operator.call(|channel| async move {
        let request = v1::LookUpHostRequest { hostname: name.to_owned() };
        match DiscoveryServiceClient::new(channel).look_up_host(request).await {
            // A master of 0.4 lacks the call, and denies unknown calls to agents.
            Err(status) if is_unknown_call(&status) || status.code() == Code::PermissionDenied => {
                Ok(Response::new(None))
            }
            answer => answer.map(|response| response.map(Some)),
        }
    });
    let found = asked.await.context("cannot ask the master for this machine's name")?;
    Ok(found.is_none_or(|found| found.addresses.iter().any(|address| address.parse().is_ok_and(is_own))))
}

fn as_agent(joining: &Joining, directory: &Path) -> Result<Operator> {
    let credential = membership::credential_in(directory)?.context("the agent has no certificate")?;
    Ok(Operator::of(MasterAddress::list(&joining.master.reveal())?).with_credential(credential))
}

async fn check_registered(joining: &Joining, directory: &Path, hostname: &str, listen: SocketAddr) -> Result<()> {
    // The masters still list an agent that restarts. It only serves its pages when it has its network and its tasks.
    if listen.port() != 0 {
        super::checks::get_health(&listen.to_string()).await.context("the agent does not answer")?;
    }
    let mut operator = as_agent(joining, directory)?;
    let asked = operator.call(|channel| async move {
        let mut client = DiscoveryServiceClient::new(channel).max_decoding_message_size(usize::MAX);
        client.list_machines(v1::ListMachinesRequest::default()).await
    });
    let mut agents = asked.await?.agents.into_iter().filter_map(|agent| agent.info);
    ensure!(agents.any(|agent| agent.hostname == hostname), "the agent has not registered");
    Ok(())
}
