//! An array fills the cluster. A gang still starts, and the service still replaces an instance.

use super::{AGENTS, say, services::Service, summary::Part};
use crate::servers::up::layout::Layout;
use anyhow::{Context, Result, ensure};
use proffer_framework::{
    ResourceName, Scalar,
    operator::{Operator, v1},
};
use proffer_proto::convert::resources_from_wire;
use std::{process::Stdio, time::Duration};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

const TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(50);
/// More than can run during the demo, so that an element waits for every cpu that becomes free.
const ELEMENTS: &str = "1-5000";

pub(super) async fn run(layout: &Layout, service: &Service) -> Result<Vec<Part>> {
    let mut operator = Operator::new(layout.address.clone());
    let (agent_cpus, _) = cpus(operator.agents().await?.pop().context("the cluster has no agent")?)?;
    let [small, large] = [10, 2].map(|parts| Scalar::from_milli(agent_cpus.milli() / parts));

    say("an array of short jobs now fills the cluster");
    let mut array = Part::begin("sharing-array", 1);
    let id = job(layout, &format!("submit --parsable --array {ELEMENTS} -c {small} --mem 16 -- sleep 2")).await?;
    timeout(TIMEOUT, until_full(&mut operator, small)).await.context("the array did not fill the cluster")??;
    array.end(true);

    let healed = service.replace_unhealthy("sharing-service").await?;

    say(&format!("a gang needs half of all {AGENTS} agents at once"));
    let mut gang = Part::begin("sharing-gang", AGENTS.into());
    job(layout, &format!("submit --wait --priority 1 -N {AGENTS} -n {AGENTS} -c {large} --mem 16 -- true")).await?;
    gang.end(true);
    say("the gang has run between the array's jobs");
    job(layout, &format!("cancel {id}")).await?;
    Ok(vec![array, healed, gang])
}

async fn until_full(operator: &mut Operator, task: Scalar) -> Result<()> {
    loop {
        let agents = operator.agents().await?.into_iter().map(cpus).collect::<Result<Vec<_>>>()?;
        if agents.iter().all(|(all, used)| *used + task > *all) {
            return Ok(());
        }
        sleep(POLL).await;
    }
}

/// An agent's cpus, and how many of them are used.
fn cpus(agent: v1::AgentRecord) -> Result<(Scalar, Scalar)> {
    let of = |wire| resources_from_wire(wire, "resources").map(|resources| resources.scalar(&ResourceName::Cpus));
    Ok((of(agent.info.unwrap_or_default().resources)?, of(agent.used)?))
}

/// Runs `proffer job` with these words, and returns its output.
async fn job(layout: &Layout, words: &str) -> Result<String> {
    let mut command = Command::new(proffer_os::program::own().context("cannot find this program's path")?);
    command.arg("job").args(words.split_whitespace()).stdin(Stdio::null()).kill_on_drop(true);
    command.env("PROFFER_BATCH", &layout.batch).env("PROFFER_MASTER", layout.address.as_str());
    let output =
        timeout(TIMEOUT, command.output()).await.with_context(|| format!("`proffer job {words}` did not end"))??;
    ensure!(output.status.success(), "`proffer job {words}` failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
