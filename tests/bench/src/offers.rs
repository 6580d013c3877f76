//! How many times a second resources make the round: offered, accepted, used, free, offered again; with no-op tasks on
//! simulated agents, one connection each, through the real gRPC stack. Against what the stack does when it only echoes.
//! In turns with a secured cluster, where each agent has a certificate and the scheduler a token.

use crate::{
    floor::echo,
    harness::{
        agents::{Agent, Agents, Lifetime},
        clusters::{self, RegistryBackend, size},
        enrolment,
        feeder::{Feeder, Until},
        figures::{Figures, median},
    },
};
use anyhow::{Context, Result};
use e2e::{
    cluster::{Security, free_port, running::Running},
    process::Process,
    wait::until,
};
use proffer_framework::{Scalar, task};
use proffer_proto::v1::AgentState;
use std::time::Duration;

const AGENTS: usize = 40;

/// Cpus of each, and so tasks that it runs at once.
const CPUS: u64 = 8;

/// Round trips of a run.
const TASKS: usize = size(60_000);

pub(crate) async fn run(figures: &Figures, zookeeper: bool, runs: usize) -> Result<()> {
    let mut backend = RegistryBackend::prepare(zookeeper).await?;
    let figures = backend.figures(figures);
    let mut rates = Vec::new();
    let mut unary = Vec::new();
    let mut stream = Vec::new();
    let mut pairs = Vec::new();
    let has_tls = clusters::has_tls()?;
    let mut secured = Vec::new();
    for _ in 0..runs {
        let echoes = floor().await?;
        unary.push(echoes.unary);
        stream.push(echoes.stream);
        pairs.push(echoes.pairs());
        rates.push(rate(&mut backend, Security::Open).await?);
        if has_tls {
            secured.push(rate(&mut backend, Security::Secured).await?);
        }
    }
    let rate = median(&mut rates);
    let secured = median(&mut secured);
    figures.print("round_trips_per_second", rate, "1/s");
    if has_tls {
        figures.print("round_trips_per_second_tls", secured, "1/s");
        figures.print("ratio_tls_to_plain", secured / rate, "1");
    }
    let floor = median(&mut pairs);
    figures.print("floor_per_second", floor, "1/s");
    figures.print("ratio_to_floor", rate / floor, "1");
    figures.print("floor_unary_per_second", median(&mut unary), "1/s");
    figures.print("floor_stream_per_second", median(&mut stream), "1/s");
    Ok(())
}

async fn rate(backend: &mut RegistryBackend, security: Security) -> Result<f64> {
    let cluster = backend.start(security, 0, "").await?;
    let mut credentials = enrolment::credentials(enrolment::enrol(&cluster.auth, AGENTS).await?)?;
    let agents = (0..AGENTS).map(|index| Agent::new(index, CPUS).with_credential(credentials.pop()));
    let _agents = Agents::register(&cluster.address, agents, Lifetime::None).await?;
    cluster.wait_for_agents(AgentState::Connected, AGENTS).await?;
    let feeder =
        Feeder::new(TASKS, Scalar::from_units(1), Until::Finished, |index| task(format!("t{index}")).command(["true"]));
    Ok(feeder.run(&cluster.address).await?.rate())
}

async fn floor() -> Result<echo::Rates> {
    let directory = tempfile::tempdir().context("make a directory")?;
    let address = format!("127.0.0.1:{}", free_port()?);
    let program = std::env::current_exe().context("find this program")?;
    let arguments = ["echo".to_owned(), address.clone()];
    let _echo = Process::start("echo", directory.path(), &program, &arguments)?;
    until("the echo listens", || async { tokio::net::TcpStream::connect(&address).await.ok() }).await?;
    echo::measure(&address, AGENTS, Duration::from_secs(2)).await
}
