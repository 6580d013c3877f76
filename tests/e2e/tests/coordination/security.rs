//! TLS and SASL, with an ensemble that `proffer generate zookeeper` has configured.

use crate::coordination::{begin, candidate, change, store};
use anyhow::{Context, Result, bail, ensure};
use coordination::{Detector, Error, Store, zookeeper::examine_servers};
use e2e::{
    cluster::manual::ManualCluster,
    ports::own_port,
    process::Process,
    wait::{WAIT_TIMEOUT, until},
};
use nix::sys::signal::Signal;
use std::{fs, process::Command};
use tokio::time::timeout;

const CERTIFICATES: &str = r#"
    new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name \
        -keyout $name.key -out $name.pem "$@"; }
    signed() { new $1 -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=$2; }
    new ca; new other; signed host IP:127.0.0.1,IP:127.0.0.2; signed guest DNS:guest.test
    echo 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="secret"; };' > jaas.conf"#;

const AUTHENTICATION: &str = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n";

fn prepare() -> Result<ManualCluster> {
    harness::require!(File("/usr/share/java/zookeeper.jar"), Program("openssl"));
    let site = ManualCluster::new()?;
    let made = Command::new("sh").args(["-ec", CERTIFICATES]).current_dir(site.home()).output()?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    Ok(site)
}

/// Configures server `id` of these hosts, and returns the address that the command prints for the masters.
async fn generate(site: &ManualCluster, hosts: &str, id: usize) -> Result<String> {
    let directory = site.home().join(format!("zk{id}"));
    fs::create_dir(&directory)?;
    fs::write(directory.join("environment"), "CLASSPATH=/usr/share/java/zookeeper.jar")?;
    let files = "--ca ca.pem --certificate host.pem --key host.key";
    let line = format!("generate zookeeper {hosts} --id {id} --config-dir zk{id} --data-dir zk{id}/data {files}");
    Ok(site.run(&line).await?.split('\'').nth(1).context("no quoted address")?.to_owned())
}

/// Starts a server as Debian does, but only on loopback, and with these ports in place of the fixed ones.
fn start(site: &ManualCluster, id: usize, ports: [u16; 3], further: &str) -> Result<Process> {
    let directory = site.home().join(format!("zk{id}"));
    let [clients, followers, election] = ports;
    let settings = fs::read_to_string(directory.join("zoo.cfg"))?
        .replace("Port=2281", &format!("Port={clients}\nsecureClientPortAddress=127.0.0.1"))
        .replace(":2888:3888", &format!(":{followers}:{election}"))
        .replace("quorumListenOnAllIPs=true\n", "");
    fs::write(directory.join("test.cfg"), settings + AUTHENTICATION + further)?;
    let script = ". ./environment; exec java -Xmx96m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp $CLASSPATH \
                  -Djava.security.auth.login.config=../jaas.conf org.apache.zookeeper.server.quorum.QuorumPeerMain test.cfg";
    Process::start("zookeeper", &directory, "sh".as_ref(), &["-c", script].map(str::to_owned)).map(Process::watched)
}

async fn serves(address: &str) -> Result<()> {
    let address = address.parse::<coordination::Address>()?;
    until("ZooKeeper serves", || async { examine_servers(&address).await.iter().all(Option::is_none).then_some(()) })
        .await
}

/// Waits until somebody who looks for the leader at this address is told this.
async fn is_told(address: &str, cause: &str) -> Result<()> {
    let detector = Detector::new(address.parse()?);
    let mut sightings = detector.subscribe();
    let told = sightings.wait_for(|seen| seen.error.as_ref().is_some_and(|trouble| trouble.contains(cause)));
    let is_told = timeout(WAIT_TIMEOUT, told).await.is_ok();
    ensure!(is_told, "{address} lacks {cause:?}: {:?}", sightings.borrow().error);
    Ok(())
}

