//! Rebuilds the state of a new leader from the store.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::{DeploymentId, Unrecoverable, Versions, recover},
    group::{Group, Root, RootHistory},
    instances::{Instance, Instances, RunProgress, read_instance},
    launch::{Delay, LaunchQueue},
    pods::PodDefinition,
    problems::Restore,
    release::Record,
    reservations::{self, Reservations},
    run_spec::RunSpec,
    scheduler::{
        Config, Marathon, View,
        instances::transitions::rules,
        stored::{self, Key, Undo},
    },
    secrets::{Catalog, Content},
    stored::Malformed,
};
use durable_core::Unreadable;
use imbl::OrdMap;
use proto_types::{FrameworkId, Now, TaskId, time::Wall};
use std::{collections::BTreeMap, num::NonZeroU32, sync::Arc};

/// What was found so far.
struct Found {
    view: View,
    apps: Vec<AppDefinition>,
    pods: Vec<PodDefinition>,
    groups: Vec<Group>,
    undos: BTreeMap<Timestamp, Undo>,
    plans: BTreeMap<DeploymentId, Vec<u8>>,
    progress: BTreeMap<DeploymentId, Vec<u8>>,
    delays: BTreeMap<PathId, Delay>,
    instances: Vec<Instance>,
    attempts: Vec<(TaskId, NonZeroU32)>,
    reservations: Reservations,
    releases: BTreeMap<PathId, Record>,
}

impl Marathon {
    /// Goes on where the leader before was, from everything that is stored. `seed` is drawn at random.
    pub fn recover<K: AsRef<str>, V: AsRef<[u8]>>(
        config: Config,
        objects: impl IntoIterator<Item = (K, V)>,
        seed: u128,
        now: Now,
    ) -> Result<Self, Unreadable> {
        let mut found = Found::new(&config);
        for (key, bytes) in objects {
            let key = key.as_ref();
            let bytes = bytes.as_ref();
            // A key of another form was written by a later version, for something that this one does not have.
            let Some(name) = Key::parse(key) else { continue };
            found.take(name, bytes, &config).map_err(|why| Unreadable::new(&key, &why))?;
        }
        let root = found.root();
        found.view.root_versions = root_versions(&root, &found.undos, config.versions_kept);
        found.view.root = root;
        let wall = Timestamp::from_millis(now.wall.0);
        let lost = found.deployments(wall)?;
        let instances = found.instances(wall);
        let queue = LaunchQueue::new(config.launch.clone(), found.delays);
        let mut marathon = Self::new(config, found.view, instances, queue, found.reservations, seed, now);
        marathon.recover_releases(found.releases);
        marathon.resume_work();
        for (instance, attempt) in found.attempts {
            marathon.restore_attempt(instance, attempt);
        }
        for id in lost {
            marathon.outbox.remove(&Key::Deployment(id.clone()));
            marathon.outbox.remove(&Key::DeploymentStep(id));
        }
        Ok(marathon)
    }
}

impl Found {
    fn new(config: &Config) -> Self {
        Self {
            view: View {
                root: Root::new(Timestamp::default()),
                framework: None,
                settings: Arc::new(config.launch.clone()),
                instances: OrdMap::new(),
                reservations: Reservations::default(),
                deployments: OrdMap::new(),
                locks: OrdMap::new(),
                ended: OrdMap::new(),
                queue: OrdMap::new(),
                failures: OrdMap::new(),
                restarts: OrdMap::new(),
                runs: OrdMap::new(),
                awaited: OrdMap::new(),
                scaling: OrdMap::new(),
                dropped_since: OrdMap::new(),
                at_maximum: OrdMap::new(),
                traffic: OrdMap::new(),
                rebalancing: OrdMap::new(),
                failed_moves: OrdMap::new(),
                releases: OrdMap::new(),
                objections: OrdMap::new(),
                unserved: OrdMap::new(),
                images: OrdMap::new(),
                app_versions: OrdMap::new(),
                pod_versions: OrdMap::new(),
                root_versions: RootHistory::new(config.versions_kept),
                restore: Restore::default(),
                secrets: Catalog::default(),
            },
            apps: Vec::new(),
            pods: Vec::new(),
            groups: Vec::new(),
            undos: BTreeMap::new(),
            plans: BTreeMap::new(),
            progress: BTreeMap::new(),
            delays: BTreeMap::new(),
            instances: Vec::new(),
            attempts: Vec::new(),
            reservations: Reservations::default(),
            releases: BTreeMap::new(),
        }
    }

