//! Certificates are renewed, recovered and revoked, and their authority is replaced.

use crate::certificates::{
    MACHINES, Small, agent_machine, join_agent, json, kill, machine, running_task, start_lasting,
};
use anyhow::{Context, Result};
use e2e::cluster::manual::{ManualCluster, address, says};
use proffer_client::{credentials::Credential, requests::Sender, tls::Expected};
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

#[harness::test]
async fn certificates_are_renewed_and_recovered_after_all_have_expired() -> Result<()> {
    let flags = "--certificate-lifetime 8s";
    let Small { site, mut master, mut agent } = Small::start(flags).await?;
    let (_run, task) = start_lasting(&site).await?;
    let first = agent_machine(&site).await?;
    site.eventually(MACHINES, |list| {
        machine(list, "agent:").is_some_and(|now| now["expires_ms"] != first["expires_ms"])
    })
    .await?;

    kill(&mut agent).await?;
    site.eventually("status", |status| status.contains("certificates have expired: agent:")).await?;
    kill(&mut master).await?;
    let own = std::fs::read_to_string(site.home().join("master/security/membership.json"))?;
    let expires = serde_json::from_str::<serde_json::Value>(&own)?["expires_ms"].as_u64().unwrap();
    e2e::wait::until("the master's has expired too", || async {
        (proffer_client::datetime::now() > expires).then_some(())
    })
    .await?;

    let _master = site.found(flags).await?;
    let agent = site.agent("agent", "")?;
    says(&agent, "proffer ca recover").await?;
    site.run("ca recover").await?;
    site.connected(1).await.with_context(|| agent.printed())?;
    assert_eq!(running_task(&site).await?, task);
    Ok(())
}

#[harness::test]
async fn an_agent_that_was_off_for_too_long_comes_back_with_a_new_token() -> Result<()> {
    let Small { site, master: _master, mut agent } = Small::start("--certificate-lifetime 8s").await?;
    let (_run, task) = start_lasting(&site).await?;
    kill(&mut agent).await?;
    site.eventually("status", |status| status.contains("certificates have expired: agent:")).await?;
    let _agent = join_agent(&site, "agent").await?;
    site.connected(1).await?;
    assert_eq!(running_task(&site).await?, task);
    Ok(())
}

#[harness::test]
async fn the_authority_is_replaced_while_a_task_runs() -> Result<()> {
    let Small { site, master: _master, mut agent } = Small::start("").await?;
    let (_run, task) = start_lasting(&site).await?;
    let old_authority = site.run("ca show").await?;
    let old_token = site.run("user add joe --may view --quiet").await?;
    let old_certificate = std::fs::read(site.home().join("agent/security/certificate.pem"))?;

    site.run("ca replace").await?;
    site.eventually("status", |status| status.contains("still need a new certificate: 0)")).await?;
    site.run("ca retire").await?;
    assert!(!site.run("ca show").await?.contains(&old_authority));
    assert_eq!(site.run_as(&old_token, "agents").await?.code, Some(0));
    assert_eq!(site.run("run -- echo hello").await?, "hello");
    assert_eq!(running_task(&site).await?, task);

    kill(&mut agent).await?;
    std::fs::write(site.home().join("agent/security/certificate.pem"), old_certificate)?;
    says(&site.agent("agent", "")?, "no trusted authority has signed it").await
}

#[harness::test]
async fn withdrawing_its_token_cuts_an_agent_off() -> Result<()> {
    let Small { site, master: _master, agent } = Small::start("").await?;
    let token = agent_machine(&site).await?["token_id"].as_str().unwrap().to_owned();
    assert!(site.run(&format!("token withdraw {token}")).await?.ends_with("revoked: 1"));
    site.connected(0).await?;
    says(&agent, "was revoked, because an operator withdrew it").await
}

#[harness::test]
async fn an_agent_that_is_marked_gone_while_it_is_away_is_revoked_and_still_told() -> Result<()> {
    let Small { site, master: _master, mut agent } = Small::start("").await?;
    kill(&mut agent).await?;
    let id = json(&site, "agents").await?[0]["id"].as_str().unwrap().to_owned();
    site.run(&format!("agent gone {id}")).await?;
    site.eventually(MACHINES, |list| list.contains("its agent was marked gone")).await?;
    assert_eq!(site.agent("agent", "")?.ended().await?.code(), Some(3));
    Ok(())
}

