//! Converts lists of offers. The SDK exports `Offer` in a fixed shape, so newer fields are in `OfferDetails`.

use super::offer;
use crate::{
    convert::{
        Invalid, conditions_from_wire, conditions_to_wire,
        field_path::{FieldPath, list},
        resources::{quantities, quantities_to_wire},
        text::{ids, millis, optional_id, or_empty, texts, to_millis},
    },
    v1,
};
use proto_types::{
    Offer,
    demand::{KeptFor, KeptRoom, OfferDetails},
    scheduling::Event,
};
use std::{collections::BTreeMap, mem::take};

pub(crate) fn offers(wire: Vec<v1::Offer>, at: &FieldPath<'_>) -> Result<Event, Invalid> {
    let mut offers = Vec::with_capacity(wire.len());
    let mut all_details = Vec::new();
    for (index, mut wire) in wire.into_iter().enumerate() {
        let at = at.index(index);
        let executors = take(&mut wire.executor_ids);
        let kept = take(&mut wire.kept);
        let time_limit = wire.time_limit_ms;
        let conditions = conditions_from_wire(&wire.conditions);
        let used_on_every_agent = quantities(take(&mut wire.used_on_every_agent), &at.field("used_on_every_agent"))?;
        let offer = offer(wire, &at)?;
        let mut details = OfferDetails::new(offer.id.clone());
        details.executors = ids(executors, &at.field("executor_ids"))?;
        details.kept = list(kept, &at.field("kept"), kept_room)?;
        details.time_limit = time_limit.map(millis);
        details.conditions = conditions;
        details.used_on_every_agent = used_on_every_agent;
        all_details.extend((!details.is_empty()).then_some(details));
        offers.push(offer);
    }
    Ok(Event::Offers(offers, all_details))
}

fn kept_room(wire: v1::KeptRoom, at: &FieldPath<'_>) -> Result<KeptRoom, Invalid> {
    let purpose =
        optional_id(&wire.task_id, &at.field("task_id"))?.map_or(KeptFor::Demand(wire.demand_id), KeptFor::PlaceOf);
    Ok(KeptRoom::new(purpose, quantities(wire.resources, &at.field("resources"))?))
}

pub(crate) fn offers_to_wire(offers: &[Offer], details: &[OfferDetails]) -> v1::Offers {
    let details: BTreeMap<_, _> = details.iter().map(|details| (&details.offer, details)).collect();
    let to_wire = |offer: &Offer| match details.get(&offer.id) {
        None => offer.into(),
        Some(details) => v1::Offer {
            executor_ids: texts(&details.executors),
            kept: details.kept.iter().map(Into::into).collect(),
            time_limit_ms: details.time_limit.map(to_millis),
            conditions: conditions_to_wire(&details.conditions),
            used_on_every_agent: quantities_to_wire(&details.used_on_every_agent),
            ..offer.into()
        },
    };
    v1::Offers { offers: offers.iter().map(to_wire).collect() }
}

impl From<&KeptRoom> for v1::KeptRoom {
    fn from(kept: &KeptRoom) -> Self {
        Self {
            demand_id: or_empty(kept.purpose.demand()),
            task_id: or_empty(kept.purpose.task()),
            resources: quantities_to_wire(&kept.resources),
        }
    }
}
