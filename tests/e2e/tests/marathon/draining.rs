//! Instances are taken out of use before they are asked to end.

use anyhow::{Context, Result};
use e2e::{
    cluster::{Plan, running::Running},
    roles::marathon::{Api, Marathon},
    wait::until,
};
use proffer_proto::v1::{AgentDuty, DrainAgentRequest};
use serde_json::{Value, json};
use std::{
    fs::{self, File, OpenOptions, Permissions},
    io::Write,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// A service that answers questions left in a directory, and notes there when it is asked to end.
struct Service {
    api: Api,
    home: PathBuf,
}

impl Service {
    async fn start(api: Api, home: &Path) -> Result<Self> {
        let home = home.join("service");
        fs::create_dir(&home)?;
        // It runs as nobody.
        fs::set_permissions(&home, Permissions::from_mode(0o777))?;
        File::create(home.join("evidence"))?.set_permissions(Permissions::from_mode(0o666))?;
        let cmd = format!(
            "cd {}; trap 'echo $MESOS_TASK_ID is asked to end >> evidence; exit' TERM; \
             while true; do mv $MESOS_TASK_ID.question $MESOS_TASK_ID.answer 2>/dev/null; sleep 0.05; done",
            home.display()
        );
        let labels = json!({"PROFFER_DRAIN_SECONDS": "3600"});
        api.post("/v2/apps", &json!({"id": "/service", "cmd": cmd, "cpus": 0.1, "mem": 16, "labels": labels})).await?;
        Ok(Self { api, home })
    }

    /// Its only instance, once no deployment is under way.
    async fn instance(&self) -> Result<String> {
        self.api.settles().await?;
        let tasks = self.api.tasks("/service").await?;
        assert_eq!(tasks.len(), 1, "{tasks:?}");
        Ok(tasks[0]["id"].as_str().context("an id")?.to_owned())
    }

    /// Waits until an instance is being killed, and sees that it serves on.
    async fn serves_on(&self, task: &str) -> Result<()> {
        let is_killed = |tasks: &Value| {
            let mut tasks = tasks["tasks"].as_array()?.iter();
            tasks.any(|one| one["id"] == task && one["state"] == "TASK_KILLING").then_some(())
        };
        self.api.shows("it is being killed", "/v2/tasks", is_killed).await?;
        let answer = self.home.join(format!("{task}.answer"));
        fs::write(self.home.join(format!("{task}.question")), "")?;
        until("it answers", || async { fs::remove_file(&answer).ok() }).await
    }

    /// Says what a load balancer says when nobody uses an instance any more.
    async fn is_taken_out(&self, task: &str) -> Result<()> {
        let mut evidence = OpenOptions::new().append(true).open(self.home.join("evidence"))?;
        writeln!(evidence, "{task} is taken out of use")?;
        self.api.post(&format!("/v2/tasks/{task}/drained"), &Value::Null).await?;
        Ok(())
    }
}

#[harness::test]
async fn whoever_ends_an_instance_it_serves_until_load_balancers_have_taken_it_out() -> Result<()> {
    let mut cluster = Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]").start().await?;
    let home = cluster.directory.path().to_owned();
    let marathon = Marathon::start("marathon", &home, cluster.binary(), &cluster.address, &[]).await?;
    let service = Service::start(marathon.api.clone(), &home).await?;
    let first = service.instance().await?;
    marathon.api.put("/v2/apps/service", &json!({"env": {"VERSION": "2"}})).await?;
    service.serves_on(&first).await?;
    service.is_taken_out(&first).await?;
    let second = service.instance().await?;

    let agent = cluster.list_agents().await?.first().context("an agent")?.id.clone();
    let request = DrainAgentRequest { agent_id: agent, ..DrainAgentRequest::default() };
    cluster.operator().await?.drain_agent(request).await.context("drain")?;
    service.serves_on(&second).await?;
    // When the agent is back it is told again to end its tasks, which hurries nobody.
    cluster.restart_agent(0).await?;
    cluster.connected().await?;
    service.serves_on(&second).await?;
    service.is_taken_out(&second).await?;
    until("the agent is drained", || async {
        let agents = cluster.list_agents().await.ok()?;
        agents.iter().all(|agent| agent.duty() == AgentDuty::Drained).then_some(())
    })
    .await?;

    let expected: String =
        [first, second].iter().map(|task| format!("{task} is taken out of use\n{task} is asked to end\n")).collect();
    assert_eq!(fs::read_to_string(home.join("service/evidence"))?, expected);
    Ok(())
}
