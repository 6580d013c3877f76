//! The fields of `sacct`.

use crate::report::{
    arguments::Step,
    entry::Entry,
    format::{
        notation::{clock, cpu_clock, limit, moment},
        table::Field,
    },
    steps::StepEntry,
};
use batch_api::{
    Ending, Outcome, ResourceUsage,
    listing::{Amounts, State},
    slurm::CLUSTER,
};

/// A line of `sacct`.
pub(crate) struct Record {
    pub(crate) job: Entry,
    /// None in the line of the job itself.
    pub(crate) step: Option<Step>,
    /// The number of tasks that the usage belongs to.
    pub(crate) tasks: u32,
}

/// The names of the fields that need a row's details.
pub(crate) const DETAILED: &[&str] =
    &["Comment", "Constraints", "StdErr", "StdIn", "StdOut", "SystemComment", "WorkDir"];

/// The fields that have values.
pub(crate) const FIELDS: &[Field<Record>] = &[
    ("Account", 10, |line| line.job.label("account").to_owned()),
    ("AllocCPUS", 10, |line| line.job.amounts().cpus.to_string()),
    ("AllocNodes", 10, |line| line.job.hosts().len().to_string()),
    ("AllocTRES", 10, |line| line.job.first_host().map(|_| line.tres(line.job.amounts())).unwrap_or_default()),
    ("AveCPU", 10, |line| {
        line.usage(|used| clock((used.user_ms + used.system_ms) / 1000 / u64::from(line.tasks.max(1))))
    }),
    ("AveRSS", 10, Record::peak),
    ("Cluster", 10, |_| CLUSTER.to_owned()),
    ("Comment", 14, |line| line.of_job(&line.job.details().comment)),
    ("Constraints", 19, |line| line.of_job(&line.job.details().features)),
    ("CPUTime", 10, |line| clock(line.job.elapsed() * line.job.amounts().cpus)),
    ("CPUTimeRAW", 10, |line| (line.job.elapsed() * line.job.amounts().cpus).to_string()),
    ("DerivedExitCode", 15, |line| line.of_job(line.job.derived_exit())),
    ("Elapsed", 10, |line| clock(line.job.elapsed())),
    ("ElapsedRaw", 10, |line| line.job.elapsed().to_string()),
    ("Eligible", 19, |line| moment(line.job.eligible_ms(), "Unknown")),
    ("End", 19, |line| moment(line.job.row.end_ms, "Unknown")),
    ("ExitCode", 8, |line| format!("{}:{}", line.exit().0, line.exit().1)),
    ("GID", 6, |line| line.of_job(line.job.owner().gid)),
    ("Group", 9, |line| line.of_job(line.job.owner().group)),
    ("JobID", -12, |line| line.job.id() + &line.suffix()),
    ("JobIDRaw", -12, |line| line.job.number().to_string() + &line.suffix()),
    ("JobName", 10, |line| line.job.row.name.clone()),
    ("MaxRSS", 10, Record::peak),
    ("NCPUS", 10, |line| line.job.amounts().cpus.to_string()),
    ("NNodes", 8, |line| line.job.nodes().to_string()),
    ("NodeList", 15, Record::host_list),
    ("NTasks", 8, |line| line.step.map(|_| line.tasks.to_string()).unwrap_or_default()),
    ("Partition", 10, |line| line.of_job(line.job.partition())),
    ("Planned", 10, |line| line.of_job(clock(line.job.waited()))),
    ("Priority", 10, |line| line.of_job(line.job.priority())),
    ("QOS", 10, |line| line.of_job(line.job.label("qos"))),
    ("Reason", 22, |line| line.of_job(line.job.reason())),
    ("ReqCPUS", 8, |line| if line.is_step() { line.job.amounts() } else { line.job.requested() }.cpus.to_string()),
    ("ReqMem", 10, |line| line.of_job(line.job.units.mib(line.job.requested().mem))),
    ("ReqNodes", 8, |line| if line.is_step() { line.job.nodes() } else { line.job.request.nodes.into() }.to_string()),
    ("ReqTRES", 10, |line| line.of_job(line.tres(line.job.requested()))),
    ("Reservation", 20, |line| line.of_job(line.job.label("reservation"))),
    ("Reserved", 10, |line| line.of_job(clock(line.job.waited()))),
    ("Restarts", 8, |line| line.of_job(line.job.row.restarts)),
    ("Start", 19, |line| moment(line.job.started_ms().or(line.job.row.end_ms), "Unknown")),
    ("State", 10, Record::state_text),
    ("StdErr", 20, |line| line.of_job(&line.job.details().error)),
    ("StdIn", 20, |line| line.of_job(&line.job.details().input)),
    ("StdOut", 20, |line| line.of_job(&line.job.details().output)),
    ("Submit", 19, |line| moment(Some(line.job.row.submitted_ms), "Unknown")),
    ("Suspended", 10, |line| clock(line.job.suspended_ms() / 1000)),
    ("SystemComment", 15, |line| line.of_job(&line.job.details().explanation)),
    ("SystemCPU", 10, |line| cpu_clock(line.job.consumed().map_or(0, |used| used.system_ms))),
    ("Timelimit", 10, |line| line.of_job(limit(line.job.request.time_limit_seconds, clock))),
    ("TimelimitRaw", 10, |line| line.of_job(limit(line.job.request.time_limit_seconds, minutes))),
    ("TotalCPU", 10, |line| cpu_clock(line.job.consumed().map_or(0, |used| used.user_ms + used.system_ms))),
    ("TRESUsageInAve", 14, Record::tres_usage),
    ("TRESUsageInMax", 14, Record::tres_usage),
    ("TRESUsageInTot", 14, Record::tres_usage),
    ("UID", 6, |line| line.of_job(line.job.owner().uid)),
    ("User", 9, |line| line.of_job(&line.job.request.user)),
    ("UserCPU", 10, |line| cpu_clock(line.job.consumed().map_or(0, |used| used.user_ms))),
    ("WCKey", 10, |line| line.of_job(line.job.label("wckey"))),
    ("WorkDir", 20, |line| line.of_job(&line.job.details().directory)),
];

