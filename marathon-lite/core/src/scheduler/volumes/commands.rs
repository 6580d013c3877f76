//! Carries out commands about volumes.

use crate::{
    app::PathId,
    instances::Instance,
    reservations::{Reservation, ReservationOutcome, Status, names},
    run_spec::RunSpec,
    scheduler::{Answer, Body, Marathon, Refused, RequestId, requests::authorise::Intent},
};
use access::Identity;
use proto_types::{AgentId, ReservationId, TaskId, VolumeId};

/// All commands but `Remove` also apply to the other volumes of the same instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VolumeCommand {
    /// Create empty, detached volumes for one instance of an app or pod.
    Create { app: PathId, agent: AgentId },
    /// Give a volume to an app or pod, which need not exist yet.
    Attach {
        name: String,
        app: PathId,
        replaced: Replaced,
        /// Which agent's data to use, if several have a volume of this name.
        agent: Option<AgentId>,
    },
    /// Take a volume from its app, and keep it. An empty one takes its place.
    Detach(String),
    /// Restart a volume's retention time.
    Keep(String),
    /// Remove a volume with its data.
    Remove {
        name: String,
        /// The agent on which the caller has seen it. The data may have returned on another one since.
        agent: Option<AgentId>,
    },
}

/// Which of the app's volumes an attached one replaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Replaced {
    /// One, if the app has enough and the choice is obvious.
    Obvious,
    Named(String),
    Nothing,
}

impl Marathon {
    /// The command waits for a new list, because it may name a volume that an agent has only just reported.
    pub(crate) fn queue_volume_command(
        &mut self,
        caller: Option<&Identity>,
        request: RequestId,
        command: VolumeCommand,
    ) {
        self.volumes.request_list().commands.push((caller.cloned(), request, command));
    }

    pub(super) fn run_volume_command(&mut self, caller: Option<&Identity>, request: RequestId, command: VolumeCommand) {
        let done = match command {
            VolumeCommand::Create { app, agent } => match self.create_volumes(request, &app, agent) {
                Ok(()) => return,
                Err(refused) => Err(refused),
            },
            VolumeCommand::Attach { name, app, replaced, agent } => self
                .named_volume(caller, &name)
                .and_then(|(one, index)| self.attach_volume((one, index), &app, &replaced, agent.as_ref())),
            VolumeCommand::Detach(name) => self.named_volume(caller, &name).map(|(one, _)| {
                self.reservations.held_back_for(&one).into_iter().for_each(|older| self.put_reservation(older));
                self.detach_volume(&one)
            }),
            VolumeCommand::Keep(name) => self.named_volume(caller, &name).map(|(one, _)| {
                self.put_reservation(one.with_status(one.status, self.wall()));
                names_of(&one)
            }),
            VolumeCommand::Remove { name, agent } => self
                .named_volume(caller, &name)
                .and_then(|(one, index)| self.remove_volume(&name, (one, index), agent.as_ref())),
        };
        self.outbox.push(Body::Reply(request, done.map(Answer::Volumes)));
    }

    /// The reservation and the number of a volume, if the caller may change its app.
    fn named_volume(&self, caller: Option<&Identity>, name: &str) -> Result<(Reservation, usize), Refused> {
        let found = names::split(name).and_then(|(id, index)| {
            let one = self.reservations.get(&id).filter(|one| one.status != Status::Removing)?;
            one.slots.get(index)?.exists().then(|| (one.clone(), index))
        });
        let (one, index) = found.ok_or_else(|| Refused::NotFound(format!("marathon-lite has no volume {name}")))?;
        self.authorise(caller, Intent::ChangeVolumesOf(one.app()))?;
        Ok((one, index))
    }

    fn create_volumes(&mut self, request: RequestId, app: &PathId, agent: AgentId) -> Result<(), Refused> {
        let spec = RunSpec::find(&self.view.root, app).filter(RunSpec::is_resident);
        let spec =
            spec.ok_or_else(|| Refused::NotFound(format!("there is no app or pod {app} with persistent volumes")))?;
        if !self.subscribed {
            // Commands before 0.6 retry because of the last three words.
            return Err(Refused::Busy("marathon-lite is not connected to the master; try again later".to_owned()));
        }
        let id = names::marked(&self.ids.instance(app), &self.config.launch.framework_name);
        let now = self.wall();
        // The next list brings the hostname.
        let host = agent.to_string();
        let new = id.and_then(|id| Reservation::new(Instance::new(id, app.clone(), agent, host, now)));
        let new = new.ok_or_else(|| Refused::Argument(format!("{app} is too long for the name of a volume")))?;
        self.volumes.creating.insert(new.id.clone(), request);
        self.change_reservation(new.fitted(&spec).with_status(Status::Detached, now));
        Ok(())
    }

    pub(super) fn answer_creation(&mut self, id: &ReservationId, outcome: &ReservationOutcome) {
        let Some(request) = self.volumes.creating.remove(id) else { return };
        let answer = match (outcome, self.reservations.get(id)) {
            (ReservationOutcome::Made, Some(new)) => Ok(Answer::Volumes(names_of(new))),
            (ReservationOutcome::Refused(why), _) => Err(Refused::Conflict(format!("cannot create the volume: {why}"))),
            (ReservationOutcome::Busy(why), _) => Err(Refused::Busy(format!("cannot create the volume: {why}"))),
            _ => Err(Refused::NotFound("cannot create the volume: the agent is unknown or gone".to_owned())),
        };
        self.volumes.request_list();
        self.outbox.push(Body::Reply(request, answer));
    }

    pub(super) fn detach_volume(&mut self, one: &Reservation) -> Vec<VolumeId> {
        self.change_reservation(one.with_status(Status::Detached, self.wall()));
        self.stop_users(one);
        names_of(one)
    }

    /// Stops the instance that uses a reservation, and does not wait for it if its agent is unreachable.
    pub(super) fn stop_users(&mut self, one: &Reservation) {
        let users = self.instances.on_agent(one.agent()).filter(|user| user.reservation.as_ref() == Some(&one.id));
        let users: Vec<TaskId> = users.map(|user| user.id.clone()).collect();
        users.iter().for_each(|user| self.wipe(user));
    }

    fn remove_volume(
        &mut self,
        name: &str,
        (mut one, index): (Reservation, usize),
        agent: Option<&AgentId>,
    ) -> Result<Vec<VolumeId>, Refused> {
        if agent.is_some_and(|agent| agent != one.agent()) {
            return Err(Refused::Conflict(format!(
                "the data of {name} is now on agent {}, so nothing was removed; see `proffer volume list`",
                one.agent()
            )));
        }
        if one.status == Status::Attached {
            return Err(Refused::Conflict(format!(
                "{} needs the volume; first scale it down, remove it, or run `proffer volume detach {name}`",
                one.app()
            )));
        }
        if one.volumes().count() == 1 {
            self.give_up_reservation(&one.id);
        } else {
            one.slots[index].is_removed = true;
            self.change_reservation(one);
        }
        Ok(Vec::new())
    }
}

pub(super) fn names_of(reservation: &Reservation) -> Vec<VolumeId> {
    reservation.volumes().map(|(name, _)| name).collect()
}
