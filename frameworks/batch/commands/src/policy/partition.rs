//! The settings of a partition, as `scontrol` and `slurm.conf` write them.

use super::setting::{Operator, Rejected, Setting};
use batch_api::policy::{Partition, PartitionState, PreemptMode, Preemption, Time};

const NAMES: [&str; 12] = [
    "Nodes",
    "Default",
    "DefaultTime",
    "MaxTime",
    "MaxNodes",
    "DefMemPerCPU",
    "PriorityTier",
    "AllowAccounts",
    "State",
    "PreemptMode",
    "GraceTime",
    "Priority",
];

/// Settings that the policy lacks, with the values that describe what Proffer does anyway.
const TRUE_ANYWAY: &str = "AllocNodes=ALL AllowGroups=ALL AllowQos=ALL DisableRootJobs=NO ExclusiveUser=NO Hidden=NO \
    LLN=NO MaxCPUsPerNode=UNLIMITED MaxMemPerNode=UNLIMITED MinNodes=0 MinNodes=1 \
    OverSubscribe=NO Shared=NO PriorityJobFactor=1 ReqResv=NO RootOnly=NO";

const STATES: [(&str, PartitionState); 4] = [
    ("UP", PartitionState::Up),
    ("DOWN", PartitionState::Down),
    ("DRAIN", PartitionState::Drain),
    ("INACTIVE", PartitionState::Inactive),
];

/// Applies settings, and returns those that it could not apply.
pub(crate) fn set_all(partition: &mut Partition, settings: &[Setting]) -> Vec<Rejected> {
    let mut settings: Vec<&Setting> = settings.iter().collect();
    // A grace time belongs to a mode, which may follow it.
    settings.sort_by_key(|setting| setting.key(&NAMES) == Ok("GraceTime"));
    settings.into_iter().filter_map(|setting| set(partition, setting).err()).collect()
}

fn set(partition: &mut Partition, setting: &Setting) -> Result<(), Rejected> {
    let text = setting.to_string();
    if TRUE_ANYWAY.split(' ').any(|usual| usual.eq_ignore_ascii_case(&text)) {
        return Ok(());
    }
    match setting.key(&NAMES)? {
        "Nodes" => set_nodes(partition, setting)?,
        "Default" => partition.default = setting.flag()?,
        "DefaultTime" => partition.default_time = setting.time()?,
        "MaxTime" => partition.max_time = setting.time()?,
        "MaxNodes" => partition.limits.max_nodes = setting.limit()?,
        "DefMemPerCPU" => partition.default_mem_per_cpu = setting.limit()?.filter(|mem| *mem > 0),
        "AllowAccounts" => set_accounts(&mut partition.allowed_accounts, setting)?,
        "State" => {
            let found = STATES.into_iter().find(|(name, _)| setting.has_value(name));
            partition.state = found.ok_or_else(|| setting.invalid("write UP, DOWN, DRAIN or INACTIVE"))?.1;
        }
        "PreemptMode" => set_preempt_mode(&mut partition.preemption, setting)?,
        "GraceTime" => match (&mut partition.preemption, setting.number()?) {
            (Some(preemption), seconds) => preemption.grace_time = Some(Time(seconds)),
            (None, 0) => {}
            (None, _) => return Err(setting.unsupported("it needs PreemptMode=REQUEUE or CANCEL")),
        },
        _ => partition.priority = setting.number()?,
    }
    Ok(())
}

fn set_nodes(partition: &mut Partition, setting: &Setting) -> Result<(), Rejected> {
    if setting.operator != Operator::Set && (partition.agents.is_none() || !partition.constraints.is_empty()) {
        return Err(setting.invalid("the partition selects its nodes by attribute; name all the nodes with Nodes="));
    }
    let hosts = setting.edit_hosts(partition.agents.as_deref().unwrap_or_default())?;
    partition.agents = Some(hosts).filter(|hosts| !hosts.is_empty());
    partition.constraints.clear();
    Ok(())
}

/// Edits a list of allowed accounts, in which no name means all.
fn set_accounts(allowed: &mut Vec<String>, setting: &Setting) -> Result<(), Rejected> {
    if setting.operator == Operator::Set && setting.has_value("ALL") {
        allowed.clear();
        return Ok(());
    }
    setting.edit_list(allowed);
    if allowed.is_empty() && setting.operator == Operator::Remove {
        return Err(setting.invalid("it would leave no account, which allows all; name the accounts that stay"));
    }
    Ok(())
}

pub(crate) fn set_preempt_mode(preemption: &mut Option<Preemption>, setting: &Setting) -> Result<(), Rejected> {
    match setting.text()?.to_ascii_uppercase().as_str() {
        "OFF" => *preemption = None,
        "REQUEUE" => preemption.get_or_insert_default().mode = PreemptMode::Requeue,
        "CANCEL" => preemption.get_or_insert_default().mode = PreemptMode::Cancel,
        _ => return Err(setting.unsupported("preempted jobs are requeued or cancelled: write REQUEUE or CANCEL")),
    }
    Ok(())
}

pub(crate) fn state_name(partition: &Partition) -> &'static str {
    STATES.into_iter().find(|(_, state)| *state == partition.state).map_or("UP", |(name, _)| name)
}

pub(crate) fn preempt_mode_name(preemption: Option<&Preemption>) -> &'static str {
    preemption.map_or("OFF", |one| if one.mode == PreemptMode::Cancel { "CANCEL" } else { "REQUEUE" })
}
