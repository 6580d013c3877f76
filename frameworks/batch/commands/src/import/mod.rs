//! Converts `slurm.conf` into a policy.

mod lines;

use crate::{
    Failure,
    policy::{
        partition,
        setting::{Operator, Rejected, Setting, items},
    },
};
use batch_api::{
    policy::{ENTRIES_MAX, HOSTS_MAX, KILL_WAIT_SECONDS, MpiDefault, Partition, PartitionState, Policy, Time},
    slurm::hostlist,
};
use lines::Line;
use std::{collections::BTreeMap, path::Path};

/// The name of the lines that hold the defaults for later ones.
const DEFAULT: &str = "DEFAULT";

/// The beginnings of settings that have their counterpart elsewhere.
const ELSEWHERE: [(&str, &str); 9] = [
    ("AccountingStorage", "the history's database keeps the records, and sacctmgr adds accounts"),
    ("DownNodes", "use scontrol update NodeName"),
    ("Epilog", "agents run epilogs from their own configuration"),
    ("JobFileAppend", "set SBATCH_OPEN_MODE=append on the login nodes if it was 1"),
    ("JobRequeue", "set SBATCH_NO_REQUEUE=1 on the login nodes if it was 0"),
    ("MailProg", "the batch framework has an option for the mail command"),
    ("Priority", "jobs are ordered by partition, QOS, own priority, fair share and age"),
    ("Prolog", "agents run prologs from their own configuration"),
    ("SelectType", "jobs always reserve CPUs and memory"),
];

/// The result of a conversion.
#[derive(Debug, Default)]
pub struct Import {
    pub policy: Policy,
    /// One line for each setting that the policy lacks, with its place and the reason.
    pub left_out: Vec<String>,
}

/// Converts a `slurm.conf` with the files that it includes.
///
/// # Errors
/// A file cannot be read, a value is invalid, or the result contradicts itself.
pub fn import(path: &Path) -> Result<Import, Failure> {
    let mut conversion = Conversion::default();
    let lines = lines::read(path).map_err(Failure::Other)?;
    // Settings of the whole cluster also apply to the partitions above them.
    let (partitions, others): (Vec<&Line>, Vec<&Line>) = lines.iter().partition(|line| line.first.is("PartitionName"));
    for line in others.into_iter().chain(partitions) {
        conversion.read(line).map_err(|why| Failure::Other(format!("{}: {why}", line.place)))?;
    }
    let mut import = conversion.import;
    // The priority only means something in comparison.
    if import.policy.partitions.values().all(|partition| partition.priority == 1) {
        import.policy.partitions.values_mut().for_each(|partition| partition.priority = 0);
    }
    import.policy.check().map_err(|why| Failure::Other(format!("{}: {why}", path.display())))?;
    Ok(import)
}

#[derive(Debug, Default)]
struct Conversion {
    import: Import,
    /// The settings that each further partition starts with.
    defaults: Vec<Setting>,
    preempts_by_partition: bool,
    /// The features that each further node starts with.
    default_features: String,
    /// The host lists with each feature.
    features: BTreeMap<String, Vec<String>>,
    node_sets: BTreeMap<String, Vec<Setting>>,
    /// The hostnames of the nodes whose names differ from them. Agents go by their hostnames.
    hostnames: BTreeMap<String, String>,
    /// The number of hosts in all lists that were expanded.
    hosts_read: usize,
}

impl Conversion {
    fn leave_out(&mut self, line: &Line, what: &str, why: &str) {
        self.import.left_out.push(format!("{}: {what}: {why}", line.place));
    }

    fn read(&mut self, line: &Line) -> Result<(), Rejected> {
        let Line { first, rest, .. } = line;
        match first.name.to_ascii_lowercase().as_str() {
            "partitionname" if first.has_value(DEFAULT) => inherit(&mut self.defaults, rest),
            "partitionname" => self.read_partition(line)?,
            "nodename" => self.read_nodes(line)?,
            "nodeset" => self.read_node_set(line),
            "downnodes" => self.read_general(line, first)?,
            _ => std::iter::once(first).chain(rest).try_for_each(|setting| self.read_general(line, setting))?,
        }
        Ok(())
    }

