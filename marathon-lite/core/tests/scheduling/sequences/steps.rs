//! The commands of a user, and the events that happen to the shop.

use super::{
    file::{CODE, DATABASE, GROUP, MIGRATION, PASSWORD, Variant},
    program::{Part, Program, Quality, WRONG_PASSWORD},
    rules::Wish,
    shop::Shop,
};
use crate::world::path;
use marathon_lite_core::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::{Answer, Command, Edit, Force, Refused, SecretChange},
    secrets::{Content, Kind, Name},
};
use serde_json::json;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    ReleaseDatabase(Quality),
    ReleaseWeb(Quality),
    /// A new migration, and a web app that needs it.
    ReleaseMigration(Quality, Quality),
    /// A good database, and a crashing web app.
    ReleaseDatabaseAndWeb,
    LowerCount(Quality),
    Rename(Quality),
    NewRoute(Quality),
    ApplyAgain,
    ScaleGroupToZero,
    ScaleToZero(Part),
    ScaleBack,
    SetSecret,
    SetWrongSecret,
    RollBackSecret,
    /// New code of the web app in a configuration file. It needs the migration that is defined now.
    SetCode,
    RollBackApp(Part),
    RollBackDeployment,
    RollBackGroup,
    /// Marathon's `PUT` with the group's first version.
    PutVersion,
    Restart(Part),
    CancelDeployment,
    Promote,
    InstanceDies(Part),
    DatabaseIsAway,
    LeaderChanges,
    /// A minute passes.
    Wait,
    /// The first minutes of a release pass.
    WaitLong,
}

pub(super) const STEPS: [Step; 44] = [
    Step::ReleaseDatabase(Quality::Good),
    Step::ReleaseDatabase(Quality::Crashing),
    Step::ReleaseDatabase(Quality::Hanging),
    Step::ReleaseDatabase(Quality::CrashingLate),
    Step::ReleaseDatabase(Quality::Unstartable),
    Step::ReleaseWeb(Quality::Good),
    Step::ReleaseWeb(Quality::Crashing),
    Step::ReleaseWeb(Quality::Hanging),
    Step::ReleaseWeb(Quality::CrashingLate),
    Step::ReleaseMigration(Quality::Good, Quality::Good),
    Step::ReleaseMigration(Quality::Good, Quality::CrashingLate),
    Step::ReleaseMigration(Quality::Crashing, Quality::Good),
    Step::ReleaseMigration(Quality::Hanging, Quality::Good),
    Step::ReleaseMigration(Quality::CrashingLate, Quality::Good),
    Step::ReleaseDatabaseAndWeb,
    Step::LowerCount(Quality::Good),
    Step::LowerCount(Quality::Crashing),
    Step::Rename(Quality::Good),
    Step::Rename(Quality::Crashing),
    Step::NewRoute(Quality::Good),
    Step::NewRoute(Quality::Hanging),
    Step::ApplyAgain,
    Step::ScaleGroupToZero,
    Step::ScaleToZero(Part::Database),
    Step::ScaleToZero(Part::Web),
    Step::ScaleBack,
    Step::SetSecret,
    Step::SetWrongSecret,
    Step::RollBackSecret,
    Step::SetCode,
    Step::RollBackApp(Part::Database),
    Step::RollBackApp(Part::Web),
    Step::RollBackDeployment,
    Step::RollBackGroup,
    Step::PutVersion,
    Step::Restart(Part::Migration),
    Step::Restart(Part::Web),
    Step::CancelDeployment,
    Step::Promote,
    Step::InstanceDies(Part::Web),
    Step::DatabaseIsAway,
    Step::LeaderChanges,
    Step::Wait,
    Step::WaitLong,
];

impl Step {
    pub(super) fn name(self) -> String {
        format!("{self:?}").replace(' ', "")
    }

    /// Whether the variant has this step. The test's pod has no health check, and a file cannot remove a pod.
    pub(super) fn fits(self, variant: Variant) -> bool {
        match self {
            Self::ReleaseWeb(Quality::Hanging) | Self::Rename(_) | Self::NewRoute(_) => variant != Variant::Pod,
            Self::LowerCount(_) => !matches!(variant, Variant::FixedPort | Variant::EveryAgent),
            Self::ScaleToZero(Part::Web) => variant != Variant::EveryAgent,
            Self::Promote => variant == Variant::Canary,
            _ => true,
        }
    }
}

