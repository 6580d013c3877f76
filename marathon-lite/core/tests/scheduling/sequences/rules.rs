//! The rules of releases as invariants. They compare the evidence with what the user has asked for.

use super::{
    evidence::Evidence,
    file::{DATABASE, File, MIGRATION, Variant},
    program::{Part, Program, Quality, Release},
    routes::Routes,
    rule::Rule,
};
use crate::world::{World, path};
use marathon_lite_core::{
    app::{PathId, Timestamp},
    deployment::DeploymentId,
    run_spec::RunSpec,
    scheduler::{Answer, View},
};
use std::collections::{BTreeMap, BTreeSet};

/// What a user has asked for with a command.
#[derive(Debug, Clone)]
pub(super) enum Wish {
    Apply(File),
    /// This number of web instances.
    Scale(u32),
    SetSecret,
    RollBackSecret,
    SetCode(String),
    /// The rollback of a deployment or group.
    RollBack,
    /// An earlier version of one app, or of all, whatever their volumes have seen.
    GoBack(Option<Part>),
    Restart(Part),
    Cancel,
    Nothing,
}

/// A release that has replaced all instances of its app.
#[derive(Debug, Clone)]
struct Succeeded {
    release: Release,
    /// The newest migration that had succeeded by then.
    migration: u32,
}

#[derive(Debug)]
pub(super) struct Rules {
    variant: Variant,
    evidence: Evidence,
    pub(super) violations: BTreeMap<Rule, String>,
    /// The migration that each version of the web app needs.
    needs: BTreeMap<u32, u32>,
    /// The migration that each value of the configuration file needs.
    code_needs: BTreeMap<String, u32>,
    /// The versions of the migration that may start.
    asked_migrations: BTreeSet<u32>,
    /// The programs that marathon-lite has given up, and that the user has not asked for since.
    given_up: BTreeSet<Program>,
    /// Those of them that it had given up before the database's present outage.
    given_up_before_outage: BTreeSet<Program>,
    /// The database that has last started on the volume.
    on_volume: Option<Program>,
    /// Whether the user has accepted that an older database starts.
    may_downgrade: bool,
    /// The releases that have succeeded, the latest last. A user's rollback clears the list.
    succeeded: BTreeMap<Part, Vec<Succeeded>>,
    /// The number of web instances that no release may take away.
    web_floor: u32,
    /// The number of instances that a version of the web app asks for.
    web_counts: BTreeMap<u32, u32>,
    /// Whether the user has scaled the web app to 0. During a rename, only the new app is scaled back.
    was_suspended: bool,
    /// The ended deployments that were checked, or that the user has ended.
    ended: BTreeSet<DeploymentId>,
}

impl Rules {
    pub(super) fn new(variant: Variant) -> Self {
        Self {
            variant,
            evidence: Evidence::default(),
            violations: BTreeMap::new(),
            needs: BTreeMap::new(),
            code_needs: BTreeMap::new(),
            asked_migrations: BTreeSet::new(),
            given_up: BTreeSet::new(),
            given_up_before_outage: BTreeSet::new(),
            on_volume: None,
            may_downgrade: false,
            succeeded: BTreeMap::new(),
            web_floor: variant.instances(),
            web_counts: BTreeMap::new(),
            was_suspended: false,
            ended: BTreeSet::new(),
        }
    }

    pub(super) fn violate(&mut self, rule: Rule, detail: String) {
        self.violations.entry(rule).or_insert(detail);
    }

    pub(super) fn note_wish(&mut self, wish: Wish, _answer: &Answer, before: &View, after: &View) {
        self.ended.extend(before.deployments.keys().filter(|id| !after.deployments.contains_key(*id)).cloned());
        match wish {
            Wish::Apply(file) => self.note_file(&file, after),
            Wish::Scale(instances) if self.variant != Variant::EveryAgent => {
                self.web_floor = instances;
                self.web_counts.clear();
                self.was_suspended |= instances == 0;
            }
            Wish::SetSecret | Wish::Restart(Part::Migration) => self.note_new_run(&wish, after),
            Wish::RollBackSecret => {
                self.note_new_run(&wish, after);
                self.succeeded.remove(&Part::Web);
            }
            Wish::SetCode(code) => {
                self.code_needs
                    .extend(defined(after, Part::Migration).pop().map(|migration| (code, migration.version)));
            }
            Wish::Restart(part) => self.note_restart(part, after),
            Wish::RollBack => self.note_rollback(None, !self.has_database_succeeded(), after),
            Wish::GoBack(part) => self.note_rollback(part, true, after),
            Wish::Scale(_) | Wish::Cancel | Wish::Nothing => {}
        }
    }

