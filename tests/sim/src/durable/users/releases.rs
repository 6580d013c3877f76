//! A user who takes a stack through good and bad releases, maintenance, new secrets and every kind of rollback.

use super::{
    apps::awaited_decision,
    stack::{DATABASE, GROUP, PASSWORD, Program, Quality, Stack},
};
use crate::{
    kernel::{Event, rng::SeededRng},
    world::World,
};
use marathon_lite_core::{
    app::PathId,
    run_spec::RunSpec,
    scheduler::{Command, Edit, Force, RequestId, SecretChange, View},
    secrets::{Content, Kind, Name},
};
use serde_json::json;
use std::num::NonZeroU32;

/// Everything that the next command is drawn from.
struct Choice<'a> {
    rng: &'a mut SeededRng,
    view: &'a View,
    stack: &'a mut Stack,
    request: u64,
    force: Force,
}

impl World {
    pub(crate) fn on_release_user_acts(&mut self) {
        self.plan_request(Event::ReleaseUserActs);
        // After a restore, the manual asks for the secrets first.
        let awaits_release = self.awaits_release_of_apps();
        if awaits_release && (self.faults_over || !self.kernel.rngs.users.once_in(4)) {
            return;
        }
        let Some(view) = self.marathon().map(|(_, view)| view.clone()) else { return };
        let request = self.next_request();
        let rng = &mut self.kernel.rngs.users;
        let force = [Force::Never, Force::IfFailing, Force::Always][rng.index(3)];
        let stack = self.stack.get_or_insert_with(|| Stack::good(request));
        let mut choice = Choice { rng, view: &view, stack, request, force };
        let command = if awaits_release || password().is_none_or(|name| view.secrets.entry(&name).is_err()) {
            choice.set_secret()
        } else if self.faults_over {
            choice.repair()
        } else {
            choice.any_command()
        };
        let Some(command) = command else { return };
        self.kernel.note(format_args!("request {request}: {}", describe(&command, self.stack.as_ref())));
        self.checker.stack_requested(request, &command);
        self.checker.secret_may_restart(&view);
        self.ask_marathon(RequestId(request), command);
    }
}

impl Choice<'_> {
    /// None: the drawn command has no object now.
    fn any_command(&mut self) -> Option<Command> {
        if self.view.root.group(&path(GROUP)?).is_none() {
            return Some(self.apply());
        }
        match self.rng.below(20) {
            0..=7 => {
                self.edit_stack();
                Some(self.apply())
            }
            8..=9 => self.scale(),
            10..=11 => self.set_secret(),
            12 => Some(Command::Secret { name: password()?, change: SecretChange::RollBack(None), force: self.force }),
            13 => self.any_app().map(|id| self.edit(Edit::RollBack { id, version: None })),
            14 => self.roll_back_group(),
            15 => self.any_app().map(|id| self.edit(Edit::RestartApp(id))),
            16..=18 => self.steer_deployment(),
            _ => self.disturb_instances(),
        }
    }

    fn edit_stack(&mut self) {
        let version = self.request;
        let new = Program { quality: Quality::draw(self.rng), version, needs: 0 };
        let stack = &mut *self.stack;
        match self.rng.below(8) {
            0 => return,
            1 => {
                stack.database = new;
                return;
            }
            2..=3 => stack.migration = new,
            4 => stack.renames += 1,
            5 => stack.instances = 1 + self.rng.below(3) as u32,
            _ => stack.draw_strategy(self.rng),
        }
        stack.web = Program { quality: Quality::draw(self.rng), version, needs: stack.migration.version };
    }

    fn apply(&self) -> Command {
        self.edit(Edit::Apply(self.stack.documents()))
    }

    fn scale(&mut self) -> Option<Command> {
        if self.rng.once_in(4) {
            return Some(self.edit(Edit::UpdateGroup { id: path(GROUP)?, body: json!({"scaleBy": 0}) }));
        }
        let id = self.any_app()?;
        let most = if id.as_str().contains("web") { 3 } else { 1 };
        let body = json!({"instances": self.rng.below(most + 1)});
        Some(self.edit(Edit::UpdateApp { id, body, partial: true, create: false }))
    }

    fn set_secret(&self) -> Option<Command> {
        let value = Content(self.request.to_string().as_bytes().into());
        Some(Command::Secret { name: password()?, change: SecretChange::Set(value), force: self.force })
    }

    fn roll_back_group(&mut self) -> Option<Command> {
        let id = path(GROUP)?;
        let version = *self.rng.pick(&self.view.root_versions.versions_of(&id))?;
        let edit = match self.rng.once_in(2) {
            true => Edit::RollBack { id, version: Some(version) },
            false => Edit::UpdateGroup { id, body: json!({"version": version.to_string()}) },
        };
        Some(self.edit(edit))
    }

    fn steer_deployment(&mut self) -> Option<Command> {
        let app = self.any_app()?;
        let id = self.view.deployment_of(&app)?.id.clone();
        Some(match self.rng.below(3) {
            0 => Command::Promote(id),
            1 => Command::EndDeployment { id, revert: true },
            _ => Command::EndDeployment { id, revert: false },
        })
    }

    fn disturb_instances(&mut self) -> Option<Command> {
        let id = self.any_app()?;
        let instances = self.view.instances.get(&id).into_iter().flat_map(|all| all.keys()).take(1).cloned().collect();
        Some(match self.rng.below(4) {
            0 => Command::ResetDelay(id),
            1 => Command::Rebalance { path: id, max_per_hour: NonZeroU32::new(600) },
            kind => Command::KillInstances { instances, scale: kind == 2, wipe: false, force: true },
        })
    }

    /// After the faults, the user applies a correct file, and again only if the faults have made its release fail.
    fn repair(&mut self) -> Option<Command> {
        if let Some(command) = awaited_decision(self.view, &path(DATABASE)?) {
            return Some(Command::Volume(command));
        }
        if self.stack.is_repair && self.is_on_its_way() {
            return None;
        }
        *self.stack = Stack { is_repair: true, ..Stack::good(self.request) };
        self.force = Force::Always;
        Some(self.apply())
    }

    fn is_on_its_way(&self) -> bool {
        self.stack.apps().iter().all(|(id, program, _)| {
            let app = path(id).and_then(|id| self.view.root.app(&id));
            let app = app.filter(|app| app.cmd == Some(program.to_string()));
            app.is_some_and(|app| self.view.failed_release(&RunSpec::App(app.clone())).is_none())
        })
    }

    fn any_app(&mut self) -> Option<PathId> {
        let group = path(GROUP)?;
        let ids: Vec<&PathId> = self.view.root.apps_below(&group).map(|app| &app.id).collect();
        self.rng.pick(&ids).map(|id| PathId::clone(id))
    }

    const fn edit(&self, edit: Edit) -> Command {
        Command::Edit { edit, force: self.force, dry_run: false }
    }
}

fn path(text: &str) -> Option<PathId> {
    PathId::parse(text).ok()
}

fn password() -> Option<Name> {
    Name::new(Kind::Secret, PASSWORD).ok()
}

/// The documents of a whole stack would fill the record.
fn describe(command: &Command, stack: Option<&Stack>) -> String {
    match (command, stack) {
        (Command::Edit { edit: Edit::Apply(_), force, .. }, Some(stack)) => {
            let apps = stack.apps().map(|(id, program, instances)| format!("{id} {instances} x {program}"));
            format!("apply {apps:?} with {}, force: {force:?}", stack.strategy)
        }
        _ => format!("{command:?}"),
    }
}
