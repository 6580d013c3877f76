//! Restores a backup.
//!
//! It checks the whole file and takes every store from its servers before it replaces anything. Each store is then
//! replaced in one step, so an interrupted restore can simply be repeated.

use super::{
    file::Reader,
    stores::{StoreOptions, show},
};
use crate::usage;
use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use framework_durable::{FrameworkRestore, backup::StoreLocation};
use master::MasterRestore;
use proffer_proto::{
    storage::v1::{FrameworkBackup, backup_record::Content},
    v1::BackupCluster,
};
use proto_types::release::{Release, VERSION};
use proto_types::server::FRAMEWORK_ROLES;
use setup::AsOwner;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{BufReader, Seek},
    path::PathBuf,
    time::Duration,
};
use tokio::time::timeout;

/// How long a store in ZooKeeper may stay in use. The session of a killed server lasts 10 s by default.
const TIMEOUT: Duration = Duration::from_secs(20);

/// After this time, the operator is told what the command waits for.
const NOTICE_DELAY: Duration = Duration::from_secs(2);

/// What `backup restore` takes.
#[derive(Debug, Args)]
pub struct Options {
    /// A file from `proffer backup create`, or - for standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    places: StoreOptions,
    /// Name of the framework to restore, if the backup has several of one kind.
    #[arg(long, value_name = "NAME")]
    framework: Vec<String>,
}

/// Tells the operator what was done.
type Report = fn(&str) -> std::io::Result<()>;

/// A backup without its history and accounting, which may be too large for memory.
struct Backup {
    cluster: BackupCluster,
    registry: Vec<u8>,
    frameworks: Vec<FrameworkBackup>,
    /// The names of the frameworks with records of jobs.
    accounted: BTreeSet<String>,
}

/// The stores that no server can use at the moment, each with its description.
#[derive(Default)]
struct Stores {
    master: Option<(MasterRestore, String)>,
    frameworks: Vec<(FrameworkRestore, String)>,
    /// The role of each of those and the id that it will use, by its name.
    restored: BTreeMap<String, (String, Option<String>)>,
    /// With the name of its framework.
    accounting: Option<(batch::backup::Restore, String)>,
}

/// A backup is read twice, so standard input goes to a temporary file first.
fn open(path: &std::path::Path) -> std::io::Result<File> {
    if path.as_os_str() != "-" {
        return File::open(path);
    }
    let mut file = tempfile::tempfile()?;
    std::io::copy(&mut std::io::stdin(), &mut file)?;
    file.rewind().map(|()| file)
}

pub async fn run(mut options: Options, report: Report) -> Result<()> {
    let machine = options.places.control_directory().as_deref().map(control::State::read).transpose()?;
    machine.iter().for_each(|machine| options.places.use_control_machine(machine));
    options.places.check()?;
    let refused = |error: anyhow::Error| usage(format!("cannot restore {}: {error:#}", options.file.display()));
    let mut file = open(&options.file).map_err(|error| refused(error.into()))?;
    let mut backup = read(&file).map_err(refused)?;
    file.rewind().context("it is read twice, so it must be a regular file").map_err(refused)?;
    let cluster = backup.cluster.cluster_id.clone();
    let created = proffer_client::datetime::show(backup.cluster.created_ms);
    let frameworks = choose(std::mem::take(&mut backup.frameworks), &options)?;
    let _owner = machine.as_ref().map(|machine| AsOwner::of(&machine.directory.join("control"))).transpose()?;
    let was_paused = set_paused(machine.as_ref(), true).await?;
    let mut stores = Stores::default();
    let taken = stores.take(backup, frameworks, &options.places).await.context("nothing was restored");
    let replaced = if taken.is_ok() { stores.replace(&file, report).await } else { Ok(()) };
    stores.close().await;
    replaced.context("the restore is incomplete; remove the cause and run it again")?;
    set_paused(machine.as_ref().filter(|_| taken.is_ok() || !was_paused), false).await?;
    taken?;
    if options.places.master().is_some() {
        eprintln!("proffer: if you have withdrawn tokens, users or machines since the backup, withdraw them again");
    }
    let first = if machine.is_some() {
        "The masters and frameworks are starting. Read"
    } else {
        "Start the masters and the frameworks, read"
    };
    report(&format!(
        "This is the state of cluster {cluster} at {created}. {first} `proffer status`, and then run `proffer backup release`."
    ))?;
    Ok(())
}

