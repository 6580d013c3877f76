//! Finds what is wrong with the description of a job.

use super::{Array, ELEMENTS_MAX, InvalidSpec, Mail, Spec, TASK_BYTES, TASKS_MAX};
use proto_types::{ResourceName, Scalar, scheduling::ACCEPT_BYTES_MAX, wording};

/// The most pairs of elements that a job may link with `aftercorr`.
const AFTERCORR_PAIRS_MAX: usize = 10 * ELEMENTS_MAX;

impl Spec {
    /// Finds out what is wrong.
    ///
    /// # Errors
    /// The first thing that is.
    pub fn check(&self) -> Result<(), InvalidSpec> {
        let wrong = |field, message: &str| Err(InvalidSpec { field, message: message.to_owned() });
        let has_program = self.command.first().is_some_and(|program| !program.is_empty());
        if self.script.is_none() && !has_program && self.docker.is_none() && self.slurm.is_none() {
            return wrong("command", "is missing; give a program with its arguments, or a script");
        }
        let needs_shell = self.directory.is_some() || self.output.is_some() || self.error.is_some();
        if self.runs_image_command() && needs_shell {
            return wrong("command", "is missing; an image's own command cannot have a directory or an output file");
        }
        self.check_script()?;
        if self.login.is_some_and(|login| login.umask > proto_types::Login::UMASK_MAX) {
            return wrong("login", "the umask must be at most 511, which is 0777");
        }
        if self.environment.keys().any(|name| name.is_empty() || name.contains(['=', '\0'])) {
            return wrong("environment", "a name must not be empty or contain =");
        }
        let texts = self.command.iter().chain(self.environment.values()).chain(&self.directory).chain(&self.output);
        if texts.chain(&self.error).map(String::as_str).chain(self.script.as_deref()).any(|text| text.contains('\0')) {
            return wrong("command", "must not contain a NUL character");
        }
        if self.dependency.any && (self.dependency.singleton || !self.dependency.aftercorr_jobs().is_empty()) {
            return wrong("dependency", "singleton and aftercorr cannot be combined with '?'; use a comma");
        }
        let pairs = self.dependency.aftercorr_jobs().len() * self.array.as_ref().map_or(1, Array::count) as usize;
        if pairs > AFTERCORR_PAIRS_MAX {
            let message =
                format!("aftercorr would link {pairs} pairs of elements, and the limit is {AFTERCORR_PAIRS_MAX}");
            return wrong("dependency", &message);
        }
        self.check_names()?;
        self.check_secrets()?;
        if let Some(Err(invalid)) = self.mail.as_ref().map(Mail::check) {
            return wrong("mail", &invalid.to_string());
        }
        self.retry_mem.map_or(Ok(()), |growth| growth.check("retry_mem"))?;
        self.retry_time.map_or(Ok(()), |growth| growth.check("retry_time"))?;
        self.check_amounts()?;
        self.check_layout()
    }

    pub const fn runs_image_command(&self) -> bool {
        self.docker.is_some() && self.script.is_none() && self.command.is_empty()
    }

    fn check_amounts(&self) -> Result<(), InvalidSpec> {
        let amounts = [("cpus", self.cpus), ("mem", self.mem), ("disk", self.disk), ("gpus", self.gpus)];
        let is_amount = |amount: f64| (0.0..=Scalar::MAX.as_f64()).contains(&amount);
        if let Some((field, amount)) = amounts.into_iter().find(|(_, amount)| !is_amount(*amount)) {
            return Err(InvalidSpec { field, message: format!("{amount} is not an amount") });
        }
        if self.gpus.fract() != 0.0 {
            return Err(InvalidSpec { field: "gpus", message: format!("must be a whole number, not {}", self.gpus) });
        }
        let is_custom = |name: &&String| !name.is_empty() && matches!(ResourceName::new(name), ResourceName::Custom(_));
        if let Some(name) = self.gres.keys().find(|name| !is_custom(name)) {
            return Err(InvalidSpec { field: "gres", message: format!("{name:?} is not a custom resource") });
        }
        if self.resources().is_empty() {
            return Err(InvalidSpec {
                field: "cpus",
                message: "must not be 0 if the job requests no other resource".to_owned(),
            });
        }
        Ok(())
    }

