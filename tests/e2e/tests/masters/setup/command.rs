//! What `proffer setup` says about such machines. It needs systemd, so this test runs on a site.

use super::zookeepers::TOO_OLD;
use anyhow::Result;
use e2e::{external::cache, require, site::Site};
use std::fs;

#[harness::test]
async fn setup_notices_an_old_zookeeper_a_firewall_and_a_name_that_others_do_not_know() -> Result<()> {
    let old = cache("zookeeper")?.join(TOO_OLD).join("zookeeper.jar");
    require!(Download(&old));
    let site = Site::start().await?;
    let control = site.add("control1", "10.0.0.5").await?;
    let agent = site.add("node1", "10.0.0.11").await?;
    fs::copy(old, agent.home().join("old.jar"))?;
    let refused = agent.attempt("mount --bind old.jar /usr/share/java/zookeeper.jar && proffer setup control").await?;
    assert!(refused.code == Some(2) && refused.errors.contains("ZooKeeper 3.4.13"), "{}", refused.errors);

    control.run("proffer setup control && echo 10.0.0.99 outdated >>/etc/hosts").await?;
    let token = control.run("proffer token create agent --quiet").await?;
    let setup = format!("proffer setup agent --master 10.0.0.5:5050 --join {token} 2>&1");
    let said = agent.run(&format!("docker version && iptables -A INPUT -i docker0 -j DROP && {setup}")).await?;
    assert!(said.contains("# node1 is an agent") && said.contains("ufw allow in on docker0"), "{said}");

    for name in ["private", "outdated"] {
        agent.run(&format!("hostname {name} && echo 10.0.0.11 {name} >>/etc/hosts")).await?;
        let said = agent.run(&format!("sed -i /^hostname/d /etc/proffer/agent.toml && {setup}")).await?;
        assert!(said.contains("# 10.0.0.11 is an agent"), "{name}: {said}");
    }
    Ok(())
}
