//! Only its owner reads the stored state of a framework, and a restore keeps it.

use crate::security::{
    client::{Client, call},
    cluster::Role,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::manual::ManualCluster,
    wait::{eventually, until},
};
use nix::sys::signal::Signal;
use proffer_proto::v1::{self, event::Event};
use prost::Message;
use std::fs;
use tonic::{Streaming, transport::Channel};

const SUBSCRIBE: &str = "/proffer.v1.SchedulerService/Subscribe";
const SUBSCRIBE_BY_NAME: &str = "/proffer.v1.SchedulerService/SubscribeByName";
const VALUE: &str = "only-for-the-owner";

/// The active scheduler of a named framework.
struct Scheduler {
    channel: Channel,
    subscribed: v1::Subscribed,
    /// The state that it has received.
    values: Vec<String>,
    version: u64,
    _events: Streaming<Vec<u8>>,
}

async fn connect(site: &ManualCluster, token: &str) -> Result<Channel> {
    Client::of_token(token)?.channel(&site.masters).await
}

/// All requests have the same scheduler id, so that none waits as a standby.
fn subscription(id: &str, name: &str) -> Vec<u8> {
    let roles = vec!["db".to_owned()];
    let framework = Some(v1::FrameworkInfo { id: id.to_owned(), name: name.to_owned(), roles, ..Default::default() });
    v1::SubscribeRequest { framework, scheduler_id: "only".to_owned(), ..Default::default() }.encode_to_vec()
}

impl Scheduler {
    async fn start(site: &ManualCluster, token: &str, name: &str) -> Result<Self> {
        let channel = connect(site, token).await?;
        let (mut message, mut events) = call(channel.clone(), SUBSCRIBE_BY_NAME, subscription("", name)).await?;
        let mut values = Vec::new();
        let mut version = 0;
        loop {
            match v1::Event::decode(&*message)?.event {
                Some(Event::Subscribed(subscribed)) => {
                    return Ok(Self { channel, subscribed, values, version, _events: events });
                }
                Some(Event::StoredState(part)) => {
                    version = part.version;
                    for entry in part.entries {
                        values.push(String::from_utf8(entry.value.unwrap_or_default())?);
                    }
                }
                other => anyhow::bail!("it is not active: {other:?}"),
            }
            message = events.message().await?.context("the stream ends early")?;
        }
    }

    async fn write(&mut self, value: &str) -> Result<()> {
        let entry = v1::StateEntry { key: "key".to_owned(), value: Some(value.as_bytes().to_vec()) };
        let session_id = self.subscribed.session_id.clone();
        let request = v1::WriteStateRequest { session_id, version: self.version + 1, changes: vec![entry] };
        call(self.channel.clone(), "/proffer.v1.SchedulerService/WriteState", request.encode_to_vec()).await?;
        self.version += 1;
        Ok(())
    }
}

async fn add_user(site: &ManualCluster, name: &str, permissions: &str) -> Result<String> {
    site.run(&format!("user add {name} --may {permissions} --quiet")).await
}

/// What the master's pages, its log and the commands show of a framework, each with its place.
async fn shown(site: &ManualCluster, token: &str, id: &str) -> Result<Vec<(String, String)>> {
    let client = Client::of_token(token)?;
    let mut all = vec![("the log".to_owned(), fs::read_to_string(site.home().join("master.log"))?)];
    let own_page = format!("/ui/frameworks/{id}");
    for path in Role::Master.pages().map(str::to_owned).chain([own_page.clone()]) {
        let page = client.browse("GET", &format!("{}{path}", site.masters), String::new()).await?.text().await?;
        ensure!(path != own_page || page.contains("Stored state"), "{page}");
        all.push((path, page));
    }
    for line in ["frameworks", "status", "audit --since yesterday", &format!("why {id}"), &format!("history {id}")] {
        let ran = site.run_as(token, &format!("{line} --json")).await?;
        ensure!(!ran.output.is_empty(), "{line}: {ran:?}");
        all.push((line.to_owned(), ran.output + &ran.errors));
    }
    Ok(all)
}

