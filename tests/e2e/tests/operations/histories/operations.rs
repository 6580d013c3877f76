//! What users and operators ask for, and what each request changes in the model.

use super::{
    History,
    model::{ABSENT, Change, Job, Model, Outcome, Owner, STOPPED, Undo},
    note,
};
use crate::operations::cluster::PROGRAMS;
use anyhow::{Result, ensure};
use proffer_client::datetime::now;
use serde_json::{Value, json};

pub(super) const DOCKER: &str = "DOCKER_HOST=unix:///home/ann/docker.sock docker";

/// The name of the secret's value in the model.
pub(super) const SECRET: &str = "the secret";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum App {
    /// Visitors use it, so no operation may take it down.
    Web,
    Container,
    /// It has a volume.
    Database,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Quality {
    Good,
    Crashing,
    Unhealthy,
    TooLarge,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JobVerb {
    Hold,
    Release,
    Cancel,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum ContainerVerb {
    Run,
    Create,
    Stop,
    Start,
    Remove,
}

#[derive(Debug)]
pub(super) enum Operation {
    Apply {
        app: App,
        quality: Quality,
        instances: u64,
    },
    /// Changes a variable.
    Update(App),
    Scale(App, u64),
    Restart(App),
    RollBack(App),
    Remove(App),
    KillTask(App),
    SetSecret,
    Drain(&'static str),
    Maintain(&'static str),
    Reactivate(&'static str),
    Submit {
        elements: u64,
        seconds: u64,
    },
    /// The administrator submits a job with the name of the user's latest one.
    SubmitSameName,
    /// Changes the user's latest job, by its name.
    ChangeJob(JobVerb),
    /// The number chooses the container.
    Container(ContainerVerb, u64),
    /// Sets or removes a limit of the role of jobs.
    LimitJobs(bool),
}

struct Request {
    line: String,
    changes: Vec<Change>,
    /// The job that it submits.
    job: Option<Job>,
}

impl App {
    pub(super) const ALL: [Self; 3] = [Self::Web, Self::Container, Self::Database];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Web => "web",
            Self::Container => "box",
            Self::Database => "db",
        }
    }

    pub(super) fn id(self) -> String {
        format!("/shop/{}", self.name())
    }

    pub(super) const fn instances_min(self) -> u64 {
        if matches!(self, Self::Web) { 2 } else { 1 }
    }

    pub(super) const fn instances_max(self) -> u64 {
        if matches!(self, Self::Database) { 1 } else { 3 }
    }

    /// The names of its release and of its number of instances in the model.
    pub(super) fn release_name(self) -> String {
        format!("the release of {}", self.id())
    }

    pub(super) fn count_name(self) -> String {
        format!("the number of instances of {}", self.id())
    }

    fn definition(self, release: &str, quality: Quality, instances: u64) -> Value {
        let mut app = json!({
            "id": self.id(),
            "cmd": format!("exec sh {PROGRAMS}/serve {PROGRAMS}/rows"),
            "instances": instances,
            "cpus": if quality == Quality::TooLarge { 50.0 } else { 0.1 },
            "mem": 32,
            "env": {"RELEASE": release, "SECRET": {"secret": "setting"}},
            "secrets": {"setting": {"source": "secret:/shop/setting"}},
            "labels": {"HAPROXY_0_VHOST": format!("{}.test", self.name()), "PROFFER_DRAIN_SECONDS": "4"},
            "healthChecks": [{"protocol": "HTTP", "intervalSeconds": 3, "delaySeconds": 1, "gracePeriodSeconds": 25}],
        });
        match self {
            Self::Web => {}
            Self::Container => {
                let programs = json!({"containerPath": PROGRAMS, "hostPath": PROGRAMS, "mode": "RO"});
                app["networks"] = json!([{"mode": "container/bridge"}]);
                app["env"]["CONTAINER_PORT"] = "8000".into();
                app["container"] = json!({
                    "docker": {"image": "busybox"}, "portMappings": [{"containerPort": 8000}], "volumes": [programs],
                });
            }
            Self::Database => {
                let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
                app["env"]["DATA"] = "data".into();
                app["container"] = json!({"type": "MESOS", "volumes": [volume]});
            }
        }
        app
    }
}

impl Quality {
    /// The beginning of the names of such releases, which tells the program how to behave.
    pub(super) const fn prefix(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Crashing => "crashing",
            Self::Unhealthy => "unhealthy",
            Self::TooLarge => "large",
        }
    }
}

impl ContainerVerb {
    pub(super) const ALL: [Self; 6] = [Self::Run, Self::Run, Self::Create, Self::Stop, Self::Start, Self::Remove];

    fn request(self, name: &str) -> Request {
        let container = format!("--init --restart unless-stopped --name {name} busybox sleep 1d");
        let (words, state) = match self {
            Self::Run => (format!("run -d {container}"), "running"),
            Self::Create => (format!("create {container}"), STOPPED),
            Self::Stop => (format!("stop -t 1 {name}"), STOPPED),
            Self::Start => (format!("start {name}"), "running"),
            Self::Remove => (format!("rm -f {name}"), ABSENT),
        };
        Request::of(format!("{DOCKER} {words}")).changes(name.to_owned(), state)
    }
}

impl Request {
    fn of(line: String) -> Self {
        Self { line, changes: Vec::new(), job: None }
    }

    fn changes(mut self, name: String, value: &str) -> Self {
        self.changes.push(Change { name, value: Some(value.to_owned()), undone_by: Vec::new() });
        self
    }
}

impl Operation {
    /// `flags` are for the changes of apps. None: there is nothing to change.
    fn request(&self, model: &mut Model, flags: &str) -> Option<Request> {
        let of_app = |verb: &str, app: &App, rest: &str| Request::of(format!("proffer app {verb} {} {rest}", app.id()));
        Some(match self {
            Self::Apply { app, quality, instances } => {
                let release = model.unique(quality.prefix());
                let definition = app.definition(&release, *quality, *instances);
                let request = Request::of(format!("echo '{definition}' | proffer apply -f - {flags}"));
                let mut request =
                    request.changes(app.release_name(), &release).changes(app.count_name(), &instances.to_string());
                for change in &mut request.changes {
                    change.undone_by = vec![Undo::RollBack(app.id()), Undo::SetSecret];
                }
                request
            }
            Self::Update(app) => {
                let release = model.unique(Quality::Good.prefix());
                let request = of_app("update", app, &format!("env.RELEASE={release} cpus=0.1 {flags}"));
                let change =
                    Change { name: app.release_name(), value: Some(release), undone_by: vec![Undo::SetSecret] };
                Request { changes: vec![change], ..request }
            }
            Self::Scale(app, count) => {
                of_app("scale", app, &format!("{count} {flags}")).changes(app.count_name(), &count.to_string())
            }
            Self::Restart(app) => of_app("restart", app, flags),
            Self::RollBack(app) => {
                let changes = vec![Change { name: app.release_name(), value: None, undone_by: Vec::new() }];
                Request { changes, ..of_app("rollback", app, flags) }
            }
            Self::Remove(app) => {
                of_app("rm", app, "--no-wait").changes(app.release_name(), ABSENT).changes(app.count_name(), ABSENT)
            }
            Self::KillTask(app) => {
                let first = format!("proffer app show {} | grep -om 1 '^shop_[^ ]*'", app.id());
                Request::of(format!("task=$({first}) && proffer kill $task"))
            }
            Self::SetSecret => {
                let value = model.unique("value");
                let request = Request::of(format!("echo {value} | proffer secret set /shop/setting - {flags}"));
                request.changes(SECRET.to_owned(), &value)
            }
            Self::Drain(node) => Request::of(format!("proffer agent drain {node}")),
            Self::Maintain(node) => Request::of(format!("proffer maintenance schedule {node} --in 3s --for 15s")),
            Self::Reactivate(node) => Request::of(format!("proffer agent reactivate {node}")),
            Self::Submit { elements, seconds } => submission(new_job(model, *elements), *seconds),
            Self::SubmitSameName => {
                let name = model.jobs.iter().rfind(|job| job.owner == Owner::User)?.name.clone();
                if !model.shared_job_names.insert(name.clone()) {
                    return None;
                }
                submission(Job { name, owner: Owner::Admin, ..new_job(model, 1) }, 8)
            }
            Self::ChangeJob(verb) => {
                let job = model.jobs.iter_mut().rfind(|job| job.owner == Owner::User)?;
                job.is_cancelled |= *verb == JobVerb::Cancel;
                Request::of(format!("proffer job {} {}", format!("{verb:?}").to_lowercase(), job.name))
            }
            Self::Container(verb, number) => {
                let name = format!("container{number}");
                model.containers.insert(name.clone());
                verb.request(&name)
            }
            Self::LimitJobs(true) => Request::of("proffer role set jobs --limit cpus:1".to_owned()),
            Self::LimitJobs(false) => Request::of("proffer role set jobs --no-limit".to_owned()),
        })
    }

    fn undo(&self) -> Option<Undo> {
        match self {
            Self::RollBack(app) => Some(Undo::RollBack(app.id())),
            Self::SetSecret => Some(Undo::SetSecret),
            _ => None,
        }
    }

    const fn is_users(&self) -> bool {
        matches!(self, Self::Submit { .. } | Self::ChangeJob(_) | Self::Container(..))
    }
}

fn new_job(model: &mut Model, elements: u64) -> Job {
    let mark = model.unique("job");
    Job { name: mark.clone(), mark, owner: Owner::User, elements, outcome: Outcome::Unknown, is_cancelled: false }
}

fn submission(job: Job, seconds: u64) -> Request {
    let array = if job.elements > 1 { format!("--array 0-{}", job.elements - 1) } else { String::new() };
    let command = format!("sh {PROGRAMS}/work {PROGRAMS}/work.log {} {seconds}", job.mark);
    let request = Request::of(format!("proffer job submit -J {} -c 0.3 --mem 32 {array} -- {command}", job.name));
    Request { job: Some(job), ..request }
}

impl History {
    /// Sends an operation once, and records what its answer says about its changes.
    pub(super) async fn operate(&self, operation: &Operation, is_forced: bool) -> Result<Outcome> {
        // A user forces about every second change.
        let flags = if is_forced || now().is_multiple_of(2) { "--no-wait --force" } else { "--no-wait" };
        let Some(request) = operation.request(&mut self.model.borrow_mut(), flags) else { return Ok(Outcome::Refused) };
        let shell = if operation.is_users() { &self.user } else { &self.admin };
        let began = now();
        let quoted = request.line.replace('\'', r"'\''");
        let ran = shell.attempt(&format!("timeout -k 5 100 bash -c '{quoted}'")).await?;
        let is_run = matches!(operation, Operation::Container(ContainerVerb::Run, _));
        let creates = is_run || matches!(operation, Operation::Container(ContainerVerb::Create, _));
        let outcome = match ran.code {
            Some(0) => Outcome::Done,
            _ if ran.errors.contains("is being changed by") => Outcome::Refused,
            _ if creates && ran.errors.contains("is already in use by") => Outcome::Refused,
            // A restore may come between the two requests of a `docker run`.
            _ if !is_run && ran.errors.contains("cannot tell whether container") => Outcome::Refused,
            _ => Outcome::Unknown,
        };
        let values: Vec<_> = request.changes.iter().filter_map(|change| change.value.as_deref()).collect();
        note(format_args!(
            "{operation:?} {values:?} {flags}, after {} ms: {outcome:?} {:.200}",
            now() - began,
            ran.errors
        ));
        let mut model = self.model.borrow_mut();
        for mut change in request.changes {
            if creates && outcome != Outcome::Refused {
                model.creations.push((change.name.clone(), began..now()));
            }
            // A `docker run` that fails halfway may leave its container in any state.
            change.value.take_if(|_| outcome == Outcome::Unknown && matches!(operation, Operation::Container(..)));
            model.write(change, began..now(), outcome);
        }
        if let Some(undo) = operation.undo() {
            model.undo(undo, now(), outcome);
        }
        model.jobs.extend(request.job.map(|job| Job { outcome, ..job }));
        Ok(outcome)
    }

    /// Forces an operation until it is acknowledged.
    pub(super) async fn insist(&self, operation: &Operation) -> Result<()> {
        self.repeat(async || {
            ensure!(self.operate(operation, true).await? == Outcome::Done, "{operation:?} keeps failing");
            Ok(())
        })
        .await
    }
}
