//! Launches queued instances on offers, and declines the rest.

use crate::{
    launch::{Interest, MatchInput, NewInstance},
    reservations::Reservation,
    run_spec::RunSpec,
    scheduler::{Body, Marathon, instances::transitions::rules},
};
use proto_types::{AgentId, Offer};

impl Marathon {
    pub(crate) fn on_offers(&mut self, offers: Vec<Offer>) {
        // A master of an earlier release sends no notice when a drain ends.
        offers.iter().for_each(|offer| self.end_agent_drain(&offer.agent));
        self.queue.next_conditions =
            self.demands.details.iter().map(|one| (one.offer.clone(), one.conditions.clone())).collect();
        let kept = self.take_kept_room();
        let Self { queue, instances, reservations, ids, config, view, .. } = self;
        let secrets = |source: &str| config.secrets.resolve(&view.secrets, source);
        let now = crate::app::Timestamp::from_millis(self.now.wall.0);
        let may_use = |spec: &RunSpec, volume: &Reservation| view.may_use(spec, volume);
        let input = MatchInput {
            now,
            instances: instances.by_app(),
            reservations,
            restarts: &view.restarts,
            secrets: &secrets,
            may_use: &may_use,
        };
        let uses = queue.use_offers(offers, &kept, &input, &mut |app| ids.instance(app));
        for mut one in uses {
            if let Some(claim) = one.claim {
                self.claim(claim, one.offers);
                continue;
            }
            if one.launched.is_empty() {
                self.outbox.push(Body::Decline(one.offers, one.refuse));
                continue;
            }
            // Each is stored before the master hears of it: the acceptance waits for this commit.
            for NewInstance { instance, .. } in &one.launched {
                let spec = self.spec_of(instance).or_else(|| RunSpec::find(&self.view.root, &instance.app));
                let transition = self.instances.launched(instance.clone(), &rules(spec.as_ref()), now);
                self.apply_transition(transition);
                self.mark_reservation_used(instance);
                if let Some(spec) = &spec {
                    self.run_began(instance, spec);
                }
            }
            for new in &mut one.launched {
                self.add_pinned_images(new);
                self.add_volume_note(new);
            }
            self.outbox.push(Body::Accept(one.acceptance()));
        }
    }

    pub(crate) fn on_agent_lost(&mut self, agent: &AgentId) {
        self.queue.agent_gone(agent);
    }

    /// Tells the master whether offers are wanted, if that changed.
    pub(crate) fn send_interest(&mut self) {
        if !self.subscribed {
            return;
        }
        match self.queue.interest(self.wall()) {
            Some(Interest::Wanted) => self.outbox.push(Body::Revive),
            Some(Interest::Unwanted) => self.outbox.push(Body::Suppress),
            None => {}
        }
    }
}
