//! Scales an app or pod to its number of instances, whatever their version.

use crate::deployment::{Canary, Decision, InstanceView, Kill, Outcome, Room};
use proto_types::wording;

#[derive(Debug, Clone, Copy)]
pub struct Scale<'a> {
    pub instances: u32,
    /// How many have ended for good and are not replaced: those of an app that runs to its end.
    pub ended: u32,
    /// Whether those that are being killed are replaced at once; see [`crate::run_spec::RunSpec::replaces_drained`].
    pub replaces_drained: bool,
    pub views: &'a [InstanceView],
}

/// What is to be done so that there are as many instances as wanted. Those that the same version launched have to be
/// healthy and ready before it is finished; those from before are taken as they are.
///
/// One that is being killed is replaced when its end is told, not before: so there are never more than wanted. Unless it is
/// drained, which may take long.
#[must_use]
pub fn scale(input: &Scale<'_>) -> Decision {
    let wanted = input.instances.saturating_sub(input.ended);
    let count = |of: fn(&InstanceView) -> bool| input.views.iter().filter(|view| of(view)).count() as u32;
    let active = count(|view| view.active);
    let staying = count(InstanceView::stays);
    let good = count(|view| view.stays() && (!view.is_latest || view.took_over()));
    let placed = if input.replaces_drained { staying } else { active };
    let kill = staying.saturating_sub(wanted);
    let launch = wanted.saturating_sub(placed);
    let remaining = active.saturating_sub(staying) + kill + wanted.saturating_sub(good);
    let outcome = if remaining == 0 {
        Outcome::Finished
    } else {
        let going = active - staying + kill;
        Outcome::Waiting(format!(
            "{} of {} healthy and ready, {} starting, {launch} waiting to be launched, {going} being killed",
            good.min(wanted),
            wording::count(wanted.into(), "instance"),
            staying.saturating_sub(good + kill),
        ))
    };
    Decision {
        kill: Kill::Any(kill),
        launch,
        launch_old: 0,
        outcome,
        remaining,
        canary: Canary::default(),
        room: Room::Enough,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::{
        fixtures::{app, instances},
        stop,
    };
    use crate::{
        app::{AppDefinition, DRAIN_LABEL},
        instances::Instance,
        run_spec::RunSpec,
    };
    use std::sync::Arc;

    /// How many are killed and launched, how much is left; the wanted version is 2, which only scaled version 1.
    fn reported(wanted: u32, old: &str, latest: &str, ended: u32) -> (u32, u32, u32) {
        let wanted_app = RunSpec::App(app(&format!("/a*{wanted}@2/1")));
        let all: Vec<Arc<Instance>> =
            instances("/a", old, 1, 1).into_iter().chain(instances("/a", latest, 2, 1)).collect();
        let views: Vec<InstanceView> = all.iter().map(|one| InstanceView::of(one, &wanted_app)).collect();
        let decision =
            scale(&Scale { instances: wanted, ended, replaces_drained: wanted_app.replaces_drained(), views: &views });
        let Kill::Any(kill) = decision.kill else { unreachable!() };
        assert_eq!(decision.remaining == 0, decision.is_finished());
        (kill, decision.launch, decision.remaining)
    }

    #[test]
    fn what_is_missing_is_launched_and_has_to_take_over() {
        assert_eq!(reported(3, "", "", 0), (0, 3, 3));
        assert_eq!(reported(3, "R", "", 0), (0, 2, 2));
        assert_eq!(reported(3, "R", "sR", 0), (0, 0, 1));
        assert_eq!(reported(3, "R", "RR", 0), (0, 0, 0));
        // Those from before are taken as they are.
        assert_eq!(reported(3, "su", "R", 0), (0, 0, 0));
    }

    #[test]
    fn what_is_too_much_is_killed_and_waited_for() {
        assert_eq!(reported(1, "RRR", "", 0), (2, 0, 2));
        assert_eq!(reported(1, "Rkk", "", 0), (0, 0, 2));
        assert_eq!(reported(1, "R", "", 0), (0, 0, 0));
        assert_eq!(reported(0, "RR", "", 0), (2, 0, 2));
        assert_eq!(reported(0, "", "", 0), (0, 0, 0));
    }

    #[test]
    fn one_that_is_being_killed_is_replaced_when_it_has_ended() {
        assert_eq!(reported(2, "Rk", "", 0), (0, 0, 2));
        assert_eq!(reported(2, "R", "", 0), (0, 1, 1));
        // Unless it cannot be told from one that never comes back.
        assert_eq!(reported(2, "Rx", "", 0), (0, 1, 1));
    }

    #[test]
    fn one_that_is_drained_is_replaced_at_once() {
        let wanted = |labels: &[(&str, &str)]| {
            let labels = labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            RunSpec::App(Arc::new(AppDefinition { labels, ..AppDefinition::clone(&app("/a*2@2")) }))
        };
        let launched = |wanted: &RunSpec| {
            let views: Vec<InstanceView> =
                instances("/a", "Rk", 2, 2).iter().map(|one| InstanceView::of(one, wanted)).collect();
            let replaces_drained = wanted.replaces_drained();
            scale(&Scale { instances: 2, ended: 0, replaces_drained, views: &views }).launch
        };
        let drain = (DRAIN_LABEL, "60");
        assert_eq!(launched(&wanted(&[drain])), 1);
        assert_eq!(launched(&wanted(&[(DRAIN_LABEL, "0")])), 0);
        assert_eq!(launched(&wanted(&[drain, (AppDefinition::SINGLE_INSTANCE_LABEL, "true")])), 0);
    }

    #[test]
    fn runs_that_ended_are_not_replaced() {
        assert_eq!(reported(3, "", "R", 2), (0, 0, 0));
        assert_eq!(reported(3, "", "", 3), (0, 0, 0));
        assert_eq!(reported(3, "", "", 1), (0, 2, 2));
    }

    #[test]
    fn what_is_waited_for_is_said_with_numbers() {
        let wanted = RunSpec::App(app("/a*4@2/1"));
        let all = instances("/a", "Rsk", 2, 1);
        let views: Vec<InstanceView> = all.iter().map(|one| InstanceView::of(one, &wanted)).collect();
        assert_eq!(
            scale(&Scale { instances: 4, ended: 0, replaces_drained: false, views: &views }).outcome,
            Outcome::Waiting(
                "1 of 4 instances healthy and ready, 1 starting, 1 waiting to be launched, 1 being killed".into()
            )
        );
    }

    #[test]
    fn the_end_of_what_cannot_be_reached_is_not_waited_for_unless_two_do_harm() {
        let mut exclusive = AppDefinition::clone(&app("/a*1@2"));
        let views = |wanted: &RunSpec| {
            instances("/a", "x", 1, 1).iter().map(|one| InstanceView::of(one, wanted)).collect::<Vec<_>>()
        };
        assert!(stop(&views(&RunSpec::App(app("/a*1@2")))).is_finished());
        exclusive.labels.insert("MARATHON_SINGLE_INSTANCE_APP".into(), "true".into());
        assert!(!stop(&views(&RunSpec::App(Arc::new(exclusive)))).is_finished());
    }
}
