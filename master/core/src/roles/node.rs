//! One role in the tree, with its settings, its allocation and its frameworks.

use super::{Settings, WEIGHT_DEFAULT_MILLI, slots::Slot};
use crate::state::collections::Map;
use imbl::OrdSet;
use proto_types::{
    FrameworkId, Principal, Role,
    resources::{Limits, Quantities},
};
use std::time::Duration;

#[derive(Debug)]
pub(crate) struct Node {
    pub(super) parent: Option<Role>,
    pub(crate) weight_milli: u64,
    pub(crate) limit: Limits,
    pub(crate) guarantee: Quantities,
    pub(crate) reclaimable: Option<Duration>,
    pub(crate) configured_by: Principal,
    /// The used and offered resources of the role and its subroles.
    pub(crate) allocated: Quantities,
    /// The reservations of the role and its subroles, whether used or idle.
    pub(crate) reserved: Quantities,
    /// The allocated part of `reserved`.
    pub(super) reserved_allocated: Quantities,
    /// The resources that must stay free for the guarantees of the role and its subroles.
    pub(super) need: Quantities,
    /// The resources that must stay free for the guarantees of the subroles alone.
    pub(super) need_below: Quantities,
    /// The sum of the subroles' guarantees.
    pub(super) guaranteed_below: Quantities,
    /// The resources allocated to frameworks directly in this role. Subroles do not count.
    pub(super) own: Quantities,
    pub(super) slot: Slot,
    /// The entry in the ranking that groups the frameworks directly in this role.
    pub(crate) own_slot: Slot,
    pub(super) children: usize,
    pub(super) clients: Map<FrameworkId, Slot>,
    pub(super) owners: Map<String, Slot>,
    /// The frameworks that are subscribed to the role. The published `RoleView` shares this set, so publishing a change
    /// of the role does not copy the set.
    pub(super) subscribed: OrdSet<FrameworkId>,
}

impl Node {
    pub(super) fn new(parent: Option<Role>, slot: Slot, own_slot: Slot) -> Self {
        Self {
            parent,
            weight_milli: WEIGHT_DEFAULT_MILLI,
            limit: Limits::default(),
            guarantee: Quantities::default(),
            reclaimable: None,
            configured_by: Principal::anonymous(),
            allocated: Quantities::default(),
            reserved: Quantities::default(),
            reserved_allocated: Quantities::default(),
            need: Quantities::default(),
            need_below: Quantities::default(),
            own: Quantities::default(),
            guaranteed_below: Quantities::default(),
            slot,
            own_slot,
            children: 0,
            clients: Map::default(),
            owners: Map::default(),
            subscribed: OrdSet::new(),
        }
    }

    pub(crate) fn settings(&self) -> Settings {
        Settings {
            weight_milli: self.weight_milli,
            limit: self.limit.clone(),
            guarantee: self.guarantee.clone(),
            reclaimable: self.reclaimable,
        }
    }

    pub(crate) fn frameworks(&self) -> impl Iterator<Item = &FrameworkId> {
        self.subscribed.iter()
    }

    pub(super) fn is_unused(&self) -> bool {
        self.clients.is_empty()
            && self.children == 0
            && self.allocated.is_empty()
            && self.reserved.is_empty()
            && self.reserved_allocated.is_empty()
            && self.limit.is_empty()
            && self.guarantee.is_empty()
            && self.reclaimable.is_none()
            && self.weight_milli == WEIGHT_DEFAULT_MILLI
    }
}
