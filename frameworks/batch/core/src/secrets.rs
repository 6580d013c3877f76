//! The values of jobs' secrets and configuration files. They are only in memory: each leader fetches them again, and a job
//! stays out of the queue until it has them.

use crate::{Batch, Caller, Job, Refused, View};
use access::{Forbidden, Identity, Permission};
use batch_api::{
    JobId, SECRET_VARIABLES, Spec,
    spec::{InvalidSpec, Source},
};
use proto_types::{
    scheduling::ACCEPT_BYTES_MAX,
    task::{ARGUMENT_BYTES_MAX, Command, Uri},
    weight::BATCH_MAX,
};
use std::{collections::BTreeMap, fmt, sync::Arc};

/// The values of one job, by their sources.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecretValues(pub BTreeMap<Source, Arc<[u8]>>);

impl fmt::Debug for SecretValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl SecretValues {
    fn of(&self, source: &Source) -> &[u8] {
        self.0.get(source).map_or(&[][..], |value| &value[..])
    }

    /// A value as a variable has it, without what editors add to a file.
    fn text(&self, source: &Source) -> Option<&str> {
        let text = str::from_utf8(self.of(source)).ok().filter(|text| !text.contains('\0'))?;
        Some(text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']))
    }

    /// Checks that the tasks of a job can take these values.
    pub fn check(&self, spec: &Spec) -> Result<(), InvalidSpec> {
        /// Room for the name under which a supervisor gets the variable.
        const PREFIX_BYTES: usize = 64;
        let mut bytes: usize = spec.secret_files.values().map(|source| 2 * self.of(source).len()).sum();
        for (name, source) in &spec.secret_environment {
            let why = match self.text(source).map(|text| PREFIX_BYTES + name.len() + text.len()) {
                None => "is not UTF-8 or has a zero byte",
                Some(length) if length > ARGUMENT_BYTES_MAX => "is too large for a variable",
                Some(length) => {
                    bytes += length;
                    continue;
                }
            };
            return Err(InvalidSpec {
                field: "secret_environment",
                message: format!("{source} {why}; use it as a file"),
            });
        }
        let tasks = if spec.has_launcher() { spec.nodes.unwrap_or(1) } else { spec.tasks() };
        let limit = BATCH_MAX.min(ACCEPT_BYTES_MAX / tasks.max(1) as usize);
        let bytes = bytes + spec.weight() - spec.long_script().map_or(0, str::len);
        if bytes > limit {
            let field = if spec.secret_files.is_empty() { "secret_environment" } else { "secret_files" };
            let message =
                format!("with these values each task has {bytes} bytes, and the limit for this job is {limit}");
            return Err(InvalidSpec { field, message });
        }
        Ok(())
    }
}

/// Checks that the user may put the job's files at their paths. The master only checks this framework's permissions.
pub(crate) fn require_file_paths(spec: &Spec, identity: &Identity) -> Result<(), Forbidden> {
    if spec.docker.is_some() {
        return Ok(());
    }
    let uris = spec.secret_files.keys().map(|path| Uri::secret(path, &[])).collect();
    let allowed = access::tasks::authorise_command(identity, &Command { uris, ..Command::default() });
    allowed.map_err(|Forbidden(why)| Forbidden(format!("secret_files: {why}")))
}

impl Caller {
    /// Checks that the caller may use the secrets and configuration files that a job names, and put them at their paths.
    pub fn require_sources(&self, spec: &Spec) -> Result<(), Refused> {
        let Self::Checked(identity) = self else { return Ok(()) };
        require_file_paths(spec, identity).map_err(|Forbidden(why)| Refused::Forbidden(why))?;
        spec.sources().try_for_each(|source| {
            let allowed = identity.require(&Permission::Deploy(source.path().to_owned()));
            allowed.map_err(|Forbidden(why)| Refused::Forbidden(format!("you may not use {source}: {why}")))
        })
    }
}

impl Job {
    pub(crate) fn lacks_secrets(&self) -> bool {
        self.spec.has_secrets() && !matches!(self.secrets, Some(Ok(_)))
    }

    /// Why the last attempt to fetch its values failed.
    #[must_use]
    pub fn secrets_failure(&self) -> Option<&str> {
        self.secrets.as_ref()?.as_ref().err().map(String::as_str)
    }

    fn values(&self) -> Option<&SecretValues> {
        self.secrets.as_ref()?.as_ref().ok()
    }

    /// A copy with the values in its environment. It is only for building tasks, and must not be stored.
    pub(crate) fn with_secret_variables(&self) -> Option<Self> {
        let values = self.values().filter(|_| !self.spec.secret_environment.is_empty())?;
        let mut spec = Spec::clone(&self.spec);
        for (name, source) in &self.spec.secret_environment {
            spec.environment.insert(name.clone(), values.text(source).unwrap_or_default().to_owned());
        }
        let names: Vec<&str> = self.spec.secret_environment.keys().map(String::as_str).collect();
        spec.environment.insert(SECRET_VARIABLES.to_owned(), names.join(","));
        Some(Self { spec: Arc::new(spec), ..self.clone() })
    }

    pub(crate) fn secret_files(&self) -> impl Iterator<Item = Uri> {
        self.spec.secret_files.iter().filter_map(|(path, source)| Some(Uri::secret(path, self.values()?.of(source))))
    }
}

impl View {
    /// The jobs that wait for [`crate::Input::Secrets`].
    pub fn without_secrets(&self) -> impl Iterator<Item = &Job> {
        let jobs = self.without_secrets.iter().filter_map(|id| self.jobs.get(id).map(Arc::as_ref));
        jobs.filter(|job| job.lost_permission.is_none())
    }
}

impl Batch {
    /// Asks for the values of a job that is new or requeued, and forgets those of one that has ended.
    pub(crate) fn track_secrets(&mut self, job: &Job) {
        if !job.spec.has_secrets() || job.spec.schedule.is_some() {
            return;
        }
        if job.is_over() {
            self.view.without_secrets.remove(&job.id);
        } else {
            self.view.without_secrets.insert(job.id);
        }
        self.view.job_mut(job.id).into_iter().for_each(|job| job.secrets = None);
    }

    pub(crate) fn on_secrets(&mut self, id: JobId, values: Result<SecretValues, String>) {
        if !self.view.without_secrets.contains(&id) {
            return;
        }
        let Some(job) = self.view.job_mut(id) else { return };
        // A path that was removed and set again may have another value under the same version.
        let checked = |values: SecretValues| values.check(&job.spec).map(|()| values).map_err(|why| why.message);
        let values = values.and_then(checked);
        job.secrets = Some(values);
        if !job.lacks_secrets() {
            self.view.without_secrets.remove(&id);
            self.dependencies.touch(id);
        }
    }
}