    fn note_file(&mut self, file: &File, after: &View) {
        for program in file.programs() {
            self.given_up.remove(&program);
        }
        self.needs.entry(file.web.version).or_insert(file.migration.version);
        self.asked_migrations.insert(file.migration.version);
        if let Some(web) = RunSpec::find(&after.root, &file.web_id()) {
            self.web_counts.insert(file.web.version, web.instances());
        }
    }

    /// A restart may skip a migration that was rolled back, if it says so.
    fn note_restart(&mut self, part: Part, after: &View) {
        self.given_up.retain(|program| program.part != part);
        let mut notes = after.deployments.values().flat_map(|deployment| deployment.notes.iter());
        if notes.any(|note| note.text.contains("without the migration")) {
            self.needs.extend(defined(after, part).iter().map(|program| (program.version, 0)));
            self.code_needs.clear();
        }
    }

    /// A restart runs the migration as it is defined. A secret must not run one that is older than the last success.
    fn note_new_run(&mut self, wish: &Wish, after: &View) {
        let Some(defined) = defined(after, Part::Migration).pop() else { return };
        let last = self.evidence.migrated.last().map_or(0, |program| program.version);
        if matches!(wish, Wish::Restart(_)) || defined.version >= last {
            self.asked_migrations.insert(defined.version);
        }
    }

    fn note_rollback(&mut self, only: Option<Part>, may_downgrade: bool, after: &View) {
        for part in Part::ALL.into_iter().filter(|part| only.is_none_or(|only| only == *part)) {
            let programs = defined(after, part);
            self.given_up.retain(|program| !programs.contains(program));
            match part {
                Part::Database if may_downgrade => self.may_downgrade = true,
                Part::Database => continue,
                Part::Migration => self.asked_migrations.retain(|asked| programs.iter().any(|p| p.version == *asked)),
                Part::Web | Part::Api => {}
            }
            self.succeeded.remove(&part);
        }
        // Marathon's call also restores the number of instances, and a rollback may restore a lower one.
        for spec in after.specs().filter(|spec| program_of(spec).part == Part::Web) {
            self.web_floor = self.web_floor.min(spec.instances());
        }
    }

    pub(super) fn has_succeeded(&self, release: &Release) -> bool {
        self.last_success_of(&release.app).is_some_and(|last| last.release.program == release.program)
    }

    fn has_database_succeeded(&self) -> bool {
        self.last_success(Part::Database).map(|last| last.release.program) == self.on_volume
    }

    fn last_success_of(&self, app: &PathId) -> Option<&Succeeded> {
        self.succeeded.values().flatten().rfind(|succeeded| succeeded.release.app == *app)
    }

    fn last_success(&self, part: Part) -> Option<&Succeeded> {
        self.succeeded.get(&part)?.last()
    }

    pub(super) fn note_locked(&mut self, view: &View, in_the_way: &[DeploymentId]) {
        let Some(migration) = RunSpec::find(&view.root, &path(MIGRATION)) else { return };
        let has_failed = view.ended_runs(&migration).is_some_and(|(_, failed)| failed > 0);
        let holder = view.deployment_of(migration.id()).map(|deployment| deployment.id.clone());
        let is_behind_it = |spec: &RunSpec| view.deployment_of(spec.id()).map(|own| &own.id) == holder.as_ref();
        let has_failed_web = view.specs().filter(is_behind_it).any(|spec| {
            spec.instances() > 0 && view.failed_release(&spec).is_some_and(|failure| failure.at >= migration.version())
        });
        if has_failed && has_failed_web && in_the_way == holder.as_slice() {
            self.violate(Rule::AFailedMigrationBlocksNoChange, format!("{in_the_way:?} is in the way"));
        }
    }

    /// Checks everything that has happened since the last call.
    pub(super) fn check(&mut self, world: &World, routes: &Routes, is_database_away: bool) {
        let view = world.view();
        let news = self.evidence.follow(world);
        for release in &news.launched {
            self.check_launch(release, is_database_away);
        }
        if news.stopped.iter().any(|release| release.program.part == Part::Web) {
            self.check_remaining_instances(&news.stopped);
        }
        self.check_routes(routes);
        self.check_ended_deployments(&view);
        self.note_results(&view);
        if !is_database_away {
            self.given_up_before_outage.clone_from(&self.given_up);
        }
    }

    fn check_launch(&mut self, release: &Release, is_database_away: bool) {
        let program = release.program;
        let is_only_choice = self.last_success_of(&release.app).is_none() || self.on_volume == Some(program);
        if self.given_up.contains(&program) && !is_only_choice {
            self.violate(Rule::OnlyTheUserDeploysAFailedReleaseAgain, format!("{program} starts again"));
        }
        match program.part {
            Part::Database if program.quality != Quality::Unstartable => self.check_database_start(program),
            Part::Migration if !self.asked_migrations.contains(&program.version) => {
                self.violate(Rule::NoMigrationRunsUnasked, format!("{program} starts"));
            }
            Part::Web => self.check_web_start(release, is_database_away),
            _ => {}
        }
    }