#[harness::test]
async fn no_other_user_page_list_log_or_error_gets_a_value() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let ann = add_user(&site, "ann", "framework:db").await?;
    let bob = add_user(&site, "bob", "framework:db").await?;
    let olga = add_user(&site, "olga", "operator").await?;
    let mut scheduler = Scheduler::start(&site, &ann, "db").await?;
    scheduler.write(VALUE).await?;
    let id = scheduler.subscribed.framework_id.clone();

    let too_large = scheduler.write(&VALUE.repeat(40_000)).await.err().context("a large value is stored")?;
    let mut places = vec![("a refused write".to_owned(), format!("{too_large:?}"))];
    for token in [&bob, &olga] {
        for path in [SUBSCRIBE, SUBSCRIBE_BY_NAME] {
            let answer = call(connect(&site, token).await?, path, subscription(&id, "db")).await;
            let refusal = answer.err().with_context(|| format!("{path} lets another user in"))?;
            places.push((path.to_owned(), format!("{refusal:?}")));
        }
    }
    for token in [&bob, &olga] {
        assert_eq!(Scheduler::start(&site, token, "db").await?.values, [""; 0]);
    }
    places.extend(shown(&site, &olga, &id).await?);
    let as_numbers = format!("{:?}", VALUE.as_bytes());
    for (place, text) in places {
        ensure!(!text.contains(VALUE) && !text.contains(&as_numbers), "{place}: {text}");
    }
    assert_eq!(Scheduler::start(&site, &ann, "db").await?.values, [VALUE]);
    Ok(())
}

#[harness::test]
async fn a_name_of_ones_own_does_not_open_another_users_framework() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let ann = add_user(&site, "ann", "framework:db").await?;
    let bob = add_user(&site, "bob", "framework:db").await?;
    let (first, _events) = call(connect(&site, &ann).await?, SUBSCRIBE, subscription("", "plain")).await?;
    let Some(Event::Subscribed(anns)) = v1::Event::decode(&*first)?.event else { anyhow::bail!("it is not active") };
    let _own = Scheduler::start(&site, &bob, "db").await?;
    let answer = call(connect(&site, &bob).await?, SUBSCRIBE_BY_NAME, subscription(&anns.framework_id, "db")).await;
    let refusal = answer.err().context("another user is let in")?;
    ensure!(format!("{refusal:?}").contains("the framework belongs to user:ann"), "{refusal:?}");
    Ok(())
}

#[harness::test]
async fn a_restore_brings_back_the_state_of_the_backup_and_keeps_that_of_later_frameworks() -> Result<()> {
    let site = ManualCluster::new()?;
    let mut master = site.found("").await?;
    let ann = add_user(&site, "ann", "framework:db").await?;
    let mut changed = Scheduler::start(&site, &ann, "changed").await?;
    let mut replaced = Scheduler::start(&site, &ann, "replaced").await?;
    changed.write("in the backup").await?;
    replaced.write("in the backup").await?;
    site.run("backup create file").await?;

    changed.write("later").await?;
    site.run("teardown replaced").await?;
    Scheduler::start(&site, &ann, "replaced").await?.write("later").await?;
    let mut new = Scheduler::start(&site, &ann, "new").await?;
    new.write("later").await?;
    master.signal(Signal::SIGTERM)?;
    master.ended().await?;
    site.run("backup restore file --master-dir master").await?;
    let _master = site.start("master", &format!("master --listen {} --secure", site.masters))?;

    for (name, before, value) in
        [("changed", changed, "in the backup"), ("replaced", replaced, "in the backup"), ("new", new, "later")]
    {
        let after = eventually(|| Scheduler::start(&site, &ann, name)).await?;
        assert_eq!(after.subscribed.framework_id, before.subscribed.framework_id, "{name}");
        assert_eq!(after.values, [value], "{name}");
    }
    Ok(())
}

#[harness::test]
async fn an_update_without_a_failover_timeout_keeps_that_of_a_named_framework() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let ann = add_user(&site, "ann", "framework:db").await?;
    let scheduler = Scheduler::start(&site, &ann, "db").await?;
    let info = v1::FrameworkInfo {
        id: scheduler.subscribed.framework_id.clone(),
        name: "db".to_owned(),
        roles: vec!["db".to_owned()],
        hostname: "updated".to_owned(),
        ..Default::default()
    };
    let session_id = scheduler.subscribed.session_id.clone();
    let request = v1::UpdateFrameworkRequest { session_id, framework: Some(info), ..Default::default() };
    call(scheduler.channel.clone(), "/proffer.v1.SchedulerService/UpdateFramework", request.encode_to_vec()).await?;
    let timeout = until("the list shows the update", async || {
        let request = v1::ListFrameworksRequest::default().encode_to_vec();
        let path = "/proffer.v1.OperatorService/ListFrameworks";
        let (answer, _) = call(scheduler.channel.clone(), path, request).await.ok()?;
        let listed = v1::ListFrameworksResponse::decode(&*answer).ok()?.frameworks.pop()?.info?;
        (listed.hostname == "updated").then_some(listed.failover_timeout_ms)
    })
    .await?;
    assert_eq!(timeout, Some(365 * 24 * 3_600_000));
    Ok(())
}
