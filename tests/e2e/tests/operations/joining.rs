//! Machines that join, fail to join, or take the place of a dead one.

use crate::operations::{cluster::Cluster, machine::Machine};
use anyhow::{Context, Result, ensure};
use harness::wait::eventually;
use serde_json::{Value, json};

/// What a supervisor says when a role ends by itself.
const RESTART: &str = "; restarting it";

pub(super) async fn refusal(machine: &Machine, line: &str, expected: &str) -> Result<()> {
    let ran = machine.shell.attempt(line).await?;
    ensure!(ran.code != Some(0) && ran.errors.contains(expected), "`{line}` should say {expected:?}: {ran:?}");
    Ok(())
}

/// Fails unless Proffer's files are as the package has left them.
pub(super) async fn expect_untouched(machine: &Machine) -> Result<()> {
    let list =
        "find /var/lib/proffer /etc/proffer /etc/systemd -path '*proffer*' ! -type d -newer /var/lib/dpkg/status";
    let left = machine.shell.run(list).await?;
    ensure!(left.is_empty(), "a refusal has left files: {left}");
    Ok(())
}

pub(super) fn token_in(setup: &str) -> &str {
    setup.split(' ').nth(4).unwrap_or_default()
}

impl Cluster {
    /// Tries what operators get wrong, on a control machine, an agent and a new machine.
    pub(crate) async fn check_joining(&self) -> Result<()> {
        let control = &self.machines[1];
        let agent = &self.machines[3];
        let members =
            async || Ok::<_, anyhow::Error>(self.json("token list --machines").await?.as_array().map(Vec::len));
        let before = (members().await?, control.children().await?);
        for machine in [control, agent] {
            let again = machine.shell.attempt(&machine.setup).await?;
            ensure!(again.code == Some(0) && again.errors.contains("nothing was changed"), "{again:?}");
        }
        let new = Machine::add(&self.user.site, "10.0.0.20").await?;
        let with_wrong_token = control.setup.replace(token_in(&control.setup), token_in(&agent.setup));
        refusal(&new, &with_wrong_token, "this token's kind is agent").await?;
        refusal(&new, &agent.setup.replace(":5050", ":5059"), "no master answers at").await?;
        let taken =
            "busybox httpd -p 8080 && mount --bind /dev/null /usr/sbin/haproxy && mount -t tmpfs none /usr/share/java";
        new.shell.run(taken).await?;
        for finding in ["port 8080 of marathon is in use", "haproxy", "apt-get install zookeeper"] {
            refusal(&new, &control.setup, finding).await?;
        }
        expect_untouched(&new).await?;
        new.control("power-off").await?;
        // A server of ZooKeeper that answers late counts as faulty, which leads to another refusal.
        eventually(async || refusal(control, "proffer control remove 10.0.0.7", "still runs").await).await?;
        ensure!((members().await?, control.children().await?) == before, "something has changed");
        self.expect_voters(&["10.0.0.5", "10.0.0.6", "10.0.0.7"]).await?;
        self.crash_one_role(control).await
    }

    async fn crash_one_role(&self, machine: &Machine) -> Result<()> {
        let is_batch = |line: &String| line.contains(" batch ");
        let (batch, others): (Vec<String>, Vec<String>) = machine.children().await?.into_iter().partition(is_batch);
        machine.shell.run(&format!("kill -KILL {}", batch[0].split(' ').next().context("no process")?)).await?;
        eventually(async || {
            let (new, same): (Vec<String>, Vec<String>) = machine.children().await?.into_iter().partition(is_batch);
            ensure!(!new.is_empty() && new != batch && same == others, "{new:?} {same:?}");
            Ok(())
        })
        .await
    }

    /// Fails if a role has ended by itself, other than the one that the test has killed.
    pub(crate) fn check_logs(&self) -> Result<()> {
        let logs: Vec<String> = self.machines.iter().map(|machine| machine.shell.journal()).collect::<Result<_>>()?;
        let ends =
            logs.iter().flat_map(|log| log.lines()).filter(|line| line.contains(RESTART) || line.contains("panicked"));
        let ends: Vec<&str> = ends.collect();
        ensure!(matches!(ends[..], [only] if only.contains("batch ended with SIGKILL")), "{ends:#?}");
        Ok(())
    }

