//! Keeps the leading master informed about this instance and its problems.

use crate::{Instance, Leadership, Term};
use proffer_proto::v1;
use proto_types::{Now, problem::Problem};
use std::{
    ops::Deref,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// How often problems are computed without a new view, because some only appear as time passes.
const REFRESH: Duration = Duration::from_secs(2);

/// The least time between two computations.
const PAUSE_MIN: Duration = Duration::from_millis(50);

/// The pause after a computation is this many times as long as the computation.
const PAUSE_FACTOR: u32 = 20;

/// The most problems in an announcement.
const PROBLEMS_MAX: usize = 200;

/// The current problems of an instance, the worst first. A standby has none.
pub type Problems = watch::Receiver<Arc<[Problem]>>;

impl<V: 'static, M: 'static, T: Deref<Target = Term<V, M>> + Send + Sync + 'static> Instance<T> {
    /// Announces this instance to the master until the process stops. While it leads, `find` computes its problems: soon
    /// after each new view, and every few seconds. A change of the problems also shows in [`Leadership::changes`].
    pub fn announce(&self, find: impl FnMut(&T, Now) -> Vec<Problem> + Send + 'static) -> Problems {
        let (announcements, announced) = watch::channel(v1::Announcement {
            role: self.role.to_owned(),
            address: self.leadership.address().to_owned(),
            url: self.url(),
            framework_name: self.name.clone(),
            zookeeper_path: self.zookeeper_path.clone(),
            is_standby: self.leadership.is_elected(),
            ..v1::Announcement::default()
        });
        let (problems, found) = watch::channel(Arc::default());
        // An instance that cannot reach its ZooKeeper could never take over.
        self.member.announce_and_join(announced, self.leadership.election_seen(), &self.stop);
        let announcer = Announcer {
            leadership: Arc::clone(&self.leadership),
            member: self.member.clone(),
            announcements,
            problems,
        };
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(announcer.run(find)));
        found
    }
}

struct Announcer<T> {
    leadership: Arc<Leadership<T>>,
    member: membership::Member,
    announcements: watch::Sender<v1::Announcement>,
    problems: watch::Sender<Arc<[Problem]>>,
}

impl<V: 'static, M: 'static, T: Deref<Target = Term<V, M>>> Announcer<T> {
    async fn run(self, mut find: impl FnMut(&T, Now) -> Vec<Problem>) {
        let mut changes = self.leadership.changes();
        loop {
            changes.mark_unchanged();
            let begun = Instant::now();
            self.refresh(&mut find);
            sleep(PAUSE_MIN.max(begun.elapsed() * PAUSE_FACTOR)).await;
            // A change and the timeout lead to the same step.
            let _ = timeout(REFRESH, changes.changed()).await;
        }
    }

    fn refresh(&self, find: &mut impl FnMut(&T, Now) -> Vec<Problem>) {
        let term = self.leadership.term();
        let mut problems = term.as_deref().map(|term| find(term, crate::now())).unwrap_or_default();
        problems.sort_by_key(|problem| problem.severity);
        let announcement = v1::Announcement {
            // The scheme changes when the cluster is secured.
            url: format!("{}://{}", self.member.scheme(), self.leadership.address()),
            is_standby: term.is_none() && self.leadership.is_elected(),
            framework_id: term
                .as_ref()
                .and_then(|term| term.framework_id())
                .map(ToString::to_string)
                .unwrap_or_default(),
            problems: problems.iter().take(PROBLEMS_MAX).cloned().map(Into::into).collect(),
            ..self.announcements.borrow().clone()
        };
        if !announcement.framework_id.is_empty() {
            self.member.runs(&announcement.framework_id);
        }
        replace_if_new(&self.announcements, announcement);
        if replace_if_new(&self.problems, problems.into()) {
            self.leadership.touch();
        }
    }
}

/// Wakes the receivers only if the value differs. Returns whether it did.
fn replace_if_new<T: PartialEq>(sender: &watch::Sender<T>, value: T) -> bool {
    sender.send_if_modified(|held| {
        let is_new = *held != value;
        *held = value;
        is_new
    })
}