async fn set_paused(machine: Option<&control::State>, is_paused: bool) -> Result<bool> {
    let Some(machine) = machine else { return Ok(false) };
    if is_paused {
        eprintln!(
            "proffer: pausing the control machines; if you interrupt this, run it again, or `proffer control resume`"
        );
    }
    Ok(control::set_paused(machine, is_paused).await?)
}

/// Reads and checks the whole file.
fn read(file: &File) -> Result<Backup> {
    let mut reader = Reader::new(BufReader::new(file))?;
    let mut cluster = None;
    let mut registry = Vec::new();
    let mut frameworks = Vec::new();
    let mut accounted = BTreeSet::new();
    while let Some(content) = reader.next()? {
        match content {
            Content::Framework(framework) => frameworks.push(framework),
            Content::Accounting(part) => drop(accounted.insert(part.framework)),
            Content::Master(chunk) => {
                cluster = cluster.or(chunk.cluster);
                registry.extend(chunk.registry);
            }
        }
    }
    let cluster = cluster.context("it contains no registry")?;
    for version in frameworks.iter().map(|framework| &framework.version).chain([&cluster.version]) {
        let is_newer = Release::of(version) > Release::of(VERSION);
        ensure!(!is_newer, "it comes from version {version}, and this is {VERSION}; use the newer Proffer");
    }
    Ok(Backup { cluster, registry, frameworks, accounted })
}

/// The frameworks to restore, with their places. Says which parts are left out.
fn choose(mut all: Vec<FrameworkBackup>, options: &Options) -> Result<Vec<(FrameworkBackup, StoreLocation)>> {
    if let Some(name) = options.framework.iter().find(|name| !all.iter().any(|one| one.name == **name)) {
        return Err(usage(format!("--framework: the backup has no framework {name}")));
    }
    let mut chosen = Vec::new();
    for role in FRAMEWORK_ROLES {
        let mut of_role: Vec<FrameworkBackup> = all.extract_if(.., |one| one.role == role).collect();
        let names = of_role.iter().map(|one| &*one.name).collect::<Vec<_>>().join(", ");
        let Some(place) = options.places.framework(role) else {
            if !of_role.is_empty() {
                eprintln!("proffer: {names} is not restored, because neither --{role}-dir nor --{role}-zk is given");
            }
            continue;
        };
        if of_role.len() > 1 {
            of_role.retain(|one| options.framework.contains(&one.name));
            if of_role.len() != 1 {
                return Err(usage(format!("the backup has the frameworks {names}; choose one with --framework")));
            }
        }
        match of_role.pop() {
            Some(framework) => chosen.push((framework, place)),
            // Without an engine, `proffer up` does not run it.
            None if role == "docker" && options.places.is_of_up() => {}
            None => eprintln!("proffer: the backup has no {role} framework, so {} stays as it is", show(&place)),
        }
    }
    match options.places.master() {
        None if chosen.is_empty() => return Err(usage("the backup contains none of the parts that you named")),
        None => eprintln!("proffer: the master's state is not restored, because --master-dir is not given"),
        Some(_) => {}
    }
    Ok(chosen)
}

impl Stores {
    async fn take(
        &mut self,
        backup: Backup,
        frameworks: Vec<(FrameworkBackup, StoreLocation)>,
        places: &StoreOptions,
    ) -> Result<()> {
        if let Some((directory, zk)) = places.master() {
            let registry = zk.as_ref().map(|zk| format!("{zk} and ")).unwrap_or_default();
            let part = format!("the master's state in {registry}{}", directory.display());
            let begun = MasterRestore::begin(backup.cluster, &backup.registry, &directory, zk);
            self.master = Some((wait_for(&part, Box::pin(begun)).await?, part));
        }
        let accounted = frameworks.iter().find_map(|(framework, _)| backup.accounted.get(&framework.name));
        for (framework, place) in frameworks {
            let part = format!("{} in {}", framework.name, show(&place));
            let name = framework.name.clone();
            let role = framework.role.clone();
            let mut restore = wait_for(&part, Box::pin(FrameworkRestore::begin(framework, place))).await?;
            let id = restore.id_mut().map(|id| {
                *id = self.successor_of(id).unwrap_or_else(|| id.clone());
                id.clone()
            });
            self.restored.insert(name, (role, id));
            self.frameworks.push((restore, part));
        }
        match (accounted, places.accounting()) {
            (Some(name), Some(directory)) => {
                self.accounting = Some((batch::backup::Restore::begin(&directory, name).await?, name.clone()))
            }
            (Some(name), None) => {
                eprintln!("proffer: the accounting of {name} is not restored, because --batch-dir is not given")
            }
            (None, _) => {}
        }
        Ok(())
    }

