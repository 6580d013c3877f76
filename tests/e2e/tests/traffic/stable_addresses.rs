//! Stable addresses with `proffer up`, on a machine of a private network.

use anyhow::{Result, ensure};
use e2e::{
    binary::{Profile, proffer},
    external::{
        docker_engine::Engine,
        image::{BUSYBOX, busybox},
    },
    process::{
        Process,
        descendants::KillOnDrop,
        machine::{Machine, Network},
    },
    require,
    wait::until,
};
use nix::sys::signal::Signal;
use serde_json::json;
use std::{fs, path::Path};

const UP: &str = "\"$PROFFER\" up --dir cluster --port 15050 --marathon-port 18080 --batch-port 0 --dns-port 18053";

/// Runs shell lines on a machine.
struct Shell<'a> {
    machine: &'a Machine,
    home: &'a Path,
}

impl Shell<'_> {
    fn start(&self, line: &str) -> Result<Process> {
        let home = self.home.display();
        let environment = [
            ("PROFFER", proffer(Profile::Dev)?.display().to_string()),
            ("PROFFER_MASTER", "127.0.0.1:15050".to_owned()),
            ("PROFFER_MARATHON", "127.0.0.1:18080".to_owned()),
            ("PROFFER_DNS_FORWARD", "none".to_owned()),
            ("PROFFER_DOCKER_SOCKET", format!("{home}/engine/docker.sock")),
            ("DOCKER_HOST", format!("unix://{home}/engine/docker.sock")),
            ("XDG_CONFIG_HOME", format!("{home}/config")),
        ];
        let environment = environment.map(|(name, value)| (name.to_owned(), value));
        let name = format!("command{}", fs::read_dir(self.home)?.count());
        self.machine.start(&name, self.home, Path::new("sh"), &["-c".to_owned(), line.to_owned()], &environment)
    }

    async fn run(&self, line: &str) -> Result<String> {
        let mut process = self.start(line)?;
        ensure!(process.ended().await?.success(), "{line}: {}", process.printed());
        Ok(process.printed().trim().to_owned())
    }

    /// Repeats a line until it succeeds and prints something.
    async fn eventually(&self, line: &str) -> Result<String> {
        until(line, async || self.run(line).await.ok().filter(|output| !output.is_empty())).await
    }

    async fn up(&self, prefix: &str) -> Result<Process> {
        require!(Program("/bin/busybox"), Program("curl"), Program("dig"));
        let up = self.start(&format!("exec {prefix} {UP}"))?.watched();
        let is_up = until("the cluster is up", async || up.printed().contains("Ctrl-C").then_some(()));
        is_up.await?;
        Ok(up)
    }

    /// Deploys an app and a pod, each with port 80 of its own name.
    async fn deploy(&self) -> Result<()> {
        let serve = |name: &str, port: &str| format!("echo {name} > index.html; exec /bin/busybox httpd -f -p ${port}");
        let app = json!({"id": "/app", "cmd": serve("app", "PORT0"), "cpus": 0.1, "mem": 32,
                         "labels": {"VIP_0": "/app:80"}});
        let container = json!({
            "name": "web", "resources": {"cpus": 0.1, "mem": 32},
            "exec": {"command": {"shell": serve("pod", "ENDPOINT_HTTP")}},
            "endpoints": [{"name": "unused", "hostPort": 0}, {"name": "http", "hostPort": 0, "labels": {"VIP_0": "/pod:80"}}],
            "healthCheck": {"tcp": {"endpoint": "http"}, "intervalSeconds": 1, "delaySeconds": 0},
        });
        let pod = json!({"id": "/pod", "containers": [container]});
        fs::write(self.home.join("apps.yaml"), format!("{app}\n---\n{pod}\n"))?;
        self.run("\"$PROFFER\" apply -f apps.yaml").await.map(drop)
    }

    /// Waits until a name leads to its app, and returns the address.
    async fn reach(&self, name: &str) -> Result<String> {
        let address = self.eventually(&format!("dig @127.0.0.1 -p 18053 +short {name}.vip.proffer")).await?;
        assert_eq!(self.eventually(&format!("curl -fsm 5 --noproxy '*' {address}")).await?, name);
        Ok(address)
    }

    async fn has_route(&self) -> Result<bool> {
        let routes = self.run("ip route show table all").await?;
        Ok(routes.contains("198.18.0.0/16") || routes.contains("127.18.0.0/16"))
    }
}