/// Slurm's fields for facts about jobs that Proffer does not record. They stay empty.
pub(crate) const UNRECORDED: &str = "AdminComment,AssocID,BlockID,ConsumedEnergyRaw,Container,DBIndex,Flags,Layout,\
    McsLabel,QOSRAW,ReqCPUFreq,ReservationId,ResvCPU,ResvCPURAW,SubmitLine,WCKeyID";

fn minutes(seconds: u64) -> String {
    seconds.div_ceil(60).to_string()
}

impl Record {
    /// The line of a step.
    pub(super) fn of_step(StepEntry { step, tasks, entry }: StepEntry) -> Self {
        Self { job: entry, step: Some(step), tasks }
    }

    const fn is_step(&self) -> bool {
        self.step.is_some()
    }

    /// Slurm's accounting has no COMPLETING, and tools take a state that they don't know for a failure.
    pub(crate) fn state(&self) -> State {
        match (self.job.row.state, self.job.row.run.as_ref().and_then(|run| run.ending)) {
            (State::Completing, Some(Ending::Cancelled)) => State::Ended(Outcome::Cancelled),
            (State::Completing, _) => State::Running,
            (State::Ended(Outcome::Timeout | Outcome::NodeFail | Outcome::Preempted), _) if self.is_step() => {
                State::Ended(Outcome::Cancelled)
            }
            (state, _) => state,
        }
    }

    fn state_text(&self) -> String {
        let state = self.state();
        let is_requeued = self.job.row.run.as_ref().is_some_and(|run| run.ending == Some(Ending::Requeued));
        if is_requeued && !self.is_step() && state == State::Ended(Outcome::Cancelled) {
            return "REQUEUED".to_owned();
        }
        match self.job.request.cancelled_by.filter(|_| !self.is_step() && state == State::Ended(Outcome::Cancelled)) {
            Some(uid) => format!("{} by {uid}", state.name()),
            None => state.name().to_owned(),
        }
    }

    /// The exit code and the signal. If the job was stopped, only its step shows them.
    pub(crate) fn exit(&self) -> (i32, i32) {
        let was_stopped =
            matches!(self.state(), State::Ended(Outcome::Cancelled | Outcome::Timeout | Outcome::Preempted));
        if was_stopped && !self.is_step() { (0, 0) } else { self.job.exit() }
    }

    pub(crate) fn host_list(&self) -> String {
        if self.job.hosts().is_empty() { "None assigned".to_owned() } else { self.job.host_list() }
    }

    fn suffix(&self) -> String {
        self.step.map(|step| format!(".{step}")).unwrap_or_default()
    }

    /// A value that steps don't have.
    fn of_job(&self, value: impl ToString) -> String {
        if self.is_step() { String::new() } else { value.to_string() }
    }

    /// A measured value. It stands in the line of the step if the job has one.
    fn usage(&self, write: impl Fn(ResourceUsage) -> String) -> String {
        self.job.consumed().filter(|_| self.is_step() || !self.job.request.script).map(write).unwrap_or_default()
    }

    fn peak(&self) -> String {
        self.usage(|used| self.job.units.kib(used.peak_bytes / 1024))
    }

    fn tres_usage(&self) -> String {
        self.usage(|used| format!("cpu={},mem={}", clock((used.user_ms + used.system_ms) / 1000), self.peak()))
    }

    fn tres(&self, amounts: Amounts) -> String {
        let mut all = self.job.units.tres(amounts, self.job.nodes(), !self.is_step());
        all.sort();
        all.join(",")
    }
}
