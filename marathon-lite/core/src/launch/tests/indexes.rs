//! The indexes of a batch give the same answers as a look at every candidate.

use super::{
    properties::{agents, apps, offers},
    world::{World, app_spec},
};
use crate::{
    launch::{
        QueueItem,
        explain::unused_offers::{record, shortages},
        matching::{
            Placing,
            ranking::{Rank, Ranking},
        },
        offers::{batch::Batch, offered_resources::OfferedResources},
        queue::{instance_counts::InstanceCounts, item::RejectSummary, match_state::MatchState},
        tasks::{self, LaunchContext},
    },
    run_spec::RunSpec,
};
use proptest::{prelude::*, test_runner::RngSeed};
use proto_types::{Role, TaskId};
use serde_json::json;

/// Places instances, and compares each choice and the final counts.
fn place_and_compare(world: &World, batch: &mut Batch, spec: &RunSpec, count: u32) {
    let context = LaunchContext {
        now: world.now,
        settings: world.queue.settings(),
        secrets: &|_| Err(crate::launch::Unavailable::NotFound),
    };
    let state = MatchState::new(spec, context.settings, world.now);
    let needs = &state.needs;
    let mut placing = Placing::new(InstanceCounts::new(spec));
    let mut ranking = Ranking::new(batch, needs, &placing.tally, || count.into());
    for number in 0..count {
        let found = ranking.best(batch, needs, &placing.tally);
        let best = (0..batch.candidates().len())
            .filter_map(|candidate| Rank::of(batch, candidate, needs, &placing.tally, &ranking.choice))
            .min();
        assert_eq!(found, best);
        let Some(best) = best else { break };
        let id = TaskId::new(format!("a.{number}")).unwrap();
        placing
            .launch(batch, best.candidate, |candidate| tasks::launch(spec, needs, candidate, None, id, &context))
            .unwrap();
    }
    let mut expected = RejectSummary::default();
    placing.used.iter().for_each(|candidate| expected.used(batch.candidates()[*candidate].offers.len() as u64));
    for candidate in batch.candidates().iter().filter(|candidate| candidate.is_for(needs)) {
        let shortages = shortages(&state, &placing, candidate);
        if !shortages.is_empty() {
            expected.unused(candidate.offers.len() as u64, &shortages);
        }
    }
    let mut item = QueueItem::new(spec.clone(), 1, world.now);
    record(&mut item, 1, None, &state, &placing, batch, world.now);
    assert_eq!(item.all_offers, expected);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn choices_and_counts_are_those_of_a_full_scan(agents in agents(), apps in apps(), copies in 1_usize..15) {
        let mut world = World::new();
        let mut all = vec![world.offer("gpu;rack:r1", "cpus:4;mem:500;gpus:1;ports:[31000-31009]")];
        all.extend(offers(&mut world, &vec![agents; copies].concat()));
        all.extend([world.offer("h0", "cpus:1"), world.offer("other", "cpus:9;mem:999")]);
        all.last_mut().unwrap().role = Role::any();
        let candidates = OfferedResources::gather(all, &world.reservations, world.queue.settings(), world.now);
        let mut batch = Batch::new(candidates, (31_000..31_010).collect());
        for (number, (mut body, count)) in apps.into_iter().enumerate() {
            body["placementStrategy"] = json!(["default", "spread", "default", "binpack", "random"][(number + copies) % 5]);
            body["id"] = json!("/a");
            match count % 4 {
                0 => body["labels"] = json!({crate::launch::Settings::GPU_LABEL: "unrestricted"}),
                1 => {
                    body["requirePorts"] = json!(true);
                    body["portDefinitions"] = json!([{"port": 31005}]);
                }
                2 => body["constraints"].as_array_mut().unwrap().push(json!(["rack", "IS", "r1"])),
                _ => body["labels"] = json!({crate::launch::Settings::GPU_LABEL: "restricted"}),
            }
            place_and_compare(&world, &mut batch, &app_spec(body), count);
        }
    }
}
