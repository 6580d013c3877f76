//! Requests, keeps and releases the reservations of resident instances.

use crate::{
    app::PathId,
    instances::{Condition, Instance, write_instance},
    reservations::{Claim, Home, Word},
    run_spec::RunSpec,
    scheduler::{
        Body, Marathon,
        stored::{Changes, Key},
    },
};
use proto_types::{AgentId, OfferId, ReservationId, Role, TaskState};
use std::time::Duration;

/// Between questions about homes in which nobody lives. They cost the master nothing.
pub(crate) const ASKED_EVERY: Duration = Duration::from_secs(60);
/// What no home could be made of is offered again after this.
const REFUSED_FOR: Duration = Duration::from_secs(5);
/// The master rescinds no offer for a claim that changes nothing. They come again after this, with the rest of the home.
const UNCHANGED_FOR: Duration = Duration::from_millis(100);

impl Marathon {
    /// Has the master make or change a home. It is stored before, so that no leader after this one makes another. Others
    /// get the offers only if the master refuses.
    pub(crate) fn claim(&mut self, claim: Claim, offers: Vec<OfferId>) {
        let Claim { home, reservation } = claim;
        let agent = home.agent().clone();
        self.homes.hold(&home.id, offers);
        // One that is changed may have other ports.
        if self.homes.get(&home.id) != Some(&home) {
            self.put_home(home);
        }
        self.outbox.push(Body::Claim(agent, Box::new(reservation)));
    }

    /// The master's answers may come in another order than they were asked for, and to a question that was asked twice.
    pub(crate) fn on_home(&mut self, agent: AgentId, id: ReservationId, word: Word) {
        let offers = self.homes.release(&id);
        if !offers.is_empty() {
            self.outbox.push(Body::Decline(offers, if word == Word::Made { UNCHANGED_FOR } else { REFUSED_FOR }));
        }
        let home = self.homes.get(&id).cloned();
        match (word, home) {
            (Word::Made, Some(home)) if !home.is_given_up() => {
                if !home.is_made() {
                    self.put_home(home.made(self.wall()));
                }
            }
            // Nobody wants it any more.
            (Word::Made, _) => self.outbox.push(Body::GiveBack(agent, id)),
            (Word::Gone, Some(home)) => self.forget_home(&home),
            (Word::Refused(_), Some(home)) if !home.is_made() && !home.is_given_up() => self.not_made(&home),
            // What is there and cannot be changed or given back now is asked about again later.
            (Word::Gone | Word::Refused(_), _) => {}
        }
    }

    /// The master refused to make it, or has made it before and cannot say so now.
    fn not_made(&mut self, home: &Home) {
        if !self.is_vacant(home) {
            return self.put_home(home.made(self.wall()));
        }
        self.give_up_home(&home.id);
        self.outbox.push(Body::GiveBack(home.agent().clone(), home.id.clone()));
        if let Some(spec) = RunSpec::find(&self.view.root, &home.place.app) {
            let (app, version) = (&home.place.app, spec.config_version());
            self.queue.failed(app, version, spec.backoff(), Duration::ZERO, self.wall());
        }
    }

    /// Somebody lives there now, so the master has made it, whether it has said so or not.
    pub(crate) fn moved_in(&mut self, instance: &Instance) {
        if let Some(home) = self.home_of(instance).filter(|home| !home.is_made()) {
            let home = home.made(self.wall());
            self.put_home(home);
        }
    }

    /// An instance is no more. The next one moves in, unless its home was given up with it.
    pub(crate) fn left_home(&mut self, instance: &Instance) {
        let Some(home) = self.home_of(instance).cloned() else { return };
        // Whether its agent is gone with it the master knows.
        let lost = matches!(instance.condition, Condition::Task(TaskState::Gone | TaskState::GoneByOperator));
        if home.is_given_up() || lost {
            self.ask_about(&home);
        }
    }

    /// The home goes with its data once nobody lives there.
    pub(crate) fn give_up_home(&mut self, id: &ReservationId) {
        if let Some(home) = self.homes.get(id).filter(|home| !home.is_given_up()) {
            let home = home.given_up();
            self.put_home(home);
        }
    }

    /// The app is no more.
    pub(crate) fn give_up_homes(&mut self, app: &PathId) {
        let homes: Vec<Home> = self.homes.of_app(app).filter(|home| !home.is_given_up()).cloned().collect();
        for home in homes {
            self.give_up_home(&home.id);
            // Refused while somebody lives there, and asked again when that is over.
            self.outbox.push(Body::GiveBack(home.agent().clone(), home.id));
        }
    }

    /// A new app or pod begins without the data of an earlier one that had its name.
    pub(crate) fn give_up_homes_of_others(&mut self, changes: &Changes) {
        let apps = changes.apps.iter().filter(|change| change.before.is_none()).map(|change| &change.id);
        let pods = changes.pods.iter().filter(|change| change.before.is_none()).map(|change| &change.id);
        apps.chain(pods).for_each(|id| self.give_up_homes(id));
    }

    /// Asks again about all homes in which nobody lives: a leader before may not have come to it, and an agent may be gone.
    pub(crate) fn keep_homes(&mut self) {
        self.homes_kept = self.now.monotonic;
        let vacant: Vec<Home> = self.homes.iter().filter(|home| self.is_vacant(home)).cloned().collect();
        for home in &vacant {
            self.ask_about(home);
        }
    }

    /// Whether the data of an instance is given up, so that nobody waits for it.
    pub(crate) fn is_wiped(&self, instance: &Instance) -> bool {
        self.home_of(instance).is_some_and(Home::is_given_up)
    }

    fn home_of(&self, instance: &Instance) -> Option<&Home> {
        self.homes.get(instance.home.as_ref()?)
    }

    fn is_vacant(&self, home: &Home) -> bool {
        !self.instances.occupy(&home.id)
    }

    /// Has the master keep a home or take it back, as it is to be.
    fn ask_about(&mut self, home: &Home) {
        let agent = home.agent().clone();
        let spec = RunSpec::find(&self.view.root, &home.place.app);
        // A deletion may be taken back until its deployment is over.
        let is_deleted = spec.is_none() && !self.view.locks.contains_key(&home.place.app);
        if home.is_given_up() || is_deleted {
            self.give_up_home(&home.id);
            return self.outbox.push(Body::GiveBack(agent, home.id.clone()));
        }
        // An app that went back to a version without volumes may come forward again.
        let Some(spec) = spec.filter(RunSpec::is_resident) else { return };
        let Ok(role) = Role::new(&self.config.launch.role) else { return };
        self.outbox.push(Body::Claim(agent, Box::new(home.claim(&spec, &role).reservation)));
    }

    fn put_home(&mut self, home: Home) {
        self.outbox.put(&key(&home), write_instance(&home.place));
        self.homes.put(home);
    }

    fn forget_home(&mut self, home: &Home) {
        self.outbox.remove(&key(home));
        self.homes.remove(home);
        self.queue.home_gone(&home.place.app);
        self.dirty.insert(home.place.app.clone());
    }
}

fn key(home: &Home) -> Key {
    Key::Home(home.place.id.clone())
}