impl Shop {
    /// Returns false if there was nothing to do, or marathon-lite has refused it.
    pub(super) fn take(&mut self, step: Step) -> bool {
        if !matches!(step, Step::Wait | Step::WaitLong | Step::LeaderChanges) {
            self.awaited_password = None;
        }
        match step {
            Step::ApplyAgain => self.apply(),
            Step::ScaleGroupToZero => {
                self.edit(Edit::UpdateGroup { id: path(GROUP), body: json!({"scaleBy": 0}) }, Wish::Scale(0))
            }
            Step::ScaleToZero(part) => self.scale(part, 0),
            Step::ScaleBack => self.scale(Part::Database, 1) | self.scale(Part::Web, self.file.variant.instances()),
            Step::SetSecret => self.set_secret("right"),
            Step::SetWrongSecret => self.set_secret(WRONG_PASSWORD),
            Step::RollBackSecret => self.change_secret(&SecretChange::RollBack(None), Wish::RollBackSecret),
            Step::SetCode => self.set_code(),
            Step::RollBackApp(part) => {
                self.edit(Edit::RollBack { id: self.id_of(part), version: None }, Wish::GoBack(Some(part)))
            }
            Step::RollBackDeployment => self.end_deployment(true, Wish::RollBack),
            Step::RollBackGroup => self.roll_back_group(),
            Step::PutVersion => {
                let body = json!({"version": self.first_version.to_string()});
                self.edit(Edit::UpdateGroup { id: path(GROUP), body }, Wish::GoBack(None))
            }
            Step::Restart(part) => self.edit(Edit::RestartApp(self.id_of(part)), Wish::Restart(part)),
            Step::CancelDeployment => self.end_deployment(false, Wish::Cancel),
            Step::Promote => self.promote(),
            Step::InstanceDies(part) => self.kill_one(part),
            Step::DatabaseIsAway => self.take_database_away(),
            Step::LeaderChanges => self.change_leader(),
            Step::Wait => self.wait(60),
            Step::WaitLong => self.wait(660),
            release => {
                self.edit_file(release);
                self.apply()
            }
        }
    }

    fn edit_file(&mut self, step: Step) {
        let version = self.next_number();
        let new = |part, quality| Program { part, version, quality };
        let file = &mut self.file;
        match step {
            Step::ReleaseDatabase(quality) => file.database = new(Part::Database, quality),
            Step::ReleaseWeb(quality) => file.web = new(Part::Web, quality),
            Step::ReleaseMigration(migration, web) => {
                file.migration = new(Part::Migration, migration);
                file.web = new(Part::Web, web);
            }
            Step::ReleaseDatabaseAndWeb => {
                file.database = new(Part::Database, Quality::Good);
                file.web = new(Part::Web, Quality::Crashing);
            }
            Step::LowerCount(quality) => {
                file.web = new(Part::Web, quality);
                file.instances = Some(1);
            }
            Step::Rename(quality) => {
                file.web = new(Part::Web, quality);
                file.renames += 1;
                file.instances = Some(file.variant.instances());
            }
            Step::NewRoute(quality) => file.api = Some(new(Part::Api, quality)),
            other => panic!("{other:?} is no release"),
        }
    }

    /// Replaces every program by a good one, and asks for the usual number of instances.
    pub(super) fn repair(&mut self) {
        self.edit_file(Step::ReleaseDatabase(Quality::Good));
        self.edit_file(Step::ReleaseMigration(Quality::Good, Quality::Good));
        self.file.api = None;
        self.file.instances = Some(self.file.variant.instances());
        self.file.names_all_counts = true;
        self.set_secret("right");
        assert!(self.apply(), "a correct file is refused");
    }

    pub(super) fn apply(&mut self) -> bool {
        let is_applied = self.edit(Edit::Apply(self.file.documents()), Wish::Apply(self.file.clone()));
        self.file.instances = None;
        is_applied
    }

    pub(super) fn set_secret(&mut self, word: &str) -> bool {
        let value = format!("{word}{}", self.next_number());
        let must_arrive = word != WRONG_PASSWORD && self.has_only_failed_migration();
        let is_set = self.change_secret(&SecretChange::Set(Content(value.as_bytes().into())), Wish::SetSecret);
        self.awaited_password = (is_set && must_arrive).then_some(value);
        is_set
    }

