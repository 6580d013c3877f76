//! Control machines with the versions of ZooKeeper that `tests/zookeepers.sh` downloads.

use super::Host;
use anyhow::Result;
use e2e::{external::cache, process::machine::Network, require};

pub(super) const TOO_OLD: &str = "3.4";
const OLDEST: &str = "3.8";
const NEWEST: &str = "3.9";

/// Shell lines that put a version in the place of Debian's package.
fn as_package(branch: &str) -> Result<String> {
    let jars = cache("zookeeper")?.join(branch);
    require!(Program("java"), File("/usr/share/java/zookeeper.jar"), Download(&jars));
    let jars = jars.display();
    Ok(format!(
        "mount -t tmpfs tmpfs /opt\nmount -t overlay overlay -o lowerdir={jars}:/usr/share/java /usr/share/java\n"
    ))
}

/// The same in the layout of Apache's release, whose only logger is Logback. A package that is too old is installed too.
fn as_release(branch: &str) -> Result<String> {
    let old = cache("zookeeper")?.join(TOO_OLD);
    require!(File("/usr/share/java/logback-classic.jar"), Download(&old));
    let jars = "zookeeper,zookeeper-jute,slf4j-api,logback-core,logback-classic,metrics-core,snappy-java,commons-io,\
                netty-{buffer,codec,common,handler,resolver,transport}*";
    Ok(format!(
        "{}mkdir -p /opt/zookeeper/lib\ncp /usr/share/java/{{{jars}}}.jar /opt/zookeeper/lib\nmount --bind {} /usr/share/java",
        as_package(branch)?,
        old.display()
    ))
}

#[harness::test]
async fn the_oldest_zookeeper_forms_an_ensemble() -> Result<()> {
    forms_an_ensemble([as_package(OLDEST)?, as_release(OLDEST)?]).await
}

#[harness::test]
async fn the_newest_zookeeper_forms_an_ensemble() -> Result<()> {
    forms_an_ensemble([as_package(NEWEST)?, as_release(NEWEST)?]).await
}

async fn forms_an_ensemble([package, release]: [String; 2]) -> Result<()> {
    let network = Network::enter()?;
    let home = harness::directory("machines")?;
    let first = Host::boot(network, 5, &package, home.path()).await?;
    let second = Host::boot(network, 6, &package, home.path()).await?;
    let third = Host::boot(network, 7, &release, home.path()).await?;
    let founder = first.start("control", "proffer control --address 10.0.0.5")?;
    let join = format!("proffer control {}", first.join_flags("control").await?);
    let joined = [second.start("control", &join)?, third.start("control", &join)?];
    third.prints("proffer control list", |list| list.matches("voter").count() == 3).await?;

    founder.expect_exit();
    first.machine.power_off().await?;
    // This writes to ZooKeeper, so the other two have elected a leader.
    third.prints("proffer control pause", |_| true).await?;
    let log = joined[1].printed();
    let is_detail =
        |line: &&str| line.starts_with("zookeeper: ") && (line.contains("DEBUG ") || line.contains("INFO "));
    assert_eq!(log.lines().find(is_detail), None);
    Ok(())
}

#[harness::test]
async fn an_unsupported_zookeeper_is_refused_with_its_version() -> Result<()> {
    let network = Network::enter()?;
    let home = harness::directory("machines")?;
    let host = Host::boot(network, 5, &as_package(TOO_OLD)?, home.path()).await?;
    let server = "java -cp /usr/share/java/zookeeper.jar:/usr/share/java/slf4j-api.jar \
                  org.apache.zookeeper.server.ZooKeeperServerMain 2182 data";
    let _server = host.start("zookeeper", server)?;
    host.prints("exec 3<>/dev/tcp/10.0.0.5/2182; printf srvr >&3; cat <&3", |state| state.contains("Mode")).await?;
    for command in ["control", "control --zk zk://10.0.0.5:2182/site"] {
        let said = host.run(&format!("timeout 60 proffer {command} --address 10.0.0.5")).await.unwrap_err().to_string();
        for part in ["exit status: 2", "ZooKeeper 3.4.13", "is not supported"] {
            assert!(said.contains(part), "{said}");
        }
        assert_eq!(host.run("ls /var/lib").await?, "");
    }
    let damaged = "mount --bind hosts /usr/share/java/zookeeper.jar; timeout 60 proffer control --address 10.0.0.5";
    let said = host.run(damaged).await.unwrap_err().to_string();
    assert!(said.contains("java cannot run the ZooKeeper in /usr/share/java"), "{said}");
    Ok(())
}
