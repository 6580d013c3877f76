//! Finds what a machine lacks before it joins a cluster. Each finding names its remedy.

use crate::usage;
use anyhow::Result;
use control::Installation;
use coordination::{Address, Masters, zookeeper::server_version};
use futures::future::{join_all, select_ok};
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use proffer_client::{
    exit::chain,
    requests::{Sender, last_cause},
};
use proto_types::release::Release;
use std::{
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener, UdpSocket},
    time::Duration,
};

/// `proffer status` reports more than 2 s, and the master's answer has only whole seconds.
const CLOCK_DIFFERENCE_MAX_S: u64 = 3;

/// The oldest version of an ensemble that the operator runs.
const EXTERNAL_ZOOKEEPER_OLDEST: &str = "3.5";

const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

/// Only a name server that listens on all addresses takes this unusual one.
const UNUSED_DNS_ADDRESS: (Ipv4Addr, u16) = (Ipv4Addr::new(127, 198, 18, 1), 53);

#[derive(Debug, Default)]
pub struct Checks {
    findings: Vec<String>,
}

impl Checks {
    /// For the first start.
    pub async fn of_control_machine(options: &control::Options) -> Result<Self> {
        options.own_address()?;
        let runs_zookeeper = options.zk.is_none() && !has_external_zookeeper(options.master.as_ref()).await;
        let mut checks = Self::default();
        if let Some(ensemble) = &options.zk {
            checks.external_zookeeper(ensemble).await;
        }
        if runs_zookeeper {
            checks.installed_zookeeper();
        }
        checks.ports(&control::ports(options, runs_zookeeper));
        if options.load_balancer {
            checks.haproxy().await;
        }
        if let Some(masters) = &options.master {
            checks.clock(masters).await?;
        }
        Ok(checks)
    }

    fn installed_zookeeper(&mut self) {
        let checked = Installation::find().and_then(Installation::check_version);
        self.findings.extend(checked.err().map(|why| why.to_string()));
    }

    async fn external_zookeeper(&mut self, ensemble: &Address) {
        let findings = ensemble.servers().iter().map(|server| async move {
            let version = server_version(ensemble, server).await?;
            let oldest = EXTERNAL_ZOOKEEPER_OLDEST;
            (Release::of(&version)? < Release::of(oldest)?)
                .then(|| format!("ZooKeeper {version} at {server} is not supported; upgrade it to {oldest} or later"))
        });
        self.findings.extend(join_all(findings).await.into_iter().flatten());
    }

    pub(super) async fn haproxy(&mut self) {
        let remedy = "install version 2.6 or later (on Debian: apt-get install haproxy)";
        match haproxy_gen::find_program().await {
            Ok(true) => {}
            Ok(false) => self.findings.push(format!("HAProxy is not at {}; {remedy}", haproxy_gen::PROGRAM)),
            Err(error) => self.findings.push(format!("{}; {remedy}", chain(&error))),
        }
    }