    fn read_general(&mut self, line: &Line, setting: &Setting) -> Result<(), Rejected> {
        match setting.name.to_ascii_lowercase().as_str() {
            "licenses" => {
                for item in items(&setting.value) {
                    let (name, count) = item.split_once([':', '*']).unwrap_or((item, "1"));
                    let count = count.parse().map_err(|_| setting.invalid("write NAME:COUNT,NAME:COUNT"))?;
                    self.import.policy.licenses.insert(name.to_owned(), count);
                }
            }
            "accountingstorageenforce" => self.read_enforcement(line, setting)?,
            "killwait" => self.read_kill_wait(line, setting.number()?),
            "mpidefault" => self.read_mpi_default(line, setting),
            "defmempercpu" | "preemptmode" => inherit(&mut self.defaults, std::slice::from_ref(setting)),
            "preempttype" if setting.has_value("preempt/partition_prio") => self.preempts_by_partition = true,
            "preempttype" if setting.has_value("preempt/none") => {}
            "preempttype" => self.leave_out(line, &setting.name, "add the QOS with sacctmgr, or in the policy"),
            // Values may be passwords, so only names are shown.
            name => {
                let found = ELSEWHERE.iter().find(|(start, _)| name.starts_with(&start.to_ascii_lowercase()));
                self.leave_out(line, &setting.name, found.map_or("the policy has no such setting", |(_, why)| why));
            }
        }
        Ok(())
    }

    /// Each check in Slurm implies that users need an association.
    fn read_enforcement(&mut self, line: &Line, setting: &Setting) -> Result<(), Rejected> {
        for item in items(&setting.value) {
            let (requires_account, lack) = match item.to_ascii_lowercase().as_str() {
                "0" | "no" | "none" => (false, None),
                "1" | "2" | "associations" | "limits" | "qos" | "safe" => (true, None),
                "all" | "wckeys" => (true, Some("wckeys are not checked")),
                "nojobs" | "nosteps" => (false, Some("jobs and steps are always recorded")),
                _ => return Err(setting.invalid("write none, or a list such as associations,limits,qos")),
            };
            self.import.policy.require_account |= requires_account;
            lack.into_iter().for_each(|why| self.leave_out(line, &format!("{}={item}", setting.name), why));
        }
        Ok(())
    }

    fn read_kill_wait(&mut self, line: &Line, seconds: u32) {
        let seconds = u64::from(seconds);
        self.import.policy.max_kill_grace = (seconds != KILL_WAIT_SECONDS).then_some(Time(seconds));
        if seconds > KILL_WAIT_SECONDS {
            let why = format!("it becomes the maximum; jobs need --kill-grace for more than {KILL_WAIT_SECONDS} s");
            self.leave_out(line, "KillWait as a default", &why);
        }
    }

    fn read_mpi_default(&mut self, line: &Line, setting: &Setting) {
        // A version may follow, as in `pmix_v4`.
        match setting.value.to_ascii_lowercase().split('_').next() {
            Some("pmix") => self.import.policy.mpi_default = MpiDefault::Pmix,
            // Slurm's default is `none`, and PMI does no harm to programs that ignore it.
            Some("pmi2" | "none") => self.import.policy.mpi_default = MpiDefault::Pmi2,
            _ => self.leave_out(line, &setting.to_string(), "the policy's mpi_default is pmi2 or pmix"),
        }
    }

    fn read_node_set(&mut self, line: &Line) {
        let (known, others): (Vec<Setting>, Vec<Setting>) =
            line.rest.iter().cloned().partition(|part| part.is("Nodes") || part.is("Feature"));
        for other in others {
            self.leave_out(line, &line.first.to_string(), &format!("{other} is not supported"));
        }
        self.node_sets.insert(line.first.value.clone(), known);
    }

    fn read_nodes(&mut self, line: &Line) -> Result<(), Rejected> {
        let own = line.rest.iter().find(|setting| setting.is("Feature") || setting.is("Features"));
        let features = own.map_or(&self.default_features, |setting| &setting.value).clone();
        if line.first.has_value(DEFAULT) {
            self.default_features = features;
            return Ok(());
        }
        line.rest
            .iter()
            .filter(|setting| setting.is("NodeHostname"))
            .try_for_each(|one| self.read_hostnames(line, one))?;
        for feature in items(&features) {
            self.features.entry(feature.to_owned()).or_default().push(line.first.value.clone());
        }
        let attributes = items(&features).map(|feature| format!("{feature}:yes")).collect::<Vec<_>>().join(";");
        let flag = if attributes.is_empty() { attributes } else { format!("; give them --attributes '{attributes}'") };
        self.leave_out(line, &line.first.to_string(), &format!("agents report their own resources{flag}"));
        Ok(())
    }