    fn check_database_start(&mut self, program: Program) {
        if let Some(newer) = self.on_volume.filter(|last| last.version > program.version && !self.may_downgrade) {
            self.violate(Rule::NoOlderProgramStartsOnNewerData, format!("{program} starts after {newer}"));
        }
        if self.on_volume.is_some_and(|last| last.version < program.version) {
            self.may_downgrade = false;
        }
        self.on_volume = Some(program);
    }

    fn check_web_start(&mut self, release: &Release, is_database_away: bool) {
        let program = release.program;
        let needed = self.needs[&program.version].max(self.code_needs.get(&release.code).copied().unwrap_or(0));
        if self.evidence.migrated.iter().all(|migration| migration.version < needed) {
            self.violate(Rule::NoMigrationIsSkipped, format!("{release:?} starts without migration {needed}"));
        }
        let Some([.., predecessor, working]) = self.succeeded.get(&Part::Web).map(Vec::as_slice) else { return };
        if predecessor.release.app != working.release.app {
            return;
        }
        let returns = program == predecessor.release.program && program != working.release.program;
        let is_blamed_for_outage = is_database_away && !self.given_up_before_outage.contains(&working.release.program);
        if returns && (working.migration > predecessor.migration || is_blamed_for_outage) {
            let detail = format!("{program} returns after {}", working.release.program);
            self.violate(Rule::NoPredecessorReturnsAcrossAMigrationOrAnOutage, detail);
        } else if returns {
            self.succeeded.entry(Part::Web).or_default().pop();
        }
    }

    /// An instance with a fixed port has to give it up.
    fn check_remaining_instances(&mut self, stopped: &[Release]) {
        let is_trusted = |release: &&Release| self.evidence.proven.contains(release);
        let left: Vec<&Release> = self.evidence.serving(Part::Web).filter(is_trusted).collect();
        let counts = left.iter().filter_map(|release| self.web_counts.get(&release.program.version));
        let floor = counts.copied().fold(self.web_floor, u32::min);
        let is_lost = |release: &Release| is_trusted(&release) && !self.given_up.contains(&release.program);
        let is_too_few = left.len() < floor as usize && stopped.iter().any(is_lost);
        if is_too_few && self.variant != Variant::FixedPort {
            let detail = format!("{stopped:?} stop, and only {left:?} are left");
            self.violate(Rule::WorkingInstancesStayUntilTheyAreReplaced, detail);
        }
        self.web_floor = floor;
    }

    /// Load balancers serve no pods. An app that has served its path keeps it, also while it is down.
    fn check_routes(&mut self, routes: &Routes) {
        let has_proven_instance = self.evidence.serving(Part::Web).any(|web| self.evidence.proven.contains(web));
        if self.variant == Variant::Pod || !has_proven_instance {
            return;
        }
        for path in ["/", "/api"] {
            let target = routes.target(path);
            if !target.is_some_and(|(app, has_server)| has_server || self.evidence.has_served.contains(app)) {
                self.violate(Rule::RoutesLeadToServingInstances, format!("{path} leads to {target:?}"));
            }
        }
    }

    /// Marathon's clients take the end of a deployment for its success.
    fn check_ended_deployments(&mut self, view: &View) {
        for ended in view.ended.values() {
            if self.ended.insert(ended.id.clone())
                && let Some(why) = ended.failure.as_ref().filter(|_| self.variant != Variant::RollbackOnFailure)
            {
                self.violate(Rule::AFailedDeploymentStaysListed, format!("it has ended because {why}"));
            }
        }
    }

    /// Notes which releases have succeeded, and which ones marathon-lite has given up.
    fn note_results(&mut self, view: &View) {
        for spec in view.specs() {
            let program = program_of(&spec);
            let has_worked = self.last_success_of(spec.id()).is_some_and(|last| last.release.program == program);
            let failure = view.failed_release(&spec).filter(|_| program.part != Part::Migration);
            let working = view.fallback(&spec).map(|working| program_of(&working));
            if failure.is_some() && working.map_or(!has_worked, |working| working != program) {
                self.given_up.insert(program);
            }
            let is_watched = view.releases_of(&spec).is_some_and(|releases| releases.state_name() == "watched");
            if is_watched && self.evidence.proven.iter().any(|release| release.program == program) {
                self.given_up.remove(&program);
            }
            let is_deployed = view
                .deployment_of(spec.id())
                .is_some_and(|deployment| deployment.unfinished().any(|action| action.id == *spec.id()));
            let live = self.evidence.live(program.part).map(|live| &live.release);
            let live: Vec<&Release> = live.filter(|release| release.app == *spec.id()).collect();
            let is_complete = live.iter().all(|release| release.program == program);
            let Some(release) = live.first().filter(|release| self.evidence.proven.contains(**release)) else {
                continue;
            };
            if is_complete && !is_deployed && !has_worked && view.failed_release(&spec).is_none() {
                let migration = self.evidence.migrated.iter().map(|migration| migration.version).max().unwrap_or(0);
                let succeeded = Succeeded { release: Release::clone(release), migration };
                self.succeeded.entry(program.part).or_default().push(succeeded);
                self.given_up.remove(&program);
            }
        }
    }

