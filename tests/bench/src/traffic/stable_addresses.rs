//! The cost of a request through a stable address, and the time until a new instance gets traffic there.

use crate::harness::{
    clusters,
    figures::{Figures, median, percentile},
};
use anyhow::{Context, Result, ensure};
use e2e::{
    clients::events::{Event, Events},
    cluster::free_port,
    ports::Ports,
    process::Process,
    roles::{
        marathon::{Api, Marathon},
        vip_proxy::VipProxy,
    },
    wait::until,
};
use serde_json::json;
use std::{
    io::{Read, Write},
    net::TcpStream,
    path::Path,
    time::{Duration, Instant},
};

/// It needs no route, so the benchmark leaves the machine's network alone.
const RANGE: &str = "127.18.0.0/16";
const HAPROXY: &str = "/usr/sbin/haproxy";
const REQUESTS: usize = 3000;
const ARRIVALS: usize = 11;

/// A HAProxy that answers with the id of its task. A slower server would hide the cost of the proxy.
const SERVER: &str = "global\n  maxconn 100\n  nbthread 1\nfrontend web\n  mode http\n  timeout client 1m\n  \
                      bind \"127.0.0.1:${PORT0}\"\n  \
                      http-request return status 200 content-type text/plain string \"${MESOS_TASK_ID};\"\n";

pub(crate) async fn run(figures: &Figures) -> Result<()> {
    let ports = Ports::claim()?;
    let mut plan = clusters::plan(1, &format!("cpus:8;mem:4096;ports:[{}]", ports.range()));
    plan.agents[0].extend(["--hostname", "127.0.0.1"].map(str::to_owned));
    let cluster = plan.start().await?;
    let directory = cluster.directory.path();
    let binary = cluster.binary();
    let marathon =
        Marathon::start("marathon", directory, binary, &cluster.address, &["--stable-addresses", RANGE]).await?;
    let api = &marathon.api;
    let _proxy = VipProxy::start(directory, binary, &api.address, RANGE)?;
    let port = free_port()?;
    let own_port = free_port()?;
    let app = json!({
        "id": "/web", "cmd": format!("printf %s \"$SERVER\" > cfg; exec {HAPROXY} -f cfg"), "cpus": 1, "mem": 128,
        "env": {"SERVER": SERVER}, "labels": {"VIP_0": format!("/web:{port}")},
        "healthChecks": [{"protocol": "HTTP", "path": "/", "intervalSeconds": 1}],
    });
    api.post("/v2/apps", &app).await?;
    api.settles().await?;
    let app = &api.get("/v2/apps/web").await?["app"];
    let address = app["labels"]["PROFFER_STABLE_ADDRESSES"].as_str().and_then(|label| label.split(' ').nth(1));
    let stable = format!("{}:{port}", address.context("the app has no stable address")?);
    let by_hand = format!("127.0.0.1:{own_port}");
    let config = format!(
        "global\n  maxconn 100\nlisten web\n  mode tcp\n  timeout connect 5s\n  timeout client 1m\n  timeout server 1m\n  \
         bind {by_hand}\n  server one 127.0.0.1:{}\n",
        app["tasks"][0]["ports"][0]
    );
    std::fs::write(directory.join("by-hand.cfg"), config)?;
    let _peer = Process::start("by-hand", directory, Path::new(HAPROXY), &["-f", "by-hand.cfg"].map(str::to_owned))?;
    for address in [&stable, &by_hand] {
        until("the proxy answers", async || ask(&mut connect(address).ok()?).ok()).await?;
    }
    for (name, reconnects) in [("new_connection", true), ("open_connection", false)] {
        let [ours, theirs] = cost([&stable, &by_hand], reconnects)?;
        figures.print(&format!("{name}_us"), ours, "us");
        figures.print(&format!("{name}_by_hand_us"), theirs, "us");
        figures.print(&format!("{name}_ratio"), ours / theirs, "1");
    }
    let mut times = arrivals(api, &stable).await?;
    figures.print("healthy_to_first_request_ms", median(&mut times), "ms");
    figures.print("healthy_to_first_request_ms_p90", percentile(&mut times, 0.9), "ms");
    Ok(())
}

/// The median microseconds of a request to each address. They take turns, so that both meet the same load.
fn cost(addresses: [&str; 2], reconnects: bool) -> Result<[f64; 2]> {
    let mut streams = [connect(addresses[0])?, connect(addresses[1])?];
    let mut times = [Vec::new(), Vec::new()];
    for turn in (0..2).cycle().take(2 * REQUESTS) {
        let begun = Instant::now();
        if reconnects {
            streams[turn] = connect(addresses[turn])?;
        }
        ask(&mut streams[turn])?;
        times[turn].push(begun.elapsed().as_secs_f64() * 1e6);
    }
    Ok(times.map(|mut times| median(&mut times)))
}

/// The milliseconds from the event that an instance is healthy to its first answer.
async fn arrivals(api: &Api, address: &str) -> Result<Vec<f64>> {
    let mut times = Vec::new();
    for _ in 0..ARRIVALS {
        let mut events = Events::open(api, None).await?;
        let old = api.tasks("/web").await?[0]["id"].as_str().context("a task's id")?.to_owned();
        api.put("/v2/apps/web", &json!({"instances": 2})).await?;
        let is_healthy = |event: &Event| event.kind == "health_status_changed_event" && event.data["alive"] == true;
        events.until("the new instance is healthy", is_healthy).await?;
        let healthy = Instant::now();
        while ask(&mut connect(address)?)?.contains(&old) {
            ensure!(healthy.elapsed() < Duration::from_secs(60), "the new instance gets no traffic");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        times.push(healthy.elapsed().as_secs_f64() * 1000.0);
        api.settles().await?;
        api.put("/v2/apps/web", &json!({"instances": 1})).await?;
        api.settles().await?;
    }
    Ok(times)
}

fn connect(address: &str) -> Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    Ok(stream)
}

fn ask(stream: &mut TcpStream) -> Result<String> {
    stream.write_all(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")?;
    let mut answer = Vec::new();
    let mut buffer = [0; 1024];
    while answer.last() != Some(&b';') {
        let length = stream.read(&mut buffer)?;
        ensure!(length > 0, "the connection was closed");
        answer.extend_from_slice(&buffer[..length]);
    }
    Ok(String::from_utf8(answer)?)
}