#[harness::test(multi_thread)]
async fn every_role_works_with_a_generated_ensemble_with_tls() -> Result<()> {
    let site = prepare()?;
    let first = own_port()?;
    let second = own_port()?;
    let followers = own_port()?;
    let election = own_port()?;
    generate(&site, "127.0.0.1 127.0.0.2", 1).await?;
    let printed = generate(&site, "127.0.0.1 127.0.0.2", 2).await?;
    let zk = printed.replace("127.0.0.1:2281,127.0.0.2:2281", &format!("127.0.0.1:{first},127.0.0.1:{second}"));
    let _servers =
        [start(&site, 1, [first, followers, election], "")?, start(&site, 2, [second, followers, election], "")?];
    serves(&zk).await?;

    let _master = site.found(&format!("--zk {zk}")).await?;
    let token = site.run("token create agent --quiet").await?;
    let _agent = site.agent("agent", &format!("--join {token} --master {zk}"))?;
    let commands = site.run_as("", "token create service").await?;
    let commands = commands.output + &commands.errors;
    let mut frameworks = Vec::new();
    for role in ["marathon", "batch"] {
        let line = commands.lines().find_map(|line| line.trim().strip_prefix(&format!("proffer {role} ")));
        let flags =
            line.context("no command")?.replace('\'', "").replace(&format!("--dir /var/lib/proffer/{role}"), "");
        ensure!(flags.contains(&format!("/proffer-{role}?ca=")), "{flags}");
        frameworks.push(site.start(role, &format!("{role} {flags} --listen 127.0.0.1:0"))?);
    }
    e2e::wait::eventually(|| site.run("app list")).await?;
    e2e::wait::eventually(|| site.run("job list")).await?;
    site.eventually(&format!("status --master {zk}"), |status| status.contains("2 of 2 servers available")).await?;
    site.connected(1).await?;

    let (plain, _) = zk.split_once('?').context("no parameters")?;
    let home = site.home().display();
    tokio::try_join!(
        async { is_told(plain, "add ?ca=FILE").await },
        async { is_told(&format!("{plain}?ca={home}/ca.pem"), "client certificate").await },
        async { is_told(&zk.replace("/ca.pem", "/other.pem"), "no trusted CA").await },
        async { is_told(&zk.replace("/ca.pem", "/none.pem"), "cannot read").await },
        async { is_told(&zk.replace("127.0.0.1", "localhost"), "does not name this host").await },
    )?;
    Ok(())
}

#[harness::test(multi_thread)]
async fn sasl_logs_in_again_when_the_server_restarts() -> Result<()> {
    let site = prepare()?;
    let ports = [own_port()?, own_port()?, own_port()?];
    generate(&site, "127.0.0.1", 1).await?;
    let demand = "sessionRequireClientSASLAuth=true\n";
    let mut server = start(&site, 1, ports, demand)?;
    // Another certificate than the creator's shows that the login alone gives access.
    let address = |login: &str, holder: &str, auth: &str| {
        let home = site.home().display();
        let files = format!("ca={home}/ca.pem&cert={home}/{holder}.pem&key={home}/{holder}.key");
        format!("zk://{login}@127.0.0.1:{}/proffer?{files}&auth={auth}", ports[0])
    };
    let own = address("ann:secret", "host", "sasl");
    serves(&own).await?;
    let mut term = begin(&store(&own)?, "a:1").await?;
    term.log.append(vec![change(1)]).await?;
    term.log.close().await;
    for refused in [address("ann:wrong", "guest", "sasl"), address("ann:secret", "guest", "digest")] {
        match timeout(WAIT_TIMEOUT, store(&refused)?.begin(candidate("b:1"))).await? {
            Err(error @ Error::Refused { .. }) => assert!(error.to_string().contains("auth=sasl"), "{error}"),
            Err(error) => bail!("{error}"),
            Ok(_) => bail!("{refused} leads"),
        }
    }

    let guest = Detector::new(address("ann:secret", "guest", "sasl+digest").parse()?);
    let mut sightings = guest.subscribe();
    server.signal(Signal::SIGKILL)?;
    server.ended().await?;
    let _server = start(&site, 1, ports, demand)?;
    let term = begin(&store(&own)?, "c:1").await?;
    assert_eq!(term.changes, [change(1)]);
    let seen = sightings.wait_for(|seen| seen.leader.as_ref().is_some_and(|leader| leader.address == "c:1"));
    drop(timeout(WAIT_TIMEOUT, seen).await??);
    term.log.close().await;
    Ok(())
}
