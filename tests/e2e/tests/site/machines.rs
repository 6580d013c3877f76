//! The test machines themselves are as separate and as breakable as the other tests assume.

use anyhow::{Result, ensure};
use e2e::{
    process::Process,
    site::{Site, script},
    wait::{eventually, until},
};
use std::{fs, path::Path};

#[harness::test]
async fn machines_share_only_the_home_of_agents_and_can_fail() -> Result<()> {
    let site = Site::start().await?;
    let (node, login, laptop) = tokio::try_join!(
        site.add("node1", "10.0.0.11"),
        site.add("login", "10.0.0.3"),
        site.add("laptop", "10.0.0.2")
    )?;
    node.run("touch /srv/own /home/shared && docker pull busybox && cp /proc/sys/kernel/random/boot_id .").await?;
    login.run("test -e /home/shared -a ! -e /srv/own && ! docker image inspect busybox").await?;
    laptop.run("test ! -e /home/shared && ! id bob && ! pgrep dockerd && busybox httpd -h /etc").await?;

    let visit = "curl --fail --max-time 1 laptop/hostname";
    for (fault, repair) in [("freeze", "thaw"), ("disconnect", "connect")] {
        site.control(&format!("{fault} laptop")).await?;
        node.run(&format!("! {visit}")).await?;
        site.control(&format!("{repair} laptop")).await?;
        eventually(async || node.run(visit).await).await?;
    }
    site.control("readdress laptop 10.0.0.102").await?;
    assert_eq!(eventually(async || node.run(&format!("{visit} -w %{{remote_ip}}")).await).await?, "laptop\n10.0.0.102");

    site.control("fill node1").await?;
    node.run("! head -c 1M /dev/zero >/srv/more").await?;
    site.control("free node1").await?;
    site.control("reboot node1").await?;
    node.run("echo kept >/srv/more && test -e /srv/own && ! cmp boot_id /proc/sys/kernel/random/boot_id").await?;
    site.control("clone node1 node2 10.0.0.12").await?;
    assert_eq!(site.shell("root", "node2").run("hostname && cat /srv/more && rm /srv/more").await?, "node1\nkept");
    node.run("test -e /srv/more").await.map(drop)
}

#[harness::test]
async fn no_machine_outlives_a_killed_test() -> Result<()> {
    e2e::site::image()?;
    let binary = e2e::binary::program();
    let directory = harness::directory("site")?;
    let directory = directory.path();
    e2e::process::machine::Network::enter()?;
    let steps = r#""$0" start "$1" $$ && "$0" add node1 10.0.0.11 && "$0" freeze node1 && kill -KILL $$"#;
    let mut test = std::process::Command::new("sh");
    test.args(["-c", steps]).arg(script("site").get_program()).arg(binary).env("SITE", directory);
    ensure!(Process::spawn("test", directory, &mut test)?.ended().await?.code().is_none(), "a step has failed");

    // A cgroup can only be removed after its last process.
    let groups = fs::read_to_string(directory.join("cgroups"))?;
    until("the cgroups are gone", async || groups.lines().all(|group| !Path::new(group).exists()).then_some(()))
        .await?;
    ensure!(!directory.join("node1/files").exists(), "the machine's first process still runs");
    Ok(())
}
