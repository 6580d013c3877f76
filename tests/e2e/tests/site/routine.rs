//! Routine work on machines: restarts, boots, new installations and clones. None of it goes wrong silently.

use super::control_machines::{join, status_shows, status_shows_to};
use anyhow::{Context, Result, ensure};
use e2e::{
    site::{Shell, Site, script},
    wait::eventually,
};
use std::process::Output;

const CONTROL_MACHINES: [&str; 3] = ["control1", "control2", "control3"];

/// Runs the manual's script. Its `ssh` finds the machine by its address.
async fn rolling_restart(site: &Site) -> Result<Output> {
    let page = include_str!("../../../../docs/operate/routine.md");
    let (_, section) = page.split_once("## Restart the servers").context("the manual has no such section")?;
    let (_, rest) = section.split_once("```sh\n").context("the manual has no script")?;
    let (lines, _) = rest.split_once("```").context("the script has no end")?;
    let ssh = r#"ssh() { "$0" on "$(awk -v address="${1#*@}" '$1 == address { print $2 }' "$SITE"/names/*)" "$2"; }"#;
    let mut shell = tokio::process::Command::new("sh");
    shell.args(["-c", &format!("{ssh}\n{lines}")]).arg(script("site").get_program()).env("SITE", site.directory());
    Ok(shell.kill_on_drop(true).output().await?)
}

async fn main_pids(site: &Site) -> Result<Vec<String>> {
    let mut pids = Vec::new();
    for machine in CONTROL_MACHINES {
        pids.push(site.shell("root", machine).run("systemctl show -P MainPID proffer-control").await?);
    }
    Ok(pids)
}

async fn logs(machine: &Shell, text: &str) -> Result<()> {
    eventually(async || {
        ensure!(machine.journal()?.contains(text), "the journal of {} lacks {text:?}", machine.machine);
        Ok(())
    })
    .await
}