    /// The id under which a framework has gone on after its teardown, if the masters know one.
    fn successor_of(&self, id: &str) -> Option<String> {
        let (master, _) = self.master.as_ref()?;
        master.successors.iter().find(|(earlier, _)| earlier.as_str() == id).map(|(_, later)| later.to_string())
    }

    async fn replace(&mut self, file: &File, report: Report) -> Result<()> {
        for (framework, part) in &mut self.frameworks {
            framework.replace().await.context(part.clone())?;
        }
        if let Some((master, part)) = &mut self.master {
            master.replace_registry().await.context(part.clone())?;
        }
        let mut reader = Reader::new(BufReader::new(file))?;
        while let Some(content) = reader.next()? {
            match (content, &mut self.master, &self.accounting) {
                (Content::Master(chunk), Some((master, part)), _) => {
                    master.add_history(chunk).await.context(part.clone())?
                }
                (Content::Accounting(part), _, Some((accounting, name))) if part.framework == *name => {
                    accounting.add(&serde_json::from_slice(&part.page).context("cannot read the accounting")?).await?;
                }
                _ => {}
            }
        }
        let parts = self.master.iter().map(|(_, part)| part).chain(self.frameworks.iter().map(|(_, part)| part));
        for part in parts {
            report(&format!("restored {part}"))?;
        }
        if let Some((_, name)) = &self.accounting {
            report(&format!("restored the accounting of {name}"))?;
        }
        for agent in self.master.iter().flat_map(|(master, _)| &master.deactivated) {
            report(&format!("agent {agent} was out of service, and is now only deactivated"))?;
        }
        for (id, name) in self.master.iter().flat_map(|(master, _)| &master.later_ids) {
            let unused = self.restored.get(name).filter(|(_, used)| used.as_deref() != Some(id.as_str()));
            let Some((role, _)) = unused else { continue };
            report(&format!(
                "{name} has had the id {id} since the backup, and {}",
                remedy_for_later_id(role, id.as_str())
            ))?;
        }
        if let Some((master, _)) = &self.master {
            report_additions(master, report)?;
        }
        Ok(())
    }

    async fn close(self) {
        if let Some((master, _)) = self.master {
            master.close().await;
        }
        for (framework, _) in self.frameworks {
            framework.close().await;
        }
    }
}

/// Says what has become of the users and machines that were added since the backup.
fn report_additions(master: &MasterRestore, report: Report) -> std::io::Result<()> {
    for name in master.lost_users.iter().map(|id| access::name_of(id)) {
        report(&format!("the backup lacks the user {name}; add them again with `proffer user add {name} --restore`"))?;
    }
    if !master.knows_later_additions {
        report("if machines that have joined since the backup stay away, start them with --join and a new token")?;
        report("the users who were added since the backup may be unknown; give their names to no other person")?;
    }
    Ok(())
}

/// A framework that started from nothing got a second id. The restored one does not see the tasks of that id.
fn remedy_for_later_id(role: &str, id: &str) -> String {
    if role == "docker" {
        return format!(
            "the containers from that time are removed with their anonymous volumes after 7 days, or by `proffer teardown \
             {id}`; save their data first"
        );
    }
    format!("its tasks would run twice; run `proffer teardown {id}` before `proffer backup release`")
}

/// Waits until no server uses a store.
async fn wait_for<T, E: Into<anyhow::Error>>(
    part: &str,
    mut begun: impl Future<Output = Result<T, E>> + Unpin,
) -> Result<T> {
    let begun = match timeout(NOTICE_DELAY, &mut begun).await {
        Ok(begun) => begun,
        Err(_) => {
            eprintln!("proffer: waiting until no server uses {part}");
            timeout(TIMEOUT, begun).await.map_err(|_| {
                anyhow!("{part} is still in use, or ZooKeeper does not answer; stop all masters and frameworks first")
            })?
        }
    };
    begun.map_err(|error| explain(error.into()).context(part.to_owned()))
}

/// Adds the remedy to an error of a store.
fn explain(error: anyhow::Error) -> anyhow::Error {
    let remedy = match error.chain().find_map(|cause| cause.downcast_ref::<coordination::Error>()) {
        Some(coordination::Error::Busy(_)) => {
            return anyhow!("a server is using it; stop all masters and frameworks first");
        }
        Some(coordination::Error::WrongCluster { .. } | coordination::Error::Damaged { .. }) => {
            "check the place; to replace this log, first move the file away, or remove the path with `deleteall` in \
             zkCli.sh"
        }
        _ => return error,
    };
    anyhow!("{error:#}; {remedy}")
}
