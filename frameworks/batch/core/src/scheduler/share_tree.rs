//! The fair-share tree as a list, and the order of the waiting jobs that follows from it.

use super::{
    enqueue::level_of,
    fair_share::{key_of, keys_above, shares_of, split_key},
};
use crate::{Caller, View};
use batch_api::listing::{PriorityRow, ShareRow};
use proto_types::Now;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The keys of the children of each account. The root has the empty key.
type Tree = BTreeMap<String, BTreeSet<String>>;

impl View {
    /// The accounts, and the users that the caller sees.
    #[must_use]
    pub fn share_rows(&self, caller: &Caller, now: Now) -> Vec<ShareRow> {
        let tree = self.share_tree();
        let now_ms = now.wall.0;
        let ranks = self.ranks(&tree, now_ms);
        let rows_below = |parent: &str, depth: u32| {
            let children = tree.get(parent).into_iter().flatten();
            let all_shares: f64 = children.clone().map(|key| f64::from(shares_of(&self.policy, key))).sum();
            let all_usage: f64 = children.clone().map(|key| self.shares.score(key, now_ms)).sum();
            let row = |key: &String| {
                let (account, user) = split_key(key);
                let shares = shares_of(&self.policy, key);
                ShareRow {
                    account: account.to_owned(),
                    user: user.to_owned(),
                    depth,
                    shares,
                    normalized_shares: f64::from(shares) / all_shares.max(1.0),
                    used_cpu_seconds: self.shares.used_at(key, now_ms),
                    running_cpus: self.shares.running.get(key).map_or(0.0, |running| running.cost),
                    effective_usage: self.shares.score(key, now_ms) / all_usage.max(f64::MIN_POSITIVE),
                    fair_share: ranks.get(key.as_str()).copied(),
                }
            };
            let mut rows: Vec<ShareRow> = children.map(row).collect();
            rows.sort_by_key(|row| row.user.is_empty());
            rows.into_iter().rev()
        };
        let mut rows = Vec::new();
        let mut next = rows_below("", 0).collect::<Vec<_>>();
        while let Some(row) = next.pop() {
            if row.user.is_empty() {
                next.extend(rows_below(&format!("{}/", row.account), row.depth + 1));
            }
            rows.push(row);
        }
        rows.retain(|row| row.user.is_empty() || caller.sees_user(self, &row.user));
        rows
    }

    /// The jobs that the caller sees and that only wait for the policy or for room, the next to start first.
    #[must_use]
    pub fn priorities(&self, caller: &Caller, now: Now) -> Vec<PriorityRow> {
        let tree = self.share_tree();
        let ranks = self.ranks(&tree, now.wall.0);
        let mut rows = Vec::new();
        for job in self.unended().filter(|job| job.may_start(now.wall.0) && caller.sees(self, job)) {
            for partition in self.partitions_for(&job.spec) {
                let level = level_of(&self.policy, &job.spec, partition);
                rows.push(PriorityRow {
                    job: job.id,
                    user: job.user.clone(),
                    account: job.spec.account().unwrap_or_default().to_owned(),
                    partition: partition.or(job.spec.partition()).unwrap_or_default().to_owned(),
                    qos: job.spec.qos().unwrap_or_default().to_owned(),
                    partition_priority: level.partition,
                    qos_priority: level.qos,
                    priority: level.job,
                    fair_share: ranks.get(&*key_of(&self.policy, job)).copied().unwrap_or_default(),
                    submitted_ms: job.submitted_ms,
                });
            }
        }
        rows.sort_by_key(|row| {
            Reverse((row.partition_priority, row.qos_priority, row.priority, row.fair_share.to_bits()))
        });
        rows
    }

    /// Everybody who is in the policy's accounts, has usage or has jobs.
    fn share_tree(&self) -> Tree {
        let policy = &self.policy;
        let members = policy.accounts.iter().flat_map(|(name, account)| {
            account.users.iter().map(String::as_str).chain([""]).map(move |user| format!("{name}/{user}"))
        });
        let is_current = |key: &&String| !key.contains('/') || policy.accounts.contains_key(split_key(key).0);
        let active = self.shares.used.keys().chain(self.shares.running.keys());
        let mut keys: BTreeSet<String> = members.chain(active.filter(is_current).cloned()).collect();
        keys.extend(self.unended().map(|job| key_of(policy, job).into_owned()));
        let mut tree = Tree::new();
        for key in keys {
            let parent = keys_above(policy, &key).find(|above| *above != key).unwrap_or_default();
            tree.entry(parent).or_default().insert(key);
        }
        tree
    }

    /// The rank of each user's key, from 1 for the first down to almost 0.
    fn ranks<'a>(&self, tree: &'a Tree, now_ms: u64) -> BTreeMap<&'a str, f64> {
        let mut users = Vec::new();
        let mut next = vec![""];
        while let Some(key) = next.pop() {
            if !split_key(key).1.is_empty() {
                users.push(key);
            }
            let mut children: Vec<&str> = tree.get(key).into_iter().flatten().map(String::as_str).collect();
            children.sort_by_cached_key(|key| self.shares.score_per_share(&self.policy, key, now_ms).to_bits());
            next.extend(children.into_iter().rev());
        }
        let count = users.len();
        users.into_iter().enumerate().map(|(before, key)| (key, (count - before) as f64 / count as f64)).collect()
    }
}