#[harness::test]
async fn the_rolling_restart_stops_at_a_wrong_setting() -> Result<()> {
    const TYPO: &str = r#"/etc/proffer/master.toml: there is no setting "events-kep""#;
    let site = Site::with_cluster(3).await?;
    let before = main_pids(&site).await?;
    for machine in CONTROL_MACHINES {
        site.shell("root", machine).run(r#"echo 'events-kep = "60d"' >>/etc/proffer/master.toml"#).await?;
    }
    let ended = rolling_restart(&site).await?;
    let said = String::from_utf8_lossy(&ended.stderr);
    ensure!(!ended.status.success() && said.contains(TYPO), "{said}");
    assert_eq!(main_pids(&site).await?, before);

    // Without the check, the restart fails.
    let third = site.shell("root", "control3");
    third.run("! systemctl restart proffer-control").await?;
    logs(&third, TYPO).await?;
    third.run("! proffer machine wait --timeout 3s").await?;
    third.run("systemctl stop proffer-control && systemd-run --unit other busybox httpd -f -p 8081").await?;
    for machine in CONTROL_MACHINES {
        site.shell("root", machine).run("sed -i s/events-kep/events-keep/ /etc/proffer/master.toml").await?;
    }
    third.run("proffer machine check && ! systemctl start proffer-control && systemctl stop other").await?;
    logs(&third, "port 8081 of batch is in use").await?;
    // A web server has taken the load balancer's port. No role starts, not even for a moment.
    third.run("systemctl stop proffer-control && kill $(cat /var/lib/proffer/*/haproxy.pid)").await?;
    eventually(async || third.run("test -z \"$(ss -Hltn sport = :80)\"").await).await?;
    third.run("systemd-run --unit web busybox httpd -f -p 80").await?;
    let said = eventually(async || third.run("! proffer machine check 2>&1").await).await?;
    ensure!(said.contains("port 80 is in use"), "{said}");
    third.run("! systemctl start proffer-control && systemctl stop proffer-control web").await?;

    let node = site.shell("root", "node1");
    let said = node.run(r#"echo 'gc-delay = "soon"' >>/etc/proffer/agent.toml; ! proffer machine check 2>&1"#).await?;
    ensure!(said.contains("/etc/proffer/agent.toml: gc-delay: invalid value 'soon'"), "{said}");
    node.run("sed -i /gc-delay/d /etc/proffer/agent.toml").await?;
    let line = r#"echo 'listen = "0.0.0.0:8081"' >>/etc/proffer/marathon.toml; ! proffer machine check 2>&1"#;
    let said = third.run(line).await?;
    ensure!(said.contains("marathon and batch have the same port 8081"), "{said}");
    third.run("sed -i '$d' /etc/proffer/marathon.toml").await?;
    // Only the unit's own user notices this.
    third.run("cd /etc/proffer && chmod 600 batch.toml && ! proffer machine check && chmod 644 batch.toml").await?;

    let ended = rolling_restart(&site).await?;
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    let after = main_pids(&site).await?;
    ensure!(before.iter().zip(&after).all(|(old, new)| old != new), "{before:?} {after:?}");
    site.shell("ann", "laptop").run("proffer run -- true").await?;
    status_shows(&site, "No problems").await.map(drop)
}

#[harness::test]
async fn machines_start_without_their_cluster_and_join_it_later() -> Result<()> {
    let site = Site::with_agents(3, 1).await?;
    let login = site.shell("root", "login");
    eventually(async || login.run("grep 10.0.0.6 /run/proffer-login-node/socket.masters | grep 10.0.0.7").await)
        .await?;
    // The login node was only given the first machine, which stays off.
    for machine in ["control1", "control2", "control3", "node1", "login"] {
        site.control(&format!("power-off {machine}")).await?;
    }
    tokio::try_join!(site.control("boot node1"), site.control("boot login"), site.control("boot control3"))?;
    let units = [("node1", "agent"), ("login", "login-node"), ("control3", "control")];
    for (machine, role) in units {
        let root = site.shell("root", machine);
        let line = format!("systemctl is-active proffer-{role} && systemctl show -P StatusText proffer-{role}");
        assert_eq!(root.run(&line).await?, "active\nWaiting for the cluster");
        root.run("! proffer machine wait --timeout 1s").await?;
    }
    site.control("boot control2").await?;
    for (machine, _) in units {
        site.shell("root", machine).run("proffer machine wait").await?;
    }
    eventually(async || site.shell("bob", "login").run("squeue").await).await?;

    login.run("systemctl stop proffer-login-node").await?;
    status_shows(&site, "The login-node server at login is down").await.map(drop)
}

#[harness::test]
async fn a_control_machine_is_known_by_its_records_and_not_by_its_address() -> Result<()> {
    let site = Site::with_agents(3, 0).await?;
    let first = site.shell("root", "control1");
    let third = site.shell("root", "control3");
    // A machine of 0.5 has no record until its unit restarts.
    third.run("rm /etc/proffer/control.member && systemctl restart proffer-control && proffer machine wait").await?;
    third.run("systemctl stop proffer-control && mv /var/lib/proffer /var/lib/not-mounted").await?;
    third.run("! systemctl start proffer-control && ! proffer setup control && systemctl stop proffer-control").await?;
    logs(&third, "/var/lib/proffer has none of its data").await?;
    third.run("test ! -e /var/lib/proffer/control/state.json").await?;

    // Its old HAProxy still runs.
    third.run("rm -r /etc/proffer/control.member /var/lib/not-mounted && proffer setup control").await?;
    status_shows_to(&first, "2 of 3 servers available").await?;
    for _ in 0..6 {
        first.run("proffer control list | grep '^10.0.0.7 .*serves another cluster'").await?;
    }

    third.run("systemctl disable --now proffer-control && rm -r /var/lib/proffer").await?;
    let printed = eventually(async || first.run("proffer control remove 10.0.0.7").await).await?;
    join(&third, &printed).await?;
    status_shows_to(&first, "No problems").await?;
    eventually(async || third.run("ss -Hltn4 sport = :80 | wc -l | grep -x 1").await).await.map(drop)
}

#[harness::test]
async fn a_control_machine_with_a_full_disk_still_starts_its_load_balancer() -> Result<()> {
    let site = Site::with_agents(1, 0).await?;
    let root = site.shell("root", "control1");
    eventually(async || root.run("curl -s localhost").await).await?;
    root.run("systemctl stop proffer-control && systemctl kill proffer-control").await?;
    eventually(async || root.run("! pgrep -x haproxy").await).await?;
    // The data gets a disk of its own, because systemd starts no restricted unit while /tmp is full.
    root.run("cp -a /var/lib/proffer data && mount -t tmpfs -o size=200m data /var/lib/proffer").await?;
    root.run("cp -a data/. /var/lib/proffer && ! cat /dev/zero >/var/lib/proffer/filler").await?;
    root.run("systemctl start proffer-control && ! proffer machine wait --timeout 1s").await?;
    eventually(async || root.run("curl -s localhost").await).await?;
    root.run("rm /var/lib/proffer/filler && proffer machine wait").await.map(drop)
}

#[harness::test]
async fn separate_roles_only_join_once_they_work() -> Result<()> {
    let root = Site::start().await?.add("control1", "10.0.0.5").await?;
    root.run("systemctl start proffer-master proffer-agent proffer-marathon && proffer machine wait").await?;
    for wrong in ["advertise = \"0.0.0.0\"", "master = \"zk://\"", "log = \"=,=[\""] {
        let line = format!(
            "cd /etc/proffer; echo '{wrong}' >>marathon.toml; ! proffer machine check 2>&1 && sed -i '$d' marathon.toml"
        );
        let said = root.run(&line).await?;
        ensure!(said.contains("/etc/proffer/marathon.toml: "), "{wrong}: {said}");
    }
    // Nothing listens at this address, so the instance could never lead.
    root.run(r#"echo 'zk = "zk://127.0.0.1:1/marathon"' >>/etc/proffer/marathon.toml"#).await?;
    root.run("systemctl restart proffer-marathon && ! proffer machine wait --timeout 5s").await?;
    root.run("proffer machine wait proffer-agent proffer-master.service && ! proffer machine wait proffer-dns")
        .await
        .map(drop)
}

#[harness::test]
async fn a_clone_of_an_agent_does_not_take_the_address_of_the_original() -> Result<()> {
    let site = Site::with_agents(1, 1).await?;
    let control = site.shell("root", "control1");
    let setup = control.run("proffer token create agent | grep '^proffer setup'").await?;
    site.shell("root", "node1").run(&format!("{setup} --address 10.0.0.11")).await?;
    site.control("clone node1 node2 10.0.0.12").await?;
    let clone = site.shell("root", "node2");
    clone.run(&format!("systemctl stop proffer-agent && rm -r /var/lib/proffer/agent && {setup}")).await?;
    control.run("proffer agents | grep '10.0.0.12 .*ACTIVE'").await.map(drop)
}