    fn read_hostnames(&mut self, line: &Line, setting: &Setting) -> Result<(), Rejected> {
        let names = self.expand(&line.first, &line.first.value)?;
        let hosts = self.expand(setting, &setting.value)?;
        if hosts.len() != 1 && hosts.len() < names.len() {
            return Err(setting.invalid(format!("write one hostname for each of the {} nodes", names.len())));
        }
        let renamed: Vec<_> =
            names.into_iter().zip(hosts.into_iter().cycle()).filter(|(name, host)| name != host).collect();
        if !renamed.is_empty() {
            let why =
                format!("agents go by their hostnames, so the partitions and your scripts use {:.100}", setting.value);
            self.leave_out(line, &format!("the names in {}", line.first), &why);
        }
        self.hostnames.extend(renamed);
        Ok(())
    }

    fn expand(&mut self, setting: &Setting, list: &str) -> Result<Vec<String>, Rejected> {
        let hosts = hostlist::expand(list).map_err(|why| setting.invalid(why))?;
        self.hosts_read += hosts.len().max(1);
        if self.hosts_read > HOSTS_MAX {
            return Err(setting.invalid(format!("all host lists together can have at most {HOSTS_MAX} hosts")));
        }
        Ok(hosts)
    }

    /// A host list in which the names of nodes and node sets are replaced by their hostnames.
    fn hosts(&mut self, setting: &Setting) -> Result<String, Rejected> {
        let mut hosts = Vec::new();
        for name in self.expand(setting, &setting.value)? {
            let Some(parts) = self.node_sets.get(&name) else {
                hosts.push(name);
                continue;
            };
            let listed = parts.iter().filter(|part| part.is("Nodes")).map(|part| &part.value);
            let featured = parts.iter().filter(|part| part.is("Feature"));
            let lists = listed.chain(featured.filter_map(|part| self.features.get(&part.value)).flatten());
            for list in Vec::from_iter(lists.cloned()) {
                hosts.extend(self.expand(setting, &list)?);
            }
        }
        Ok(Vec::from_iter(hosts.iter().map(|name| self.hostnames.get(name).unwrap_or(name).as_str())).join(","))
    }

    fn read_partition(&mut self, line: &Line) -> Result<(), Rejected> {
        if self.import.policy.partitions.len() >= ENTRIES_MAX {
            return Err(line.first.invalid(format!("a policy can have at most {ENTRIES_MAX} partitions")));
        }
        let name = &line.first.value;
        let mut settings = self.defaults.clone();
        let what = format!("partition {name}");
        inherit(&mut settings, &line.rest);
        for setting in settings.iter_mut().filter(|setting| setting.is("Nodes")) {
            setting.value = self.hosts(setting)?;
            setting.operator = Operator::Set;
        }
        if !self.preempts_by_partition {
            let is_preemption = |setting: &&Setting| setting.is("PreemptMode") || setting.is("GraceTime");
            for setting in settings.iter().filter(is_preemption).filter(|one| !one.has_value("OFF") && one.value != "0")
            {
                self.leave_out(line, &what, &format!("{setting} needs PreemptType=preempt/partition_prio"));
            }
            settings.retain(|setting| !is_preemption(&setting));
        }
        let mut one = Partition { priority: 1, ..Partition::default() };
        for rejected in partition::set_all(&mut one, &settings) {
            match rejected {
                Rejected::Unsupported { setting, .. } if restricts_access(&setting) => {
                    one.state = PartitionState::Inactive;
                    let remedy = "name who may use it in allowed_accounts, and remove its state";
                    self.leave_out(line, &what, &format!("{setting} is not supported, so it is closed; {remedy}"));
                }
                Rejected::Unsupported { setting, .. } => {
                    self.leave_out(line, &what, &format!("{setting} is not supported"))
                }
                invalid @ Rejected::Invalid { .. } => return Err(invalid),
            }
        }
        // Slurm shortens a default that is too long for the partition.
        if !line.rest.iter().any(|setting| setting.is("DefaultTime")) {
            one.default_time = one.default_time.map(|time| time.min(one.max_time.unwrap_or(time)));
        }
        for account in &one.allowed_accounts {
            if self.import.policy.accounts.insert(account.clone(), Default::default()).is_none() {
                let why = "Slurm keeps them in its database; add them to the policy, or they cannot use the account";
                self.leave_out(line, &format!("the users of account {account}"), why);
            }
        }
        // In Slurm, the last default wins.
        let partitions = &mut self.import.policy.partitions;
        partitions.values_mut().for_each(|other| other.default &= !one.default);
        partitions
            .insert(name.clone(), one)
            .map_or(Ok(()), |_| Err(line.first.invalid("an earlier line has this name")))
    }
}

