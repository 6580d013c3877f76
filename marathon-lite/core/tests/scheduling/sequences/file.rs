//! The user's file: a database on a volume, a migration, and a web app behind the load balancer.

use super::program::{Part, Program, Quality};
use crate::world::path;
use marathon_lite_core::app::PathId;
use serde_json::{Value, json};

pub(super) const GROUP: &str = "/shop";
pub(super) const DATABASE: &str = "/shop/db";
pub(super) const MIGRATION: &str = "/shop/migrate";
pub(super) const PASSWORD: &str = "/shop/password";
/// A configuration file with code of the web app.
pub(super) const CODE: &str = "/shop/code";
pub(super) const HOST_NAME: &str = "shop.test";

/// How the web app is defined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Variant {
    Plain,
    /// Its only instance must stop before the next one can start.
    FixedPort,
    Pod,
    Canary,
    EveryAgent,
    RollbackOnFailure,
}

impl Variant {
    pub(super) const ALL: [Self; 6] =
        [Self::Plain, Self::FixedPort, Self::Pod, Self::Canary, Self::EveryAgent, Self::RollbackOnFailure];

    /// The usual number of web instances.
    pub(super) const fn instances(self) -> u32 {
        match self {
            Self::FixedPort => 1,
            _ => 2,
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct File {
    pub(super) variant: Variant,
    pub(super) database: Program,
    pub(super) migration: Program,
    pub(super) web: Program,
    pub(super) api: Option<Program>,
    /// How often the web app was renamed.
    pub(super) renames: u32,
    /// None: the file leaves the number of web instances as it is.
    pub(super) instances: Option<u32>,
    /// Whether the database and the migration say that they have one instance.
    pub(super) names_all_counts: bool,
}

impl File {
    pub(super) const fn new(variant: Variant) -> Self {
        let quality = Quality::Good;
        Self {
            variant,
            database: Program { part: Part::Database, version: 0, quality },
            migration: Program { part: Part::Migration, version: 0, quality },
            web: Program { part: Part::Web, version: 0, quality },
            api: None,
            renames: 0,
            instances: Some(variant.instances()),
            names_all_counts: false,
        }
    }

    pub(super) fn web_id(&self) -> PathId {
        path(&format!("/shop/site/web{}", self.renames))
    }

    pub(super) fn programs(&self) -> impl Iterator<Item = Program> + use<> {
        [self.database, self.migration, self.web].into_iter().chain(self.api)
    }

    /// The body of `proffer apply`.
    pub(super) fn documents(&self) -> Value {
        let mut site = json!({"id": "/shop/site", "dependencies": [MIGRATION], "apps": []});
        let mut pods = Vec::new();
        if self.variant == Variant::Pod {
            pods.push(self.web_pod());
        } else {
            site["apps"] = json!([self.web_app()]);
        }
        let mut apps = vec![self.database_app(), self.migration_app()];
        if self.names_all_counts {
            for app in &mut apps {
                app["instances"] = 1.into();
            }
        }
        apps.extend(self.api.map(api_app));
        json!({"groups": [{"id": GROUP, "apps": apps, "groups": [site]}], "pods": pods})
    }

    fn database_app(&self) -> Value {
        let mut app = service(DATABASE, self.database);
        let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
        app["container"] = json!({"type": "MESOS", "volumes": [volume]});
        app
    }

    fn migration_app(&self) -> Value {
        let mut app = json!({
            "id": MIGRATION, "cmd": self.migration.to_string(), "cpus": 0.1, "mem": 16,
            "runOnce": true, "dependencies": [DATABASE],
        });
        add_password(&mut app, "env");
        app
    }

    fn web_app(&self) -> Value {
        let mut app = service(self.web_id().as_str(), self.web);
        add_password(&mut app, "env");
        add_code(&mut app, "env");
        app["labels"] = json!({"HAPROXY_0_VHOST": HOST_NAME});
        app["instances"] = self.instances.into();
        match self.variant {
            Variant::Plain | Variant::Pod => {}
            Variant::FixedPort => {
                app["requirePorts"] = true.into();
                app["portDefinitions"] = json!([{"port": 31_000}]);
                app["constraints"] = json!([["hostname", "IS", "10.0.0.1"]]);
            }
            Variant::Canary => {
                app["upgradeStrategy"] = json!({"canarySteps": [{"instances": 1, "waitForPromotion": true}]});
            }
            Variant::EveryAgent => app["everyAgent"] = true.into(),
            Variant::RollbackOnFailure => {
                app["upgradeStrategy"] = json!({"progressDeadlineSeconds": 20, "rollbackOnFailure": true});
            }
        }
        app
    }

    fn web_pod(&self) -> Value {
        let command = json!({"command": {"shell": self.web.to_string()}});
        let container = json!({"name": "web", "exec": command, "resources": {"cpus": 0.1, "mem": 32}});
        let mut pod = json!({"id": self.web_id().as_str(), "containers": [container]});
        pod["scheduling"] = json!({"backoff": {"backoffFactor": 2, "maxLaunchDelay": 30}});
        if let Some(instances) = self.instances {
            pod["scaling"] = json!({"kind": "fixed", "instances": instances});
        }
        add_password(&mut pod, "environment");
        add_code(&mut pod, "environment");
        pod
    }
}

fn api_app(program: Program) -> Value {
    let mut app = service("/shop/api", program);
    app["labels"] = json!({"HAPROXY_0_VHOST": HOST_NAME, "HAPROXY_0_PATH": "/api"});
    app
}

/// The launch delay grows fast, so that a crash loop costs few steps.
fn service(id: &str, program: Program) -> Value {
    json!({
        "id": id, "cmd": program.to_string(), "cpus": 0.1, "mem": 16,
        "healthChecks": [{"protocol": "TCP", "intervalSeconds": 1}], "backoffFactor": 2, "maxLaunchDelaySeconds": 30,
    })
}

fn add_password(definition: &mut Value, variables: &str) {
    definition["secrets"] = json!({"password": {"source": format!("secret:{PASSWORD}")}});
    definition[variables] = json!({"PASSWORD": {"secret": "password"}});
}

fn add_code(definition: &mut Value, variables: &str) {
    definition["secrets"]["code"] = json!({"source": format!("config:{CODE}")});
    definition[variables]["CODE"] = json!({"secret": "code"});
}
