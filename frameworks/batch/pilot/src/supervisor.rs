//! Compares Slurm's queue with Proffer's at intervals, and submits and stops pilots.

use super::{
    Options,
    cluster::{self, Agents, Cluster},
    name::{self, Name},
    pool::{self, Cause, Pilot, Pool, State},
    say,
    slurm::{self, Job},
    submission::{Submission, amounts, unix_user},
};
use anyhow::{Context, Result, bail};
use batch_api::{
    CallerIdentity,
    listing::Amounts,
    pilots::{PilotPlan, PilotRequest},
};
use batch_commands::BatchClient;
use proffer_client::datetime::now;
use proffer_framework::operator::Operator;
use proto_types::wording::{count, span};
use reqwest::Method;
use std::{
    collections::BTreeSet,
    fs::{self, File, TryLockError},
    io::{Read, Seek, SeekFrom},
    path::Path,
    time::Duration,
};
use tokio::{sync::watch, time::timeout};

/// Slurm's reasons that only say that a job has to wait for its turn.
const USUAL_REASONS: [&str; 3] = ["None", "Priority", "Resources"];

pub(super) struct Supervisor {
    submission: Submission,
    cluster: Cluster,
    batch: BatchClient,
    pool: Pool,
    /// What held at the last check, and is not said again while it holds.
    notes: BTreeSet<String>,
    _lock: File,
}

impl Supervisor {
    /// Checks that pilots can be submitted, and that no other command looks after them.
    pub(super) async fn start(mut options: Options) -> Result<Self> {
        let mut operator = Operator::of(options.batch.masters()?);
        let batch = options.batch.client()?;
        let about = operator.cluster().await?;
        let masters = Some(operator.discovery().masters()).filter(|all| !all.is_empty()).unwrap_or(vec![about.leader]);
        let mut cluster = Cluster { operator, prefix: name::prefix(&about.cluster_id, &unix_user(), &options.name) };
        cluster.check_permission().await?;
        if let Ok(CallerIdentity::Known { owner, .. }) = batch.caller_identity().await {
            options.owner.get_or_insert(owner);
        }
        let pool = Pool::new(u64::try_from(options.idle.as_millis())?);
        let mut submission = Submission::new(options, &masters).await?;
        let lock = lock(&submission.directory.join(format!("{}lock", cluster.prefix)), &submission.options.name)?;
        match slurm::jobs(&cluster.prefix).await?.len() {
            0 => {
                let name = Name::new(&cluster.prefix, submission.size_for(Amounts { cpus: 1, mem: 0, gpus: 0 }));
                submission.accepted(name).await.context("Slurm would not accept a pilot")?;
            }
            found => say(&format!("taking over {}", count(found as u64, "pilot"))),
        }
        Ok(Self { submission, cluster, batch, pool, notes: BTreeSet::new(), _lock: lock })
    }

    /// Runs until it is asked to stop and the last pilot has ended.
    pub(super) async fn run(mut self, mut is_stopping: watch::Receiver<bool>) -> Result<()> {
        let limit = humantime::format_duration(Duration::from_secs(self.submission.job_seconds()));
        say(&format!("waiting for jobs with a time limit of up to {limit}"));
        loop {
            let mut notes = BTreeSet::new();
            let stops = *is_stopping.borrow_and_update();
            let checked = match slurm::jobs(&self.cluster.prefix).await {
                Ok(jobs) if stops && jobs.is_empty() => Ok(self.stop_all(&jobs).await?),
                Ok(jobs) if stops => self.stop_all(&jobs).await,
                Ok(jobs) => self.adjust(&jobs, &is_stopping, &mut notes).await.map(|()| false),
                Err(error) => Err(error),
            };
            match checked {
                Ok(true) => break,
                Ok(false) => {}
                Err(error) => drop(notes.insert(format!("{}; trying again", proffer_client::exit::chain(&*error)))),
            }
            notes.difference(&self.notes).for_each(|note| say(note));
            self.notes = notes;
            let _ = timeout(self.submission.options.interval, is_stopping.changed()).await;
        }
        say("all pilots have ended");
        Ok(())
    }

    /// Finds the pilots' agents, and reports the pilots that have ended.
    async fn observe(&mut self, jobs: &[Job]) -> Result<(Vec<Pilot>, Agents)> {
        let agents = self.cluster.agents().await?;
        let pilots: Vec<Pilot> = jobs.iter().map(|job| cluster::pilot(job, &agents)).collect();
        for (job, has_failed) in self.pool.observe(&pilots, now()) {
            let log = self.submission.log(job);
            if has_failed {
                let said = last_line(&log).map(|line| format!("; {} ends with: {line}", log.display()));
                say(&format!("pilot {job} ended early, so {}{}", self.pause(), said.unwrap_or_default()));
            } else {
                say(&format!("pilot {job} has ended"));
                let _ = fs::remove_file(log);
            }
        }
        Ok((pilots, agents))
    }

