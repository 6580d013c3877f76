//! Two control machines with the operator's ZooKeeper.

use crate::operations::{machine::Machine, refused_joins::printed_by};
use anyhow::Result;
use e2e::{external::zookeeper::Ensemble, process::machine::TEST_HOST, site::Site};
use harness::wait::eventually;

#[harness::test]
async fn a_second_control_machine_learns_the_address_and_survives_the_loss_of_the_first() -> Result<()> {
    let site = Site::start().await?;
    let zookeeper = Ensemble::start_with(1, "clientPortAddress=0.0.0.0").await?;
    let address = zookeeper.address("/site").replace("127.0.0.1", TEST_HOST);
    let (first, second) = tokio::try_join!(Machine::add(&site, "10.0.0.5"), Machine::add(&site, "10.0.0.6"))?;

    first.shell.run(&format!("proffer setup control --zk {address}")).await?;
    first.shell.run("proffer app add /kept cmd=true instances=0").await?;
    second.shell.run(&printed_by(&first, "proffer token create control").await?).await?;
    for machine in [&first, &second] {
        machine.shell.run("! pgrep java").await?;
    }

    // The administrator's login learns of the second master with its next command.
    first.shell.run("tar -cf login.tar .config").await?;
    std::fs::copy(first.shell.home().join("login.tar"), second.shell.home().join("login.tar"))?;
    second.shell.run("tar -xf login.tar && proffer status").await?;
    first.control("power-off").await?;
    eventually(async || second.shell.run("proffer app list | grep /kept").await.map(drop)).await?;
    second.shell.run("proffer app add /later cmd=true instances=0").await.map(drop)
}