    pub(super) fn set_code(&mut self) -> bool {
        let name = Name::new(Kind::Config, CODE).unwrap();
        let code = format!("code{}", self.next_number());
        let change = SecretChange::Set(Content(code.as_bytes().into()));
        self.send(|force| Command::Secret { name: name.clone(), change: change.clone(), force }, Wish::SetCode(code))
    }

    pub(super) fn promote(&mut self) -> bool {
        let ids: Vec<_> = self.world.view().deployments.keys().cloned().collect();
        ids.into_iter().any(|id| self.world.command(Command::Promote(id)).is_ok())
    }

    fn change_secret(&mut self, change: &SecretChange, wish: Wish) -> bool {
        let name = Name::new(Kind::Secret, PASSWORD).unwrap();
        self.send(|force| Command::Secret { name: name.clone(), change: change.clone(), force }, wish)
    }

    fn scale(&mut self, part: Part, instances: u32) -> bool {
        let id = self.id_of(part);
        let edit = match RunSpec::find(&self.world.view().root, &id) {
            None => return false,
            Some(spec) if spec.instances() == instances => return false,
            Some(RunSpec::App(_)) => {
                Edit::UpdateApp { id, body: json!({"instances": instances}), partial: true, create: false }
            }
            Some(RunSpec::Pod(pod)) => {
                let mut body = json!(pod.render());
                body["scaling"]["instances"] = instances.into();
                Edit::UpdatePod { id, body }
            }
        };
        self.edit(edit, if part == Part::Web { Wish::Scale(instances) } else { Wish::Nothing })
    }

    fn end_deployment(&mut self, revert: bool, wish: Wish) -> bool {
        let view = self.world.view();
        let Some(latest) = view.deployments.values().max_by_key(|deployment| deployment.version) else { return false };
        self.send(|_| Command::EndDeployment { id: latest.id.clone(), revert }, wish)
    }

    /// Searches the group's versions as `proffer group rollback` does.
    fn roll_back_group(&mut self) -> bool {
        let view = self.world.view();
        let earlier: Vec<Timestamp> = view.root_versions.versions_of(&path("/")).into_iter().skip(1).collect();
        for version in earlier.into_iter().filter(|version| !view.has_failed(*version)) {
            let edit = Edit::RollBack { id: path(GROUP), version: Some(version) };
            let answer = self.world.command(Command::Edit { edit: edit.clone(), force: Force::Never, dry_run: true });
            if let Ok(Answer::Planned(plan)) = answer
                && !plan.is_over()
                && view.unproven_in(&plan, version).is_empty()
            {
                return self.edit(edit, Wish::RollBack);
            }
        }
        false
    }

    /// A rollback may have undone a rename, so the web app is the one that exists.
    fn id_of(&self, part: Part) -> PathId {
        match part {
            Part::Database => path(DATABASE),
            Part::Migration => path(MIGRATION),
            Part::Web | Part::Api => {
                let view = self.world.view();
                let ids = view.specs().map(|spec| spec.id().clone());
                ids.filter(|id| id.as_str().contains("web")).max().unwrap_or_else(|| self.file.web_id())
            }
        }
    }

    #[expect(clippy::needless_pass_by_value, reason = "callers build the edit in place")]
    fn edit(&mut self, edit: Edit, wish: Wish) -> bool {
        self.send(|force| Command::Edit { edit: edit.clone(), force, dry_run: false }, wish)
    }

    /// Sends a command as `proffer` does. If a deployment is in its way, the user adds `--force`.
    fn send(&mut self, command: impl Fn(Force) -> Command, wish: Wish) -> bool {
        let before = self.world.view();
        let mut answer = self.world.command(command(Force::IfFailing));
        if let Err(Refused::Locked(in_the_way)) = &answer {
            self.rules.note_locked(&before, in_the_way);
            answer = self.world.command(command(Force::Always));
        }
        match &answer {
            Ok(answer) => self.rules.note_wish(wish, answer, &before, &self.world.view()),
            Err(refused) => self.trace(format_args!("refused: {refused:?}")),
        }
        self.check();
        answer.is_ok()
    }
}