    async fn adjust(
        &mut self,
        jobs: &[Job],
        is_stopping: &watch::Receiver<bool>,
        notes: &mut BTreeSet<String>,
    ) -> Result<()> {
        let (pilots, agents) = self.observe(jobs).await?;
        self.cluster.clean_up(jobs, &agents).await?;
        let (empty, plan) = self.plan(&pilots).await?;
        notes.extend(plan.unsuitable.iter().map(|one| format!("job {} cannot run on a pilot: {}", one.job, one.why)));
        notes.extend(jobs.iter().filter_map(|job| {
            let reason = job.waits_for.as_deref().filter(|reason| !USUAL_REASONS.contains(reason))?;
            Some(format!("pilot {} waits in Slurm's queue: {reason}", job.id))
        }));
        for (pilot, cause) in self.pool.choose_stops(&pilots, &empty, &plan, now()) {
            let agent = jobs.iter().find(|job| job.id == pilot.job).and_then(|job| agents.get(&job.name.key));
            match agent {
                Some((_, agent)) => self.cluster.stop(agent).await?,
                None => slurm::cancel(&[pilot.job], pilot.state == State::Queued).await?,
            }
            self.pool.note_stop(&pilot, cause, now());
            notes.insert(self.explain_stop(pilot.job, cause));
        }
        for needed in plan.new {
            if !self.pool.may_submit(now()) || *is_stopping.borrow() || !self.submit(needed).await {
                break;
            }
        }
        Ok(())
    }

    /// The empty pilots, and the batch framework's plan with them.
    async fn plan(&self, pilots: &[Pilot]) -> Result<(Vec<Pilot>, PilotPlan)> {
        let seconds = self.submission.job_seconds();
        let (empty, rooms): (Vec<Pilot>, _) = pool::empty(pilots, seconds, now()).into_iter().unzip();
        let request = PilotRequest {
            sizes: self.submission.sizes.clone(),
            attributes: self.submission.attributes(&self.cluster.prefix),
            unix_user: self.submission.unix_user.clone(),
            seconds,
            empty: rooms,
            busy: pilots.len() - empty.len(),
            most: self.submission.options.max_nodes.into(),
        };
        let plan = self.batch.ask(Method::POST, &["pilots"], &[], Some(&serde_json::to_value(request)?)).await;
        Ok((empty, plan.context("cannot ask the batch framework for waiting jobs")?))
    }

    /// Returns whether the rest of the plan still holds.
    async fn submit(&mut self, needed: Amounts) -> bool {
        let name = Name::new(&self.cluster.prefix, self.submission.size_for(needed));
        let submitted = async {
            let Some(name) = self.submission.accepted(name).await? else { return Ok(None) };
            let token = self.cluster.create_token(&name.key).await?;
            let script = self.submission.script(&name, token.as_deref())?;
            slurm::submit(&self.submission.sbatch_options(&name), &script).await.map(|job| Some((job, name.size)))
        };
        match submitted.await {
            Ok(Some((job, size))) => {
                self.pool.note_submission(job, now());
                say(&format!("submitted pilot {job} with {}", amounts(size)));
                return true;
            }
            Ok(None) => {}
            Err(error) => {
                self.pool.note_refusal(now());
                say(&format!("cannot submit a pilot, so {}: {error:#}", self.pause()));
            }
        }
        false
    }

    /// Cancels the queued pilots, and lets the others end after their jobs. Returns whether nothing is left.
    async fn stop_all(&mut self, jobs: &[Job]) -> Result<bool> {
        // This comes first, because it also works without a master.
        let queued: Vec<u64> = jobs.iter().filter(|job| job.waits_for.is_some()).map(|job| job.id).collect();
        slurm::cancel(&queued, true).await?;
        let (pilots, agents) = self.observe(jobs).await?;
        for (job, pilot) in jobs.iter().zip(&pilots).filter(|(_, pilot)| pilot.state != State::Stopping) {
            // A starting pilot could get a job at any moment, so it is stopped when its agent has joined.
            if let Some((_, agent)) = agents.get(&job.name.key) {
                self.cluster.stop(agent).await?;
            }
            self.pool.note_stop(pilot, Cause::Unneeded, now());
        }
        let lost = self.pool.choose_stops(&pilots, &[], &PilotPlan::default(), now()).into_iter();
        let lost: Vec<u64> = lost.filter(|(_, cause)| *cause == Cause::NeverJoined).map(|(one, _)| one.job).collect();
        slurm::cancel(&lost, false).await?;
        Ok(self.cluster.clean_up(jobs, &agents).await? && jobs.is_empty())
    }

    fn explain_stop(&self, job: u64, cause: Cause) -> String {
        let why = match cause {
            Cause::Unneeded => "no job needs it".to_owned(),
            Cause::Unused => "the waiting jobs do not start on it; `proffer why JOB` tells why".to_owned(),
            Cause::NeverJoined => {
                let said = last_line(&self.submission.log(job)).map(|line| format!("; its log ends with: {line}"));
                format!("its agent has not joined{}", said.unwrap_or_default())
            }
        };
        format!("stopping pilot {job}, because {why}")
    }

    fn pause(&self) -> String {
        format!("the next one waits for {}", span(Duration::from_millis(self.pool.pause_ms())))
    }
}

fn lock(path: &Path, name: &str) -> Result<File> {
    let file = File::create(path).with_context(|| format!("cannot create {}", path.display()))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            bail!("another `proffer pilot` with the name {name} is running; stop it, or choose another --name")
        }
        // Some cluster file systems have no locks.
        Err(TryLockError::Error(error)) => {
            say(&format!("warning: cannot lock {} ({error}), so take care to run this command once", path.display()));
            Ok(file)
        }
    }
}

fn last_line(log: &Path) -> Option<String> {
    let mut file = File::open(log).ok()?;
    let mut end = Vec::new();
    let length = file.metadata().ok()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(1000))).ok()?;
    file.take(1000).read_to_end(&mut end).ok()?;
    String::from_utf8_lossy(&end).lines().rfind(|line| !line.trim().is_empty()).map(str::to_owned)
}