#[harness::test]
async fn stable_addresses_serve_processes_and_containers_of_their_machine() -> Result<()> {
    require!(Root, Mounts, NetworkNamespaces, Program("haproxy"), Program("dockerd"), Program("iptables"));
    let network = Network::enter()?;
    let directory = harness::directory("files")?;
    let home = directory.path();
    let _cleanup = KillOnDrop(home.to_owned());
    let machine = network.add(1, home).await?;
    let other = network.add(2, home).await?;
    let engine = Engine::start_on(&machine, &home.join("engine"), false).await?;
    busybox(&engine.client()?).await?;
    let shell = Shell { machine: &machine, home };
    let mut up = shell.up("").await?;
    shell.eventually("\"$PROFFER\" status | grep vip-proxy").await?;
    assert!(!shell.has_route().await?, "no app has a stable address yet");

    shell.deploy().await?;
    let address = shell.reach("app").await?;
    assert_ne!(shell.reach("pod").await?, address);
    assert!(shell.has_route().await?);
    let refusal = shell.run("! \"$PROFFER\" app add /thief cmd=true labels.VIP_0=/pod:81").await?;
    assert!(refusal.contains("pod.vip of /thief already belongs to /pod"), "{refusal}");

    let workers = "pgrep -P $(cat cluster/vip-proxy/haproxy.pid) | tail -n 1";
    let worker = shell.run(workers).await?;
    shell.run("docker network create later").await?;
    for network in ["bridge", "later"] {
        let fetch = format!("docker run --rm --network {network} {BUSYBOX} wget -qO- {address}");
        assert_eq!(shell.eventually(&fetch).await?, "app", "{network}");
    }

    assert_eq!(shell.run(workers).await?, worker, "a new network needs no reload");
    let by_name = |kind: &str| format!("\"$PROFFER\" run --cpus 0.1 --mem 32 {kind} -- wget -qO- app.vip.proffer");
    assert_eq!(
        shell.eventually(&by_name(&format!("--docker {BUSYBOX}"))).await?.lines().filter(|line| *line == "app").count(),
        1
    );

    // An earlier program on all addresses must not get the traffic of a later stable address.
    let _earlier = shell.start("echo wrong >index.html; exec /bin/busybox httpd -f -p 8099")?;
    shell.eventually("curl -fs --noproxy '*' 127.0.0.1:8099").await?;
    shell.run("\"$PROFFER\" app add /late cmd='sleep 999' cpus=0.1 mem=32 labels.VIP_0=/late:8099").await?;
    let late = shell.eventually("dig @127.0.0.1 -p 18053 +short late.vip.proffer").await?;
    shell.eventually(&format!("\"$PROFFER\" status | grep -F 'port 8099 of {late}'")).await?;
    shell.run(&format!("! curl -fsm 5 --noproxy '*' {late}:8099 && \"$PROFFER\" app rm /late")).await?;

    // The same holds for an earlier service of the load balancer, although the proxy could share its port.
    let labels = "labels.HAPROXY_0_BIND_ADDR=0.0.0.0 labels.HAPROXY_0_PORT=82";
    shell.run(&format!("\"$PROFFER\" app add /service cmd=true instances=0 {labels}")).await?;
    shell.eventually("grep :82 cluster/haproxy-gen/ports").await?;
    shell.run("\"$PROFFER\" app add /later cmd=true instances=0 labels.VIP_0=/later:82").await?;
    let later = shell.eventually("dig @127.0.0.1 -p 18053 +short later.vip.proffer").await?;
    shell.eventually(&format!("ip route show table all | grep -Fw 'prohibit {later}'")).await?;
    shell.run("\"$PROFFER\" app rm /later").await?;

    let neighbour = Shell { machine: &other, home };
    neighbour.run(&format!("ip route add {address} via {}", machine.address)).await?;
    let code = neighbour.run(&format!("curl -sm 60 --noproxy '*' {address}; echo $?")).await?;
    assert!(["52", "55", "56"].contains(&code.as_str()), "the proxy closes the connection, but curl says {code}");

    shell.run("\"$PROFFER\" app rm /app && \"$PROFFER\" pod rm /pod").await?;
    until("the route is gone", async || (!shell.has_route().await.ok()?).then_some(())).await?;
    shell.deploy().await?;
    assert_eq!(shell.reach("app").await?, address);
    up.signal(Signal::SIGINT)?;
    ensure!(up.ended().await?.success(), "{}", up.printed());
    assert!(!shell.has_route().await?, "proffer up leaves no route behind");
    Ok(())
}

#[harness::test]
async fn stable_addresses_are_on_loopback_without_the_capability() -> Result<()> {
    require!(Root, Mounts, NetworkNamespaces, Program("haproxy"));
    let network = Network::enter()?;
    let directory = harness::directory("files")?;
    let home = directory.path();
    let _cleanup = KillOnDrop(home.to_owned());
    let machine = network.add(1, home).await?;
    let shell = Shell { machine: &machine, home };
    let without = "setpriv --bounding-set -net_admin --inh-caps -net_admin";
    let up = shell.up(without).await?;
    assert!(up.printed().contains("not from bridge networks"), "{}", up.printed());
    shell.deploy().await?;
    let address = shell.reach("app").await?;
    assert!(address.starts_with("127.18.") && !shell.has_route().await?, "{address}");

    // A load balancer does not know the pods, and must leave their addresses alone all the same.
    let of_pod = shell.reach("pod").await?;
    let labels = format!("labels.HAPROXY_0_BIND_ADDR={of_pod} labels.HAPROXY_0_PORT=81");
    shell.run(&format!("\"$PROFFER\" app add /thief cmd=true instances=0 {labels}")).await?;
    shell.eventually(&format!("\"$PROFFER\" status | grep -F '{of_pod} is in 127.18.0.0/16'")).await?;

    // A service on all addresses would get the stable address's connections whenever the proxy is down.
    let labels = "labels.HAPROXY_0_BIND_ADDR=::ffff:0.0.0.0 labels.HAPROXY_0_PORT=81";
    shell.run("\"$PROFFER\" app add /first cmd=true instances=0 labels.VIP_0=/first:81").await?;
    shell.eventually("grep :81 cluster/vip-proxy/ports").await?;
    shell.run(&format!("\"$PROFFER\" app add /late cmd=true instances=0 {labels}")).await?;
    shell.eventually("\"$PROFFER\" status | grep 'a stable address had port 81 first'").await?;

    // A second proxy must not share the address unnoticed.
    let flags = "--stable-addresses 127.18.0.0/16 --dir second --listen 127.0.0.1:0 --stop-haproxy";
    let _second = shell.start(&format!("exec {without} \"$PROFFER\" haproxy-gen {flags}"))?;
    shell.eventually(&format!("\"$PROFFER\" status | grep -F 'port 80 of {address}'")).await.map(drop)
}
