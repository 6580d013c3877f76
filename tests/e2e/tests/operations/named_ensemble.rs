//! A cluster whose control machines are named at its start.

use crate::operations::{
    joining::{expect_untouched, refusal},
    machine::Machine,
    refused_joins::printed_by,
};
use anyhow::{Result, ensure};
use e2e::site::Site;
use harness::wait::eventually;
use serde_json::{Value, json};

/// The second machine has 10.0.0.16 besides the address from which it reaches the first. The last two never come.
const SETUP: &str = "proffer setup control --ensemble 10.0.0.5,10.0.0.16,10.0.0.7,10.0.0.8,10.0.0.9";

async fn says(machine: &Machine, line: &str, expected: &str) -> Result<()> {
    let ran = machine.shell.attempt(line).await?;
    ensure!(ran.code == Some(0) && ran.errors.contains(expected), "`{line}` should say {expected:?}: {ran:?}");
    Ok(())
}

async fn start_first(first: &Machine) -> Result<()> {
    refusal(first, &SETUP.replace("10.0.0.5", "10.0.0.4"), "this machine has none of these addresses").await?;
    expect_untouched(first).await?;
    says(first, SETUP, "Still to join: 10.0.0.7, 10.0.0.8, 10.0.0.9, 10.0.0.16.").await?;
    says(first, SETUP, "nothing was changed").await?;
    says(first, &SETUP.replace("10.0.0.9", "10.0.0.4"), "only applies to a new cluster").await?;
    says(first, "proffer control remove 10.0.0.8", "It had not joined").await
}

#[harness::test]
async fn named_machines_are_listed_until_they_join_and_take_their_named_addresses() -> Result<()> {
    let site = Site::start().await?;
    let machine = |address| Machine::add(&site, address);
    let (first, second, third) = tokio::try_join!(machine("10.0.0.5"), machine("10.0.0.6"), machine("10.0.0.7"))?;
    second.shell.run("ip address add 10.0.0.16/24 dev eth0").await?;
    // With this setting, a machine can bind to the addresses of the others too.
    third.shell.run("echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind").await?;
    refusal(&third, SETUP, "run this on 10.0.0.5").await?;
    start_first(&first).await?;

    let join = printed_by(&first, "proffer token create control").await?;
    says(&second, &join, "10.0.0.16 is a control machine").await?;
    says(&third, &join, "survives the loss of 1 control machine. Still to join: 10.0.0.9.").await?;
    let voter = |address| json!({"address": address, "joined": true, "votes": true, "fault": null});
    let awaited = json!({"address": "10.0.0.9", "joined": false, "votes": false, "fault": "has not joined yet"});
    let expected = json!([voter("10.0.0.5"), voter("10.0.0.16"), voter("10.0.0.7"), awaited]);
    eventually(async || {
        let listed = second.shell.run("proffer control list --json").await?;
        ensure!(serde_json::from_str::<Value>(&listed)? == expected, "{listed}");
        Ok(())
    })
    .await
}
