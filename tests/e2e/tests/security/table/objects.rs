//! The things of another user that the requests are about. They are made anew after a request has changed them.

use super::{Case, calls};
use crate::security::{
    client::{Client, call},
    cluster::{Cluster, Role},
    support::{output, task_user, words},
};
use anyhow::{Context, Result, bail};
use e2e::{process::Process, wait::until};
use proffer_proto::v1;
use prost::Message;
use serde_json::{Value, json};
use tokio::process::Command;
use tonic::{Streaming, transport::Channel};

/// The other user. The names of all their things contain this.
pub(super) const OWNER: &str = "somebody";

/// A framework that is subscribed until this is dropped.
pub(super) struct Session {
    pub(super) framework: String,
    pub(super) id: String,
    _events: Streaming<Vec<u8>>,
}

impl Session {
    pub(super) async fn open(channel: Channel, name: &str) -> Result<Self> {
        let request = calls::subscription("", name).encode_to_vec();
        let (first, events) = call(channel, "/proffer.v1.SchedulerService/Subscribe", request).await?;
        let Some(v1::event::Event::Subscribed(subscribed)) = v1::Event::decode(&*first)?.event else {
            bail!("the first event is another one");
        };
        Ok(Self { framework: subscribed.framework_id, id: subscribed.session_id, _events: events })
    }
}

/// A running task, as the master knows it.
#[derive(Default)]
pub(super) struct Task {
    pub(super) framework: String,
    pub(super) id: String,
    pub(super) agent: String,
}

impl Task {
    /// Waits for a running task whose description contains this text.
    async fn find(cluster: &Cluster, part: &str) -> Result<Self> {
        let find = async || {
            let tasks: Vec<Value> = serde_json::from_str(&cluster.site.run("tasks --json").await.ok()?).ok()?;
            let is_it = |task: &&Value| task.to_string().contains("RUNNING") && task.to_string().contains(part);
            let [framework, id, agent] =
                ["framework_id", "id", "agent_id"].map(|name| text(&tasks.iter().find(is_it)?[name]).ok());
            Some(Self { framework: framework?, id: id?, agent: agent? })
        };
        until("the task runs", find).await
    }
}

/// A group in marathon-lite with the app `app`, the pod `pod`, and the app `waiting`, whose deployment never ends.
#[derive(Default)]
pub(super) struct Group {
    /// Its path, without the first slash.
    pub(super) path: String,
    pub(super) version: String,
    pub(super) app_version: String,
    pub(super) pod_version: String,
    pub(super) deployment: String,
    pub(super) running: Task,
    pub(super) instance: String,
}

pub(super) struct Objects {
    pub(super) session: Session,
    /// A running task, of another framework than the session.
    pub(super) task: Task,
    /// The token of a viewer, which nothing else needs.
    pub(super) spare_token: String,
    pub(super) signing_request: String,
    pub(super) group: Group,
    pub(super) job: String,
    pub(super) job_task: Task,
    /// Where nobody listens for marathon-lite's events.
    pub(super) callback: String,
    token: String,
    owner: Client,
    /// The framework of the task.
    runner: Option<Process>,
    /// Makes names unique.
    made: usize,
}

impl Objects {
    pub(super) async fn create(cluster: &Cluster) -> Result<Self> {
        harness::require!(Program("openssl"));
        let token = cluster.add_user(OWNER, &format!("--may developer --unix-user {}", task_user()?)).await?;
        let owner = Client::of_token(&token)?;
        let request = "req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key.pem -subj /CN=new";
        let mut openssl = Command::new("openssl");
        let mut objects = Self {
            session: Session::open(owner.channel(cluster.address(Role::Master)).await?, OWNER).await?,
            task: Task::default(),
            spare_token: cluster.add_user("spare", "--may viewer").await?,
            signing_request: output(openssl.args(request.split(' ')).current_dir(cluster.site.home())).await?,
            group: Group::default(),
            job: String::new(),
            job_task: Task::default(),
            callback: format!("http://{}/", e2e::cluster::manual::address()?),
            token,
            owner,
            runner: None,
            made: 0,
        };
        let role = v1::UpdateRoleRequest { role: OWNER.to_owned(), weight_milli: Some(2000), ..Default::default() };
        let channel = cluster.administrator.channel(cluster.address(Role::Master)).await?;
        call(channel, "/proffer.v1.OperatorService/UpdateRole", role.encode_to_vec()).await?;
        objects.start_task(cluster).await?;
        objects.deploy(cluster).await?;
        objects.store_values(cluster).await?;
        objects.submit(cluster).await?;
        cluster.site.eventually("top apps --json", |measured| measured.contains(OWNER)).await?;
        Ok(objects)
    }