/// Whether a partition without this setting, given as `NAME=VALUE`, would be open to more users.
fn restricts_access(setting: &str) -> bool {
    const NAMES: [&str; 7] =
        ["AllocNodes", "AllowGroups", "AllowQos", "DenyAccounts", "DenyQos", "ReqResv", "RootOnly"];
    let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
    !value.is_empty() && NAMES.iter().any(|one| one.eq_ignore_ascii_case(name))
}

/// Adds settings, which replace those of the same name.
fn inherit(settings: &mut Vec<Setting>, newer: &[Setting]) {
    settings.retain(|old| !newer.iter().any(|new| new.is(&old.name)));
    settings.extend_from_slice(newer);
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn convert(files: &[(&str, &str)]) -> Result<Import, String> {
        let directory = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(directory.path().join(name), text).unwrap());
        let shorten = |text: &str| text.replace(&format!("{}/", directory.path().display()), "");
        let Import { policy, left_out } =
            import(&directory.path().join(files[0].0)).map_err(|why| shorten(&why.to_string()))?;
        Ok(Import { policy, left_out: left_out.iter().map(|line| shorten(line)).collect() })
    }

    #[test]
    fn partitions_inherit_defaults_and_the_rest_is_listed() {
        let main = "\u{feff}AccountingStoragePass=secret # no\r\n\r\ninclude nodes*.conf\r\n\
            PartitionName=DEFAULT MaxTime=2-0 OverSubscribe=NO\r\n\
            partitionname=low Nodes=ALL Default=YES GraceTime=60 \\\r\n  DefaultTime=30 MaxNodes=2 LLN=YES\r\n\
            PartitionName=gpu Nodes=cards,n1 PriorityTier=5 PreemptMode=off AllowAccounts=lab MaxTime=INFINITE\r\n\
            PreemptType = preempt/partition_prio\r\nPreemptMode=CANCEL\r\nLicenses=matlab:2,ansys\r\nDefMemPerCPU=500";
        let nodes = "NodeName=g[1-2] CPUs=8 Features=a100\nNodeSet=cards Feature=a100";
        let Import { policy, left_out } = convert(&[("slurm.conf", main), ("nodes-gpu.conf", nodes)]).unwrap();
        let low = json!({
            "agents": "ALL", "default": true, "default_time": "00:30:00", "max_time": "2-00:00:00", "priority": 1,
            "default_mem_per_cpu": 500, "preemption": {"mode": "cancel", "grace_time": "00:01:00"},
            "limits": {"max_nodes": 2},
        });
        let gpu =
            json!({"agents": "g[1-2],n1", "priority": 5, "default_mem_per_cpu": 500, "allowed_accounts": ["lab"]});
        let wanted = json!({"partitions": {"low": low, "gpu": gpu}, "accounts": {"lab": {}}, "licenses": {"ansys": 1, "matlab": 2}});
        assert_eq!(json!(policy), wanted);
        let starts = [
            "slurm.conf:1: AccountingStoragePass: the",
            "nodes-gpu.conf:1: NodeName=g[1-2]: agents report their own resources; give them --attributes 'a100:yes'",
            "slurm.conf:5: partition low: LLN=YES is not supported",
            "slurm.conf:7: the users of account lab",
        ];
        assert_eq!(left_out.len(), starts.len(), "{left_out:?}");
        assert!(left_out.iter().zip(starts).all(|(line, start)| line.starts_with(start)), "{left_out:?}");
    }

    #[test]
    fn partitions_get_hostnames_and_a_default_time_that_they_allow() {
        let text = "NodeName=n[1-2] NodeHostname=rack[7-8]\nNodeName=n3 NodeHostname=n3\n\
            PartitionName=DEFAULT DefaultTime=60\nPartitionName=debug Nodes=n[2-3] MaxTime=5";
        let Import { policy, left_out } = convert(&[("a.conf", text)]).unwrap();
        let debug = json!({"agents": "rack8,n3", "default_time": "00:05:00", "max_time": "00:05:00"});
        assert_eq!(json!(policy), json!({"partitions": {"debug": debug}}));
        assert_eq!(left_out.iter().filter(|line| line.contains("your scripts use rack[7-8]")).count(), 1);
        assert!(convert(&[("a.conf", "NodeName=n[1-3] NodeHostname=a,b")]).unwrap_err().contains("each of the 3"));
    }

    #[test]
    fn a_partition_whose_users_cannot_be_imported_stays_closed() {
        let state = |setting| {
            let text = format!("PartitionName=DEFAULT {setting}\nPartitionName=gpu Nodes=ALL State=UP");
            json!(convert(&[("a.conf", &text)]).unwrap().policy)["partitions"]["gpu"]["state"].clone()
        };
        for setting in ["AllowGroups=staff", "denyaccounts=guests", "AllowQos=high", "RootOnly=YES"] {
            assert_eq!(state(setting), "inactive", "{setting}");
        }
        for setting in ["AllowGroups=all", "RootOnly=NO", "LLN=YES"] {
            assert_eq!(state(setting), json!(null), "{setting}");
        }
    }

    #[test]
    fn enforcement_and_the_wait_before_sigkill_are_kept() {
        let policy = |text| json!(convert(&[("a.conf", text)]).unwrap().policy);
        assert_eq!(policy("AccountingStorageEnforce=limits,qos"), json!({"require_account": true}));
        assert_eq!(policy("AccountingStorageEnforce=none\nKillWait=10"), json!({"max_kill_grace": "00:00:10"}));
    }

    #[test]
    fn the_default_for_mpi_is_kept() {
        let imported = |name: &str| convert(&[("a.conf", &format!("MpiDefault={name}"))]).unwrap();
        assert_eq!(json!(imported("pmix_v4").policy), json!({"mpi_default": "pmix"}));
        assert!(imported("none").policy.is_empty() && imported("none").left_out.is_empty());
        assert!(imported("cray_shasta").left_out[0].ends_with("mpi_default is pmi2 or pmix"));
    }

    #[test]
    fn too_many_hosts_are_refused_before_they_are_expanded() {
        let lines = |line: fn(u32) -> String| (0..3000).map(line).collect::<String>();
        let partitions = lines(|number| format!("PartitionName=p{number} Nodes=n[1-99999]\n"));
        let nodes = lines(|_| "NodeName=n[1-99999] Feature=f\n".to_owned());
        for text in [partitions, nodes + "NodeSet=s Feature=f\nPartitionName=p Nodes=s"] {
            let said = convert(&[("a.conf", &text)]).unwrap_err();
            assert!(said.starts_with("a.conf:") && said.contains("at most 500000 hosts"), "{said}");
        }
    }

    #[test]
    fn mistakes_are_refused_with_their_place() {
        let cases = [
            ("\nPartitionName=a MaxTime=soon", "a.conf:2: MaxTime=soon is invalid"),
            ("PartitionName=a\nPartitionName=a", "a.conf:2: PartitionName=a is invalid"),
            ("PartitionName=a DefaultTime=60 MaxTime=5", "partitions.a.default_time"),
            ("PartitionName=a Default", "a.conf:1: Default has no value"),
            ("Include a.conf", "includes itself"),
            ("Include b.conf", "cannot read b.conf"),
        ];
        for (text, wanted) in cases {
            let said = convert(&[("a.conf", text)]).unwrap_err();
            assert!(said.contains(wanted), "{text}: {said}");
        }
    }
}