    /// Once everything has settled, an app that had a working release serves, or `status` says why it cannot.
    pub(super) fn check_settled(&mut self, world: &World) {
        let view = world.view();
        self.evidence.follow(world);
        let problems = view.problems(Timestamp::from_millis(world.now.wall.0));
        for part in [Part::Database, Part::Web] {
            let is_wanted = match part {
                Part::Database => view.root.app(&path(DATABASE)).is_some_and(|app| app.instances > 0),
                // `rollbackOnFailure` also undoes scaling that makes no progress.
                _ if self.variant == Variant::RollbackOnFailure && self.was_suspended => {
                    self.web_floor > 0
                        && view.specs().any(|spec| program_of(&spec).part == part && spec.instances() > 0)
                }
                _ => self.web_floor > 0,
            };
            let could_serve = match (part, self.last_success(part)) {
                (Part::Database, Some(last)) => {
                    last.release.quality() == Quality::Good && self.on_volume == Some(last.release.program)
                }
                // A removed app with a fixed port has given it up for good.
                (_, last) => last.is_some_and(|last| {
                    let is_renamed =
                        view.specs().any(|spec| program_of(&spec).part == part && *spec.id() != last.release.app);
                    let has_left = is_renamed && (self.variant == Variant::FixedPort || self.was_suspended);
                    last.release.quality() == Quality::Good && !has_left
                }),
            };
            // A release without instances has no trial, so it may become the working one although it is broken.
            let is_explained = self.was_suspended && !problems.is_empty();
            if is_wanted && could_serve && !is_explained && self.evidence.serving(part).next().is_none() {
                self.violate(Rule::TheWorkingReleaseServes, format!("{part:?} is down"));
            }
        }
        if problems.is_empty()
            && let Some(what) = self.first_difference(&view)
            && !waits_by_design(&view)
        {
            self.violate(Rule::StatusNamesWhatDoesNotRun, format!("{what}, but there is no problem"));
        }
    }

    pub(super) fn check_repaired(&mut self, world: &World, file: &File) {
        let view = world.view();
        self.evidence.follow(world);
        let mut programs: Vec<Program> = view.specs().map(|spec| program_of(&spec)).collect();
        programs.sort();
        let problems = view.problems(Timestamp::from_millis(world.now.wall.0));
        let fault = if programs != Vec::from_iter(file.programs()) {
            Some(format!("{programs:?} are defined"))
        } else if self.evidence.migrated.last() != Some(&file.migration) {
            Some("the migration has not run".to_owned())
        } else {
            self.first_difference(&view).or_else(|| Some(problems.first()?.title.clone()))
        };
        if let Some(fault) = fault {
            self.violate(Rule::ACorrectFileRepairsEverything, fault);
        }
    }

    /// Something that is not as it is defined.
    fn first_difference(&self, view: &View) -> Option<String> {
        if let Some(id) = view.deployments.keys().next() {
            return Some(format!("deployment {id} is open"));
        }
        for spec in view.specs().filter(|spec| spec.run_once().is_none()) {
            let program = program_of(&spec);
            let serving: Vec<Program> = self
                .evidence
                .serving(program.part)
                .filter(|release| release.app == *spec.id())
                .map(|release| release.program)
                .collect();
            if serving != vec![program; spec.instances() as usize] {
                return Some(format!("{} is {program}, and {serving:?} serve", spec.id()));
            }
        }
        None
    }
}

/// A canary waits for a person.
fn waits_by_design(view: &View) -> bool {
    view.deployments
        .values()
        .any(|deployment| deployment.actions().any(|action| deployment.awaits_promotion(&action.id)))
}

fn program_of(spec: &RunSpec) -> Program {
    match spec {
        RunSpec::App(app) => Program::parse(app.cmd.as_deref().unwrap()),
        RunSpec::Pod(pod) => {
            let rendered = serde_json::json!(pod.render());
            Program::parse(rendered["containers"][0]["exec"]["command"]["shell"].as_str().unwrap())
        }
    }
}

/// The programs that the apps of one part have now. The web app has two during a rename.
fn defined(view: &View, part: Part) -> Vec<Program> {
    view.specs().map(|spec| program_of(&spec)).filter(|program| program.part == part).collect()
}
