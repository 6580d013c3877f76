//! Services are found by their names.

use anyhow::{Context, Result};
use e2e::{
    cluster::Plan,
    roles::{dns::NameServer, marathon::Marathon},
    wait::until,
};
use harness::hosts;
use serde_json::json;

#[harness::test]
async fn services_are_found_by_their_names() -> Result<()> {
    harness::require!(Program("/bin/busybox"), Program("dig"));
    let ports = e2e::ports::Ports::claim()?;
    let mut plan = Plan::agents(1, &format!("cpus:2;mem:512;ports:[{}]", ports.range()));
    plan.agents[0].extend(["--hostname", &hosts::name(1)].map(str::to_owned));
    let cluster = plan.start().await?;
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let names = NameServer::start(directory, cluster.binary(), &cluster.address, &marathon.api.address)?;
    let found = async |count: usize, name: &'static str, kind: &'static str| {
        let lines = || async { names.dig(&[name, kind]).ok().filter(|lines| lines.len() == count) };
        until(&format!("{name} has {count} {kind}"), lines).await
    };

    let cmd = "echo hello > index.html; exec /bin/busybox httpd -f -p 127.0.0.1:$PORT0";
    let web = json!({"id": "/shop/web", "cmd": cmd, "cpus": 0.1, "mem": 16, "instances": 2});
    marathon.api.post("/v2/apps", &web).await?;
    let services = found(2, "_web.shop._tcp.marathon.proffer", "SRV").await?;
    for service in &services {
        let [_, _, port_of_task, host] = service.split(' ').collect::<Vec<_>>()[..] else { panic!("{service}") };
        let address = names.dig(&[host])?;
        let page = format!("http://{}:{port_of_task}/", address.first().context("an address")?);
        let page = || async { reqwest::get(&page).await.ok()?.text().await.ok() };
        assert_eq!(until("the service answers there", page).await?, "hello\n");
    }
    assert_eq!(names.dig(&["+tcp", "web-shop.marathon.proffer"])?, ["127.0.0.1"]);

    let master = cluster.address.rsplit_once(':').context("a port")?.1;
    assert_eq!(found(1, "_leader._tcp.proffer", "SRV").await?, [format!("0 1 {master} master0.proffer.")]);
    found(1, "agent.proffer", "A").await?;
    let scheduler = marathon.api.address.rsplit_once(':').context("a port")?.1;
    let schedulers = found(1, "_framework._tcp.marathon.proffer", "SRV").await?;
    assert_eq!(schedulers, [format!("0 1 {scheduler} marathon.proffer.")]);

    marathon.api.put("/v2/apps/shop/web", &json!({"instances": 1})).await?;
    let left = found(1, "_web.shop._tcp.marathon.proffer", "SRV").await?;
    assert!(services.contains(&left[0]));
    marathon.api.settles().await?;
    marathon.api.delete("/v2/apps/shop/web").await?;
    found(0, "web.shop.marathon.proffer", "A").await?;
    Ok(())
}
