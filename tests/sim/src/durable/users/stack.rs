//! The file of a stack: a database on a volume, a migration, and a web app that needs both.

use crate::{agents::executors::PLAN_VARIABLE, kernel::rng::SeededRng};
use serde_json::{Value, json};
use std::fmt;

pub(crate) const GROUP: &str = "/stack";
pub(crate) const DATABASE: &str = "/stack/db";
pub(crate) const MIGRATION: &str = "/stack/migrate";
pub(crate) const PASSWORD: &str = "/stack/password";

/// How a program behaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quality {
    Good,
    Crashing,
    /// It never passes a health check, and never ends.
    Hanging,
    /// It passes its trial first.
    CrashingLate,
}

/// One version of the program of an app. Its command has both numbers, so the checker can read them from a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Program {
    pub(crate) quality: Quality,
    /// The number of the request that has first asked for it.
    pub(crate) version: u64,
    /// The version of the migration that it needs, or 0.
    pub(crate) needs: u64,
}

/// What the user applies.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Stack {
    pub(crate) database: Program,
    pub(crate) migration: Program,
    pub(crate) web: Program,
    /// The number in the name of the web app.
    pub(crate) renames: u32,
    pub(crate) instances: u32,
    /// The upgrade strategy of the web app.
    pub(crate) strategy: Value,
    /// Whether this is the correct file that the user applies after the faults.
    pub(crate) is_repair: bool,
}

impl Quality {
    pub(crate) fn draw(rng: &mut SeededRng) -> Self {
        match rng.below(6) {
            0 => Self::Crashing,
            1 => Self::Hanging,
            2 => Self::CrashingLate,
            _ => Self::Good,
        }
    }
}

impl Program {
    /// The version and the needed migration in the command of a task.
    pub(crate) fn numbers_in(command: &str) -> Option<(u64, u64)> {
        let mut words = command.split(' ').skip(1);
        Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?))
    }

    /// What the simulated executor does with it.
    const fn plan(self, is_migration: bool) -> &'static str {
        match self.quality {
            Quality::Good if is_migration => "run 2000 0",
            Quality::Good | Quality::Hanging => "stay",
            Quality::Crashing => "run 300 1",
            Quality::CrashingLate => "run 20000 1",
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = match self.quality {
            Quality::Good => "serve",
            Quality::CrashingLate => "serve-briefly",
            Quality::Crashing => "crash",
            Quality::Hanging => "hang",
        };
        write!(f, "{word} {} {}", self.version, self.needs)
    }
}

impl Stack {
    /// A stack whose programs are all new and good.
    pub(crate) fn good(version: u64) -> Self {
        let program = Program { quality: Quality::Good, version, needs: 0 };
        Self {
            database: program,
            migration: program,
            web: Program { needs: version, ..program },
            renames: 0,
            instances: 2,
            strategy: json!({}),
            is_repair: false,
        }
    }

    pub(crate) fn web_id(&self) -> String {
        format!("{GROUP}/web{}", self.renames)
    }

    /// Each app with its program and its number of instances.
    pub(crate) fn apps(&self) -> [(String, Program, u32); 3] {
        [
            (DATABASE.to_owned(), self.database, 1),
            (MIGRATION.to_owned(), self.migration, 1),
            (self.web_id(), self.web, self.instances),
        ]
    }

    pub(crate) fn draw_strategy(&mut self, rng: &mut SeededRng) {
        self.strategy = match rng.below(8) {
            0 => json!({"canarySteps": [{"instances": 1, "waitForPromotion": true}]}),
            1 => json!({"canarySteps": [{"instances": 1, "pauseSeconds": 5}], "progressDeadlineSeconds": 20}),
            2 => json!({"progressDeadlineSeconds": 15, "rollbackOnFailure": true}),
            3 => json!({"minimumHealthCapacity": 0, "maximumOverCapacity": 0}),
            4 => json!({"minHealthySeconds": 2}),
            _ => json!({}),
        };
    }

    /// The body of `proffer apply`.
    pub(crate) fn documents(&self) -> Value {
        json!({"groups": [{"id": GROUP, "apps": [self.database_app(), self.migration_app(), self.web_app()]}]})
    }

    fn database_app(&self) -> Value {
        let mut app = service(DATABASE, self.database);
        let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
        app["container"] = json!({"type": "MESOS", "volumes": [volume]});
        app["unreachableStrategy"] = "disabled".into();
        add_password(&mut app);
        app
    }

    fn migration_app(&self) -> Value {
        let mut app = app(MIGRATION, self.migration, true);
        app["runOnce"] = true.into();
        app["dependencies"] = json!([DATABASE]);
        add_password(&mut app);
        app
    }

    fn web_app(&self) -> Value {
        let mut app = service(&self.web_id(), self.web);
        app["instances"] = self.instances.into();
        app["dependencies"] = json!([MIGRATION]);
        app["labels"] = json!({"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "stack.test"});
        app["upgradeStrategy"] = self.strategy.clone();
        add_password(&mut app);
        app
    }
}

fn app(id: &str, program: Program, is_migration: bool) -> Value {
    json!({
        "id": id, "cmd": program.to_string(), "instances": 1, "cpus": 0.1, "mem": 32,
        "env": {PLAN_VARIABLE: program.plan(is_migration)},
        "portDefinitions": [],
        "maxLaunchDelaySeconds": 10,
        "unreachableStrategy": super::apps::unreachable_strategy(),
    })
}

fn service(id: &str, program: Program) -> Value {
    let mut app = app(id, program, false);
    app["portDefinitions"] = json!([{"port": 0}]);
    app["healthChecks"] =
        json!([{"protocol": "TCP", "intervalSeconds": 2, "timeoutSeconds": 1, "gracePeriodSeconds": 20}]);
    app
}

fn add_password(app: &mut Value) {
    app["secrets"] = json!({"password": {"source": format!("secret:{PASSWORD}")}});
    app["env"]["PASSWORD"] = json!({"secret": "password"});
}