    pub(super) fn ports(&mut self, ports: &[(String, u16)]) {
        let is_taken = |port| {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).is_err_and(|error| error.kind() == ErrorKind::AddrInUse)
        };
        for (role, port) in ports.iter().filter(|(_, port)| is_taken(*port)) {
            let remedy = match role.as_str() {
                "zookeeper" => {
                    "stop the system's server with `systemctl disable --now zookeeper`, or use it with --zk".to_owned()
                }
                _ => format!(
                    "stop the program that `ss -ltnp sport = :{port}` shows, or set another port in {role}.toml"
                ),
            };
            self.findings.push(format!("port {port} of {role} is in use; {remedy}"));
        }
    }

    /// The agent's resolver cannot start beside a name server that listens on all addresses.
    pub(super) fn resolver_port(&mut self) {
        let binds = [UdpSocket::bind(UNUSED_DNS_ADDRESS).err(), TcpListener::bind(UNUSED_DNS_ADDRESS).err()];
        if binds.into_iter().flatten().any(|error| error.kind() == ErrorKind::AddrInUse) {
            self.findings.push(
                "port 53 is in use on all addresses, so tasks could not look up the cluster's names; let the program that \
                 `ss -ltunp sport = :53` shows listen on single addresses, for example with `bind-interfaces` in dnsmasq"
                    .to_owned(),
            );
        }
    }

    /// Compares this machine's clock with a master's. It fails if none answers.
    pub(super) async fn clock(&mut self, masters: &Masters) -> Result<()> {
        let Masters::Listed(addresses) = masters else { return Ok(()) };
        let answered = select_ok(addresses.iter().map(|address| Box::pin(seconds_ahead_of(address)))).await;
        let why = |error: anyhow::Error| {
            let cause = proffer_client::exit::chain(&*error);
            usage(format!("no master answers at {masters}: {cause}; check the address, and the firewall"))
        };
        self.findings.extend(answered.map_err(why)?.0.and_then(clock_finding));
        Ok(())
    }

    /// Fails if there are findings, unless the operator ignores them.
    pub fn report(self, is_ignored: bool) -> Result<()> {
        self.findings.iter().for_each(|finding| eprintln!("proffer: {finding}"));
        match self.findings.is_empty() || is_ignored {
            true => Ok(()),
            false => Err(usage("nothing was changed; to go on all the same, add --ignore-checks")),
        }
    }
}

/// Whether the cluster to join says that its control machines run no ZooKeeper.
async fn has_external_zookeeper(masters: Option<&Masters>) -> bool {
    let Some(Masters::Listed(addresses)) = masters else { return false };
    let answered = select_ok(addresses.iter().map(|address| Box::pin(get_health(address)))).await;
    answered.is_ok_and(|(answer, _)| answer.headers().contains_key(master::EXTERNAL_ZOOKEEPER))
}

/// Whether any of these servers answers.
pub(super) async fn answers(servers: &[String]) -> bool {
    select_ok(servers.iter().map(|server| Box::pin(get_health(server)))).await.is_ok()
}

/// It asks without TLS, because a wrong clock makes certificates invalid. Use the answer only for advice.
pub(super) async fn get_health(server: &str) -> Result<reqwest::Response> {
    let builder = || reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
    let address = server.split_once("://").map_or(server, |(_, address)| address).trim_end_matches('/');
    let url = format!("http://{address}/health").parse()?;
    let request = Sender::new(move || builder().timeout(ANSWER_TIMEOUT)).request(None, &reqwest::Method::GET, &url)?;
    request.send().await.map_err(|error| anyhow::Error::msg(last_cause(&error)))
}

async fn seconds_ahead_of(master: &str) -> Result<Option<i64>> {
    let before = Timestamp::now().as_second();
    let answer = get_health(master).await?;
    let date = answer.headers().get(reqwest::header::DATE);
    let there =
        date.and_then(|date| DateTimeParser::new().parse_timestamp(date.as_bytes()).ok()).map(Timestamp::as_second);
    // The master has read its clock at some time during the request.
    Ok(there.map(|there| there.clamp(before, Timestamp::now().as_second().max(before)) - there))
}

fn clock_finding(seconds_ahead: i64) -> Option<String> {
    let seconds = seconds_ahead.unsigned_abs();
    let side = if seconds_ahead > 0 { "ahead of" } else { "behind" };
    (seconds > CLOCK_DIFFERENCE_MAX_S).then(|| {
        format!("this machine's clock is {seconds} s {side} the master's; set both, for example with `timedatectl set-ntp true`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, routing::get};

    #[tokio::test]
    async fn a_clock_that_differs_from_the_masters_is_a_finding() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let masters = Masters::Listed(vec![listener.local_addr().unwrap().to_string()]);
        let old = Router::new().route("/health", get(async || [("date", "Sun, 06 Nov 1994 08:49:37 GMT")]));
        tokio::spawn(axum::serve(listener, old).into_future());
        let mut checks = Checks::default();
        checks.clock(&masters).await.unwrap();
        assert!(checks.findings[0].contains("s ahead of the master's; set both"), "{checks:?}");
        assert_eq!((clock_finding(3), clock_finding(-3)), (None, None));
        assert!(clock_finding(-4).unwrap().contains("4 s behind"));
    }
}
