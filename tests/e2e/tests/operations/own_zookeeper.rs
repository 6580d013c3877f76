//! Two control machines with the operator's ZooKeeper.

use crate::operations::{machine::Machine, memory::InMemory, refused_joins::printed_by, shell::Shell};
use anyhow::Result;
use e2e::{
    external::zookeeper::Ensemble,
    process::machine::{Network, TEST_HOST},
};
use harness::wait::eventually;

#[harness::test]
async fn a_second_control_machine_learns_the_address_and_survives_the_loss_of_the_first() -> Result<()> {
    e2e::require!(Root, NetworkNamespaces, Mounts, File("/usr/share/java/zookeeper.jar"));
    let _files = InMemory::mount()?;
    let directory = harness::directory("zookeeper")?;
    let (user, network) = (Shell::of_user(directory.path())?, Network::enter()?);
    let zookeeper = Ensemble::start_with(1, "clientPortAddress=0.0.0.0").await?;
    let address = zookeeper.address("/site").replace("127.0.0.1", TEST_HOST);
    let [mut first, mut second] =
        [Machine::new("10.0.0.5", &user, network)?, Machine::new("10.0.0.6", &user, network)?];
    tokio::try_join!(first.boot(), second.boot())?;

    first.shell.run(&format!("proffer setup control --zk {address}")).await?;
    first.shell.run("proffer app add /kept cmd=true instances=0").await?;
    second.shell.run(&printed_by(&first, "proffer token create control").await?).await?;
    for machine in [&first, &second] {
        machine.shell.run("! pgrep java").await?;
    }

    // The administrator's login learns of the second master with its next command.
    second.shell.run(&format!("cp -r {}/.config . && proffer status", first.shell.home.display())).await?;
    first.power_off().await?;
    eventually(async || second.shell.run("proffer app list | grep /kept").await.map(drop)).await?;
    second.shell.run("proffer app add /later cmd=true instances=0").await.map(drop)
}