    fn check_layout(&self) -> Result<(), InvalidSpec> {
        let wrong = |field, message: String| Err(InvalidSpec { field, message });
        let counts = [("tasks", self.tasks), ("nodes", self.nodes), ("tasks_per_node", self.tasks_per_node)];
        if let Some((field, _)) = counts.into_iter().find(|(_, count)| *count == Some(0)) {
            return wrong(field, "must be at least 1".to_owned());
        }
        let tasks = self.tasks();
        if tasks > TASKS_MAX {
            return wrong("tasks", format!("{tasks} tasks exceed the limit of {TASKS_MAX} that can start at once"));
        }
        let bytes = self.launch_weight();
        if tasks > 1 && bytes > ACCEPT_BYTES_MAX {
            let remedy = "shorten the command and the environment, or start the tasks from a script";
            return wrong(
                "tasks",
                format!(
                    "the request to launch {tasks} tasks has {bytes} bytes, and the limit is {ACCEPT_BYTES_MAX}; {remedy}"
                ),
            );
        }
        if let Some(nodes) = self.nodes.filter(|nodes| *nodes > tasks) {
            let tasks = wording::count(tasks.into(), "task");
            return wrong("nodes", format!("{nodes} nodes are too many for {tasks}; each node needs a task"));
        }
        if let (Some(nodes), Some(each)) = (self.nodes, self.tasks_per_node)
            && u64::from(nodes) * u64::from(each) < u64::from(tasks)
        {
            return wrong(
                "tasks_per_node",
                format!("{each} per node on {} is not enough for {tasks} tasks", wording::count(nodes.into(), "node")),
            );
        }
        let mut counts = self.slurm.iter().flat_map(|slurm| slurm.tasks_by_host.values());
        let listed = counts.clone().map(|count| u64::from(*count)).sum::<u64>();
        if counts.any(|count| *count == 0) || (listed > 0 && listed != u64::from(self.pieces())) {
            return wrong("slurm", format!("tasks_by_host must give each host a task, and add up to {tasks}"));
        }
        if self.slurm.as_ref().is_some_and(|slurm| !slurm.counted.is_empty()) && (self.nodes.is_none() || tasks == 1) {
            return wrong("slurm", "counts of features need several tasks and a number of nodes".to_owned());
        }
        if self.has_launcher() && self.docker.is_some() {
            return wrong("starts", "tasks in containers can only start together; set it to \"all\"".to_owned());
        }
        if self.time_limit_seconds == Some(0) {
            return wrong("time_limit_seconds", "must be at least 1".to_owned());
        }
        Ok(())
    }

    /// The least number of bytes that describe all tasks of one element.
    fn launch_weight(&self) -> usize {
        let bare = self.weight() - self.script.as_deref().map_or(0, str::len);
        let first = bare + self.inline_script().map_or(0, str::len);
        if !self.has_launcher() {
            return self.tasks() as usize * first;
        }
        let further = if self.slurm.is_some() { TASK_BYTES } else { bare };
        first + (self.nodes.unwrap_or(1) as usize - 1) * further
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_wrong_is_named() {
        let cases = [
            (r#"{}"#, "command"),
            (r#"{"docker": "a", "output": "out"}"#, "command"),
            (r#"{"script": "echo"}"#, "script"),
            (r#"{"command": ["a"], "environment": {"a=b": ""}}"#, "environment"),
            (r#"{"command": ["a"], "cpus": -1}"#, "cpus"),
            (r#"{"command": ["a"], "cpus": 0, "mem": 0}"#, "cpus"),
            (r#"{"command": ["a"], "tasks": 0}"#, "tasks"),
            (r#"{"command": ["a"], "tasks": 6000}"#, "tasks"),
            (r#"{"command": ["a"], "tasks": 3000}"#, "tasks"),
            (r#"{"command": ["a"], "tasks": 1, "nodes": 2}"#, "nodes"),
            (r#"{"command": ["a"], "tasks": 9, "nodes": 2, "tasks_per_node": 4}"#, "tasks_per_node"),
            (r##"{"script": "#!/bin/sh", "tasks": 2, "docker": "a"}"##, "starts"),
            (r#"{"command": ["a"], "time_limit_seconds": 0}"#, "time_limit_seconds"),
        ];
        for (text, field) in cases {
            assert_eq!(
                serde_json::from_str::<Spec>(text).unwrap().check().map_err(|wrong| wrong.field),
                Err(field),
                "{text}"
            );
        }
    }
}
