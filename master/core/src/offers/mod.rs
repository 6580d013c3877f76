//! The table of outstanding offers. The allocator makes offers, and the submodules here handle accepted and
//! expired offers.

pub(crate) mod accept;
pub(crate) mod expiry_backoff;
mod launch;
pub(crate) mod plan;
pub(crate) mod verdicts;

use proto_types::{Offer, OfferId, time::Monotonic};
use std::{collections::VecDeque, sync::Arc};

#[derive(Debug, Default)]
pub(crate) struct Offers {
    /// The offers, oldest first. This order also sorts them by number and by expiry time. The first entry is always an
    /// outstanding offer.
    made: VecDeque<Entry>,
    outstanding: usize,
}

#[derive(Debug)]
struct Entry {
    /// The number in the offer's id.
    number: u64,
    expires: Monotonic,
    /// This is `None` once the offer has been removed.
    offer: Option<Arc<Offer>>,
}

impl Offers {
    /// Adds an offer. `number` must be higher than the numbers of all earlier offers.
    pub(crate) fn insert(&mut self, number: u64, offer: Arc<Offer>, expires: Monotonic) {
        if self.made.len() > 64 + 2 * self.outstanding {
            self.made.retain(|entry| entry.offer.is_some());
        }
        self.made.push_back(Entry { number, expires, offer: Some(offer) });
        self.outstanding += 1;
    }

    pub(crate) fn get(&self, id: &OfferId) -> Option<&Arc<Offer>> {
        self.made[self.position(id)?].offer.as_ref()
    }

    pub(crate) fn remove(&mut self, id: &OfferId) -> Option<Arc<Offer>> {
        let position = self.position(id)?;
        let offer = self.made[position].offer.take();
        self.outstanding -= 1;
        while self.made.front().is_some_and(|entry| entry.offer.is_none()) {
            self.made.pop_front();
        }
        offer
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Offer>> {
        self.made.iter().filter_map(|entry| entry.offer.as_ref())
    }

    /// Lists all offers with their expiry times, the oldest offer first.
    pub(crate) fn with_expiries(&self) -> impl Iterator<Item = (Monotonic, &Arc<Offer>)> {
        self.made.iter().filter_map(|entry| Some((entry.expires, entry.offer.as_ref()?)))
    }

    /// Returns the expiry time and the id of the oldest offer, if that offer has expired.
    pub(crate) fn first_expired(&self, now: Monotonic) -> Option<(Monotonic, OfferId)> {
        let entry = self.made.front().filter(|entry| entry.expires <= now)?;
        Some((entry.expires, entry.offer.as_ref()?.id.clone()))
    }

    /// Returns the offer's position in `made`, if the offer is outstanding.
    fn position(&self, id: &OfferId) -> Option<usize> {
        let digits = id.as_str().bytes().skip_while(|byte| *byte != b'-').skip(1);
        let number = digits.fold(0_u64, |number, digit| number.wrapping_mul(10).wrapping_add(u64::from(digit & 0xf)));
        // The offers added since `made` was last compacted have consecutive numbers. So the position can usually be
        // computed from the number, without a binary search.
        let later = usize::try_from(self.made.back()?.number.checked_sub(number)?).ok()?;
        let expected = (self.made.len() - 1).checked_sub(later).filter(|index| self.made[*index].number == number);
        let position = expected.or_else(|| self.made.binary_search_by_key(&number, |entry| entry.number).ok())?;
        // Compare the whole id, because a malformed id or an id from another epoch can yield the same number.
        self.made[position].offer.as_ref().filter(|offer| offer.id == *id).map(|_| position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{Resources, Role};
    use std::time::Duration;

    fn id(text: &str) -> OfferId {
        text.parse().unwrap()
    }

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn insert(offers: &mut Offers, number: u64) {
        let offer = Offer {
            id: id(&format!("O2-{number}")),
            framework: "F2-1".parse().unwrap(),
            role: Role::any(),
            agent: "A2-1".parse().unwrap(),
            agent_info: Arc::default(),
            resources: Resources::default(),
            unavailability: None,
        };
        offers.insert(number, Arc::new(offer), at(number));
    }

    #[test]
    fn offers_that_stay_are_found_and_expire_while_many_others_come_and_go() {
        let mut offers = Offers::default();
        for number in 1..=1000 {
            insert(&mut offers, number);
            if number % 100 != 1 {
                assert!(offers.remove(&id(&format!("O2-{number}"))).is_some());
            }
        }
        assert!(offers.made.len() < 100);
        for number in 0..=1001 {
            let is_outstanding = number % 100 == 1 && number < 1000;
            assert_eq!(offers.get(&id(&format!("O2-{number}"))).is_some(), is_outstanding, "{number}");
        }
        assert_eq!(offers.first_expired(at(100)), Some((at(1), id("O2-1"))));
        offers.remove(&id("O2-1"));
        assert_eq!(offers.first_expired(at(100)), None);
        assert_eq!(offers.first_expired(at(101)), Some((at(101), id("O2-101"))));
    }

    #[test]
    fn other_ids_with_the_same_number_name_no_offer() {
        let mut offers = Offers::default();
        insert(&mut offers, 7);
        for other in ["O1-7", "O2-07", "O2-+7", "A2-7", "7", "é-7", "O2-18446744073709551615"] {
            assert_eq!(offers.remove(&id(other)), None, "{other}");
        }
        assert!(offers.remove(&id("O2-7")).is_some());
        assert_eq!(offers.remove(&id("O2-7")), None);
    }
}