#[harness::test]
async fn an_agent_that_joins_anew_at_once_needs_a_new_certificate() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let token = site.run("token create agent --quiet").await?;
    let _agent = site.agent("agent", &format!("--join-anew --join {token}"))?;
    // The agent's delay is random, so one round might miss the time before the revocation.
    for gone in 0..4 {
        site.connected(1).await?;
        let machines = site.run(MACHINES).await?;
        assert_eq!(machines.matches("its agent was marked gone").count(), gone, "{machines}");
        let agents = json(&site, "agents").await?;
        let present: Vec<_> = agents.as_array().unwrap().iter().filter(|agent| agent["state"] != "GONE").collect();
        assert_eq!(present.len(), 1, "{agents}");
        site.run(&format!("agent gone {}", present[0]["id"].as_str().unwrap())).await?;
    }
    Ok(())
}

#[harness::test]
async fn an_agent_cannot_register_under_the_id_of_another() -> Result<()> {
    let Small { site, master: _master, mut agent } = Small::start("").await?;
    let owner = agent_machine(&site).await?["principal"].as_str().unwrap().to_owned();
    // The master lists an agent before that has stored its id. One that has run a task has stored it.
    site.run("run -- true").await?;
    kill(&mut agent).await?;
    std::fs::remove_dir_all(site.home().join("agent/security"))?;
    let mut agent = join_agent(&site, "agent").await?;
    says(&agent, &format!("proffer token withdraw {owner}")).await?;
    site.run(&format!("token withdraw {owner}")).await?;
    kill(&mut agent).await?;
    let _agent = site.agent("agent", "")?;
    site.connected(1).await
}

#[harness::test]
async fn an_agent_with_a_new_address_gets_a_certificate_for_it_and_its_instances_follow() -> Result<()> {
    let site = ManualCluster::new()?;
    let marathon = address()?;
    let _master = site.found("").await?;
    let token = site.run("token create agent --quiet").await?;
    let mut agent = site.agent("agent", &format!("--hostname 127.0.0.5 --join {token}"))?;
    let service = site.run("token create service --quiet").await?;
    let _marathon = site.start("marathon", &format!("marathon --listen {marathon} --join {service}"))?;
    site.eventually("status", |status| status.contains("1 connected, 0 away\ntasks")).await?;
    let app = serde_json::json!({"id": "/web", "cmd": "exec sleep 600", "cpus": 0.1, "mem": 16});
    std::fs::write(site.home().join("web.json"), app.to_string())?;
    site.run(&format!("apply -f web.json --marathon {marathon}")).await?;
    let task =
        site.run("tasks --json").await.and_then(|tasks| Ok(serde_json::from_str::<serde_json::Value>(&tasks)?))?;
    let task = task[0]["id"].as_str().context("the task")?;

    kill(&mut agent).await?;
    let _agent = site.agent("agent", "--hostname 127.0.0.6")?;
    let has_moved = |shown: &str| shown.contains("127.0.0.6") && !shown.contains("127.0.0.5");
    site.eventually("token list --machines --json", has_moved).await?;
    let shown = site.eventually(&format!("app show /web --json --marathon {marathon}"), has_moved).await?;
    assert!(shown.contains(task), "{task} was replaced: {shown}");
    Ok(())
}

#[harness::test]
async fn a_refused_client_opens_a_new_connection_for_its_next_request() -> Result<()> {
    let Small { site, master: _master, agent: _agent } = Small::start("").await?;
    let token = site.run("user add ann --may view --quiet").await?.parse()?;
    // Each client has its own connections.
    let clients = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&clients);
    let sender = Sender::new(move || {
        counted.fetch_add(1, Ordering::Relaxed);
        reqwest::Client::builder().no_proxy()
    });
    let sender = sender.expecting(Expected::Master).with(Credential::of_token(token, "as ann"));
    let url = format!("http://{}/metrics", site.masters).parse()?;
    let status =
        async || anyhow::Ok(sender.send(&reqwest::Method::GET, &url, |request| request).await?.status().as_u16());
    assert_eq!((status().await?, status().await?, clients.load(Ordering::Relaxed)), (200, 200, 1));
    site.run("user remove ann").await?;
    assert_eq!((status().await?, status().await?, clients.load(Ordering::Relaxed)), (401, 401, 2));
    Ok(())
}
