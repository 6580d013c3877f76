//! The last hour of each role's share. A timer takes the samples, so events cost nothing.

use super::{PAUSE_FACTOR, PAUSE_MAX, Usages, object_usage::points_max, series::Series};
use master_core::{OperatorCall, OperatorReply, RoleShare};
use proto_types::{Principal, Role, time::Wall};
use std::{
    collections::BTreeMap,
    sync::{Arc, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::time::sleep;
use web_console::SharePoint;

/// The shortest pause between two samples.
const PAUSE_MIN: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Shares(BTreeMap<Role, Series<3>>);

impl Shares {
    /// Adds a sample of all roles, and forgets the roles that no longer exist.
    fn note(&mut self, sample: Vec<RoleShare>, now: Wall) {
        let mut before = std::mem::take(&mut self.0);
        let points_max = points_max(sample.len());
        for RoleShare { role, held, fair, guaranteed } in sample {
            let mut series = before.remove(&role).unwrap_or_default();
            series.push_amounts(now, [held, fair, guaranteed].map(Some), points_max);
            self.0.insert(role, series);
        }
    }

    fn of(&self, role: &Role, now: Wall) -> Vec<SharePoint> {
        let points = self.0.get(role).into_iter().flat_map(|series| series.last_hour(now));
        let points = points.map(|(time, amounts)| (time.0, amounts.map(Option::unwrap_or_default)));
        points.map(|(time_ms, [held, fair, guaranteed])| SharePoint { time_ms, held, fair, guaranteed }).collect()
    }
}

impl Usages {
    pub(crate) fn shares_of(&self, role: &Role) -> Vec<SharePoint> {
        self.shares().of(role, self.now().wall)
    }

    pub(super) async fn keep_sampling_shares(self: Arc<Self>) {
        loop {
            let began = Instant::now();
            let sample = self.sample_shares().await.unwrap_or_default();
            self.shares().note(sample, self.now().wall);
            sleep((began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }

    /// None unless this master leads.
    async fn sample_shares(&self) -> Option<Vec<RoleShare>> {
        self.handle.model().ok()?;
        let reply = self.handle.operate(Principal::anonymous(), OperatorCall::ListShares).await.ok()?;
        if let OperatorReply::Shares(sample) = reply { Some(sample) } else { None }
    }

    fn shares(&self) -> MutexGuard<'_, Shares> {
        self.shares.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_existing_roles_keep_a_bounded_number_of_points() {
        let share = |name: &str| RoleShare { role: Role::new(name).unwrap(), held: 500, fair: 250, guaranteed: 0 };
        let mut shares = Shares::default();
        for step in 0..4000 {
            shares.note(vec![share("web"), share(&format!("short{step}"))], Wall(step * 2000));
        }
        let points = shares.of(&share("web").role, Wall(8_000_000));
        assert!((64..=128).contains(&points.len()) && points.iter().all(|one| (one.held, one.fair) == (500, 250)));
        assert_eq!(shares.0.len(), 2);
    }
}