    fn take(&mut self, key: Key, bytes: &[u8], config: &Config) -> Result<(), Malformed> {
        let capabilities = &config.capabilities;
        match key {
            Key::Framework => {
                let id = std::str::from_utf8(bytes).ok().and_then(|text| FrameworkId::new(text).ok());
                self.view.framework = Some(id.ok_or(Malformed::Invalid("must be a framework id"))?);
            }
            Key::RestoreGrace => self.view.restore.holds_balancers = true,
            Key::Restored => {
                let at = serde_json::from_slice(bytes).map_err(Malformed::Json)?;
                self.view.restore.restored = Some(Wall(at));
            }
            Key::App(_) => self.apps.push(stored::read_app(bytes, capabilities)?),
            Key::Pod(_) => self.pods.push(stored::read_pod(bytes, capabilities)?),
            Key::Group(_) => self.groups.push(stored::read_group(bytes)?),
            Key::AppVersion(id, version) => {
                let app = Arc::new(stored::read_app(bytes, capabilities)?);
                self.view.app_versions.entry(id).or_default().insert(version, app);
            }
            Key::PodVersion(id, version) => {
                let pod = Arc::new(stored::read_pod(bytes, capabilities)?);
                self.view.pod_versions.entry(id).or_default().insert(version, pod);
            }
            Key::RootVersion(version) => {
                self.undos.insert(version, stored::read_undo(bytes, capabilities)?);
            }
            Key::Deployment(id) => {
                self.plans.insert(id, bytes.to_vec());
            }
            Key::DeploymentStep(id) => {
                self.progress.insert(id, bytes.to_vec());
            }
            Key::Ended(id) => {
                self.view.ended.insert(id, Arc::new(stored::read_ended(bytes)?));
            }
            Key::Instance(id) => {
                self.instances.push(read_instance(&id, bytes)?);
            }
            Key::Reservation(id) | Key::KeptReservation(id) => {
                self.reservations.put(reservations::stored::read(&id, bytes)?);
            }
            Key::Failure(id) => {
                self.view.failures.insert(id, stored::read_failure(bytes)?);
            }
            Key::Delay(id) => {
                self.delays.insert(id, stored::read_delay(bytes)?);
            }
            Key::Restarts(id) => {
                self.view.restarts.insert(id, stored::read_restarts(bytes)?);
            }
            Key::Attempt(id) => {
                let attempt = serde_json::from_slice(bytes).map_err(Malformed::Json)?;
                self.attempts.push((id, attempt));
            }
            Key::Secret(name) => {
                self.view.secrets.stored.insert(name.clone());
                self.view.secrets.entries.insert(name, Arc::new(stored::read_secret(bytes)?));
            }
            Key::SecretValue(name, at) => drop(self.view.secrets.contents.insert((name, at), Content(bytes.into()))),
            Key::Rebalancing(path) => {
                drop(self.view.rebalancing.insert(path, crate::scheduler::Rebalancing::read(bytes)?))
            }
            Key::Releases(id) => drop(self.releases.insert(id, Record::read(bytes)?)),
            Key::SecretHolds(framework) => {
                self.view.secrets.holds.insert(framework, serde_json::from_slice(bytes).map_err(Malformed::Json)?);
            }
            Key::Images(id) => drop(self.view.images.insert(id, Arc::new(stored::read_images(bytes)?))),
            Key::Runs(id) => {
                self.view.runs.insert(id, RunProgress::read(bytes)?);
            }
        }
        Ok(())
    }

    fn root(&mut self) -> Root {
        let mut root = Root::new(Timestamp::default());
        for app in self.apps.drain(..) {
            root.put_app(Arc::new(app), Timestamp::default());
        }
        for pod in self.pods.drain(..) {
            root.put_pod(Arc::new(pod), Timestamp::default());
        }
        // Those inside before those around them: each put gives the groups above its own version.
        self.groups.sort_by(|one, other| other.id.cmp(&one.id));
        for group in self.groups.drain(..) {
            root.put_group(group);
        }
        root
    }

    /// The deployments that were under way; those that need a version that is not kept cannot go on.
    fn deployments(&mut self, now: Timestamp) -> Result<Vec<DeploymentId>, Unreadable> {
        let mut lost = Vec::new();
        for (id, plan) in std::mem::take(&mut self.plans) {
            let unreadable = |why: Malformed| Unreadable::new(&Key::Deployment(id.clone()), &why);
            let progress = self
                .progress
                .get(&id)
                .ok_or_else(|| unreadable(Malformed::Invalid("its progress record is missing")))?;
            let mut deployment = match recover(id.clone(), &plan, progress, &self.view.root, &self.view) {
                Ok(deployment) => deployment,
                Err(Unrecoverable::NoSuchVersion) => {
                    lost.push(id);
                    continue;
                }
                Err(Unrecoverable::Malformed(why)) => return Err(unreadable(why)),
            };
            deployment.resume(now);
            self.view.locks.extend(deployment.locks());
            self.view.deployments.insert(id, Arc::new(deployment));
        }
        Ok(lost)
    }

    fn instances(&mut self, now: Timestamp) -> Instances {
        let stored = std::mem::take(&mut self.instances);
        let specs: BTreeMap<TaskId, RunSpec> =
            stored.iter().filter_map(|one| Some((one.id.clone(), self.spec_of(one)?))).collect();
        Instances::recover(stored, |one| rules(specs.get(&one.id)), now)
    }

    /// What an instance was launched from.
    fn spec_of(&self, instance: &Instance) -> Option<RunSpec> {
        self.view.kept_spec(instance).or_else(|| RunSpec::find(&self.view.root, &instance.app))
    }
}

impl Versions for View {
    fn app(&self, id: &PathId, version: Timestamp) -> Option<Arc<AppDefinition>> {
        self.app_versions.get(id)?.get(&version).cloned()
    }

    fn pod(&self, id: &PathId, version: Timestamp) -> Option<Arc<PodDefinition>> {
        self.pod_versions.get(id)?.get(&version).cloned()
    }
}

/// The versions of the root, each found by undoing what the next one changed.
fn root_versions(root: &Root, undos: &BTreeMap<Timestamp, Undo>, kept: usize) -> RootHistory {
    let mut roots = Vec::new();
    let mut root = root.clone();
    for undo in undos.values().rev() {
        let before = undo.undone(&root);
        roots.push(root);
        root = before;
    }
    let mut history = RootHistory::new(kept);
    for ((version, undo), root) in undos.iter().zip(roots.into_iter().rev()) {
        history.add(*version, root, &undo.changed_groups());
    }
    history
}