    async fn expect_voters(&self, addresses: &[&str]) -> Result<()> {
        let expected: Value = addresses
            .iter()
            .map(|address| json!({"address": address, "joined": true, "votes": true, "fault": null}))
            .collect();
        eventually(async || {
            let listed = self.machines[1].shell.run("proffer control list --json").await?;
            ensure!(serde_json::from_str::<Value>(&listed)? == expected, "{listed}");
            Ok(())
        })
        .await
    }

    pub(crate) async fn replace_control_machine(&mut self, index: usize) -> Result<()> {
        let dead = self.machines[index].address.clone();
        // The manual asks the operator to wait for this.
        eventually(async || {
            let servers = self.user.run("proffer server list").await?;
            ensure!(servers.lines().filter(|line| line.contains(&dead)).all(|line| line.contains("down")), "{servers}");
            Ok(())
        })
        .await?;
        self.manual.take_step(&self.machines).await?;
        self.machines[index] = self.manual.add_machine().await?;
        self.expect_voters(&["10.0.0.6", "10.0.0.7", "10.0.0.8"]).await?;
        let machines = self.user.run("proffer token list --machines").await?;
        ensure!(
            machines.lines().filter(|line| line.contains(&dead) && line.contains("revoked")).count() == 4,
            "{machines}"
        );
        Ok(())
    }

    /// One agent gets the load balancer's own command. Another one gets the flag on its old command, whose only master
    /// has been replaced.
    pub(crate) async fn make_agents_load_balancers(&self) -> Result<()> {
        let agents: Vec<&Machine> = self.machines.iter().filter(|machine| machine.runs("agent")).collect();
        let printed = self.user.run("proffer token create load-balancer").await?;
        let own_command = printed.lines().find(|line| line.contains("setup load-balancer")).context("no command")?;
        let with_flag = format!("{} --load-balancer {}", agents[1].setup, token_in(own_command));
        for (agent, setup) in agents.iter().zip([own_command, &with_flag]) {
            agent.shell.run(setup).await?;
            agent.shell.run("grep -x 'beside-agent = true' /etc/proffer/haproxy-gen.toml").await?;
            agent.shell.run(r"grep '^excluded-stable-ports = \[80, 443' /etc/proffer/agent.toml").await?;
            agent
                .shell
                .run("grep '^excluded-ports = .*198.18.0.0:53.*0.0.0.0:5051' /etc/proffer/haproxy-gen.toml")
                .await?;
            let visit = format!("curl -q --fail -H 'Host: stream.test' http://{}/", agent.address);
            eventually(async || self.user.run(&visit).await).await?;
            let lists = r#"sed -n 's|^other-haproxy-dir = "\(.*\)"|\1/ports|p' /etc/proffer/agent.toml /etc/proffer/haproxy-gen.toml"#;
            eventually(async || agent.shell.run(&format!("set -- $({lists}); test -s $1 -a -s $2 -a $1 != $2")).await)
                .await?;
        }
        Ok(())
    }

    /// The shop's web tier gets an instance on the new agent at once, which needs the database's name and address.
    pub(crate) async fn add_last_agent(&mut self) -> Result<()> {
        // An app takes the best of the offers that it has at the moment, which may be one of an older agent.
        let others = "node1 node2";
        self.user.run(&format!("proffer agent deactivate {others}")).await?;
        let machine = self.manual.add_machine().await?;
        self.user.run("proffer app scale /shop/web 3").await?;
        self.user.run(&format!("proffer agent reactivate {others}")).await?;
        let web = self.user.run("proffer app show /shop/web --json").await?;
        ensure!(web.contains(&format!("\"{}\"", machine.host())), "no instance is on the new agent: {web}");
        ensure!(
            machine.shell.run("cat /etc/resolv.conf").await? == self.user.run("cat /etc/resolv.conf").await?,
            "the machine's file has changed"
        );

        let address = machine.shell.run("dig @198.18.0.0 +short stream.vip.proffer").await?;
        let follow = format!("curl -Ns {address}:81/stream >stream & echo $! >/run/curl.pid");
        machine.shell.run(&format!("exec 2>/dev/null; {follow}")).await?;
        eventually(async || machine.shell.run("test -s stream").await).await?;
        machine.systemctl("restart").await?;
        self.machines.push(machine);
        eventually(async || self.expect_all_servers().await).await?;
        let machine = self.machines.last().context("no machine")?;
        machine
            .shell
            .run("kill $(cat /run/curl.pid)")
            .await
            .context("the agent's restart has cut a connection")
            .map(drop)
    }
}
