//! An app that grows and shrinks again keeps its first volume.

use crate::{
    reservations::resident_hosts,
    volumes::{running, scale},
    world::{World, path},
};
use marathon_lite_core::scheduler::Edit;
use proto_types::TaskState;
use serde_json::json;

#[derive(Debug, Clone, Copy)]
enum Step {
    Scale(u32),
    Restart,
    OldestInstanceFails,
    LeaderChanges,
}

const STEPS: [Step; 6] =
    [Step::Scale(0), Step::Scale(2), Step::Scale(3), Step::Restart, Step::OldestInstanceFails, Step::LeaderChanges];

const LENGTH: u32 = 3;

fn take(world: &mut World, step: Step) {
    match step {
        Step::Scale(instances) => scale(world, instances),
        Step::Restart => drop(world.deploy(Edit::RestartApp(path("/db")))),
        Step::OldestInstanceFails => {
            if let Some(oldest) = world.instances().iter().min_by_key(|instance| instance.staged_at) {
                world.cluster.update(&oldest.id, TaskState::Failed, world.now.wall);
            }
        }
        Step::LeaderChanges => world.crash(),
    }
    world.pass(30);
}

#[test]
fn no_sequence_of_steps_changes_which_volume_stays() {
    for number in 0..STEPS.len().pow(LENGTH) {
        let steps: Vec<Step> = (0..LENGTH).map(|place| STEPS[number / STEPS.len().pow(place) % STEPS.len()]).collect();
        let (mut world, first, _) = running(1);
        for step in &steps {
            take(&mut world, *step);
        }
        scale(&mut world, 1);
        assert_eq!(resident_hosts(&world), first, "{steps:?}");
    }
}

#[test]
fn the_first_empty_volume_beside_existing_data_gets_a_note() {
    let (mut world, ..) = running(1);
    for (instances, notes) in [(2, 1), (1, 0), (2, 0)] {
        let body = json!({"instances": instances});
        let id = world.deploy(Edit::UpdateApp { id: path("/db"), body, partial: true, create: false });
        world.pass(10);
        assert_eq!(world.view().ended[&id].outline.as_ref().unwrap().notes.len(), notes, "{instances} instances");
    }
}
