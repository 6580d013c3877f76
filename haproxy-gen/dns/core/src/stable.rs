//! The names of stable addresses, such as `db.vip.proffer`. They exist even while the app has no instance.

use super::{
    Record, Zone,
    table::{Entry, Owner},
};
use haproxy_gen_core::source::{AppId, StableAddress};

impl Zone {
    pub(crate) fn set_stable<'a>(&mut self, app: &AppId, addresses: impl Iterator<Item = StableAddress<'a>>) {
        let entries = addresses.filter_map(|stable| {
            let name = self.options().machine(&format!("{}.vip", stable.name)).ok()?;
            Some((name, Entry::Records(vec![Record::A(stable.address)])))
        });
        let entries = entries.collect();
        if self.table.replace(Owner::Stable(app.clone()), entries) {
            self.count_change();
        }
    }
}