    /// Makes anew what a request has changed.
    pub(super) async fn restore(&mut self, cluster: &Cluster, case: &Case) -> Result<()> {
        self.made += 1;
        match (case.role, case.route.path.rsplit('/').next().unwrap_or_default()) {
            (Role::Master, "KillTask" | "kill") => self.start_task(cluster).await,
            (Role::Master, "Subscribe" | "HandOver" | "TeardownFramework" | "teardown") => {
                self.session = Session::open(self.owner.channel(cluster.address(Role::Master)).await?, OWNER).await?;
                Ok(())
            }
            (Role::Marathon, "leader" | "eventSubscriptions" | "release") => Ok(()),
            (Role::Marathon, _)
                if ["/v2/secrets", "/v2/configs"].iter().any(|one| case.route.path.starts_with(one)) =>
            {
                self.store_values(cluster).await
            }
            (Role::Marathon, _) => {
                let old = cluster.at(Role::Marathon, "/v2/groups/?force=true");
                cluster.administrator.ask("DELETE", &old, &Value::Null).await?;
                self.deploy(cluster).await
            }
            (Role::Batch, _) => self.submit(cluster).await,
            _ => Ok(()),
        }
    }

    async fn start_task(&mut self, cluster: &Cluster) -> Result<()> {
        let name = format!("{OWNER}-{}", self.made);
        let site = &cluster.site;
        let arguments = words(&format!("run --name {name} -- sleep 1000"));
        let environment = [site.environment(), vec![("PROFFER_TOKEN".to_owned(), self.token.clone())]].concat();
        self.runner = Some(Process::start_with("run", site.home(), site.binary(), &arguments, &environment)?);
        self.task = Task::find(cluster, &name).await?;
        Ok(())
    }

    async fn deploy(&mut self, cluster: &Cluster) -> Result<()> {
        let path = format!("{OWNER}-{}", self.made);
        let at = |path: &str| cluster.at(Role::Marathon, path);
        let app = self.owner.ask("POST", &at("/v2/apps"), &app(&format!("/{path}/app"))).await?;
        let pod = self.owner.ask("POST", &at("/v2/pods"), &pod(&format!("/{path}/pod"))).await?;
        let too_large = json!({"id": format!("/{path}/waiting"), "cmd": "true", "cpus": 1000, "portDefinitions": []});
        let waiting = self.owner.ask("POST", &at("/v2/apps"), &too_large).await?;
        let find = async |page: String, pointer: &str| {
            until(&page, async || text(self.owner.get(&at(&page)).await.ok()?.pointer(pointer)?).ok()).await
        };
        let task = find(format!("/v2/apps/{path}/app/tasks"), "/tasks/0/id").await?;
        self.group = Group {
            version: find(format!("/v2/groups/{path}"), "/version").await?,
            app_version: text(&app["version"])?,
            pod_version: text(&pod["version"])?,
            deployment: text(&waiting["deployments"][0]["id"])?,
            running: Task::find(cluster, &task).await?,
            instance: find(format!("/v2/pods/{path}/pod::status"), "/instances/0/id").await?,
            path,
        };
        Ok(())
    }

    /// A secret and a configuration file, each with a version to roll back to.
    async fn store_values(&self, cluster: &Cluster) -> Result<()> {
        for (kind, value) in [("secrets", "1"), ("secrets", "2"), ("configs", "1"), ("configs", "2")] {
            let address = cluster.at(Role::Marathon, &format!("/v2/{kind}/{OWNER}/value"));
            self.owner.ask("PUT", &address, &json!({"value": value})).await?;
        }
        Ok(())
    }

    async fn submit(&mut self, cluster: &Cluster) -> Result<()> {
        let job = json!({"name": OWNER, "command": ["sleep", "1000"], "cpus": 0.1, "mem": 32});
        self.job = self.owner.ask("POST", &cluster.at(Role::Batch, "/v1/jobs"), &job).await?["id"].to_string();
        let page = cluster.at(Role::Batch, &format!("/v1/jobs/{}", self.job));
        let is_running = |job: &Value| job["state"].as_str().is_some_and(|state| state.eq_ignore_ascii_case("running"));
        until("the job runs", async || self.owner.get(&page).await.ok().filter(is_running)).await?;
        self.job_task = Task::find(cluster, &format!(r#""proffer.job":"{}""#, self.job)).await?;
        Ok(())
    }
}

/// The definition of a small app that names no user.
pub(super) fn app(id: &str) -> Value {
    json!({"id": id, "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": []})
}

/// The definition of a small pod that names no user.
pub(super) fn pod(id: &str) -> Value {
    let exec = json!({"command": {"shell": "exec sleep 1000"}});
    json!({"id": id, "containers": [{"name": "main", "resources": {"cpus": 0.1, "mem": 32}, "exec": exec}]})
}

fn text(value: &Value) -> Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("{value} is no text"))
}
