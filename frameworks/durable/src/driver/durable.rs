//! Stores a core's writes, and holds back its actions and views until the writes are stored.

use super::storage::{Exporter, Storage, StoreBudget, Ticket, Written};
use coordination::{Objects, objects::CommitError};
use durable_core::{Action, CommitNumber, Effect, Machine};
use proffer_framework::Handle;
use std::{collections::VecDeque, sync::Arc, time::Duration};

pub struct DurableCore<M: Machine> {
    core: M,
    storage: Storage,
    /// Actions that wait for a commit, or stand behind one that does.
    held: VecDeque<(Option<CommitNumber>, M::Action)>,
    /// The same for deferrable actions, so that they hold up no others.
    deferred: VecDeque<(Option<CommitNumber>, M::Action)>,
    /// The commits of the core that are not stored yet.
    commits: VecDeque<(Ticket, CommitNumber)>,
    /// Up to here the core's commits are stored.
    stored: CommitNumber,
    issued: CommitNumber,
    /// What is shown once the commits before are stored.
    views: VecDeque<(CommitNumber, Arc<M::View>)>,
    /// Whether the core has had an input since the last view was taken.
    is_view_outdated: bool,
    effects: Vec<Effect<M::Action>>,
    /// Whether something could not be stored: then nothing is done or shown any more.
    is_over: bool,
}

impl<M: Machine> DurableCore<M> {
    /// Keeps a core that was rebuilt from these. It wakes the driver when something was stored.
    #[must_use]
    pub fn new(core: M, objects: Objects, budget: StoreBudget, waker: Handle) -> Self {
        Self {
            core,
            storage: Storage::new(objects, budget, waker),
            held: VecDeque::new(),
            deferred: VecDeque::new(),
            commits: VecDeque::new(),
            stored: CommitNumber(0),
            issued: CommitNumber(0),
            views: VecDeque::new(),
            is_view_outdated: false,
            effects: Vec::new(),
            is_over: false,
        }
    }

    /// The core, with changes that may not be stored yet.
    pub const fn core(&self) -> &M {
        &self.core
    }

    /// Like [`Self::apply`], and returns what readers will see. While a view exists, the core must copy what it changes.
    pub fn handle(&mut self, input: M::Input) -> Arc<M::View> {
        self.apply(input);
        self.queue_view()
    }

    /// Passes an input to the core. [`Self::settle`] stores the writes of all inputs before it together.
    pub fn apply(&mut self, input: M::Input) {
        self.is_view_outdated = true;
        self.core.handle(crate::now(), input, &mut self.effects);
        let issued = self.issued;
        let deferred = self.deferred.len();
        let mut is_awaited = false;
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Commit(number, writes) => {
                    let ticket = self.storage.push(writes.into_iter().map(|write| (write.key, write.value)));
                    self.commits.push_back((ticket, number));
                    self.issued = number;
                }
                Effect::Do { after, action } if action.is_deferrable() => self.deferred.push_back((after, action)),
                Effect::Do { after, action } => {
                    is_awaited |= after.is_some();
                    self.held.push_back((after, action));
                }
            }
        }
        let may_defer = self.issued == issued || self.deferred.len() > deferred;
        if is_awaited || !may_defer {
            self.storage.make_due();
        }
    }

    /// Whether there are writes that [`Self::settle`] only stores after [`Self::stop_deferring`].
    pub(crate) fn has_deferred_writes(&self) -> bool {
        self.storage.has_deferred()
    }

    pub(crate) const fn stop_deferring(&mut self) {
        self.storage.make_due();
    }

    fn queue_view(&mut self) -> Arc<M::View> {
        self.is_view_outdated = false;
        let view = Arc::new(self.core.view());
        match self.views.back_mut() {
            Some((number, last)) if *number == self.issued => *last = Arc::clone(&view),
            _ => self.views.push_back((self.issued, Arc::clone(&view))),
        }
        view
    }

    /// Stores something that the core knows nothing of.
    pub fn store(&mut self, key: String, value: Vec<u8>) -> Ticket {
        self.change(vec![(key, Some(value))]);
        self.storage.last()
    }

    #[must_use]
    pub const fn last_ticket(&self) -> Ticket {
        self.storage.last()
    }

    /// Stores, or removes, things that the core has taken in already.
    pub fn change(&mut self, changes: Vec<(String, Option<Vec<u8>>)>) {
        if !changes.is_empty() {
            self.storage.push(changes);
            self.storage.make_due();
        }
    }

    /// Goes on with storing. `stored` gets how long each batch took, and up to where everything is stored.
    ///
    /// # Errors
    /// The term is over. Said once; nothing is let out any more then.
    pub fn settle(&mut self, mut stored: impl FnMut(Ticket, Option<Duration>)) -> Result<(), CommitError> {
        if self.is_over {
            return Ok(());
        }
        if self.is_view_outdated {
            self.queue_view();
        }
        while let Some(written) = self.storage.written() {
            match written {
                Written::Stored { ticket, took } => {
                    self.on_stored(ticket);
                    stored(ticket, Some(took));
                }
                Written::Failed(error) => {
                    self.is_over = true;
                    return Err(error);
                }
            }
        }
        self.storage.flush();
        if self.storage.is_idle() {
            // Commits without any write need no storing.
            self.on_stored(self.storage.last());
            stored(self.storage.last(), None);
        }
        Ok(())
    }

    fn on_stored(&mut self, ticket: Ticket) {
        while let Some((_, number)) = self.commits.pop_front_if(|(pushed, _)| *pushed <= ticket) {
            self.stored = number;
        }
    }

    /// The newest view of which everything is stored, if it is news.
    pub fn take_new_view(&mut self) -> Option<Arc<M::View>> {
        let mut newest = None;
        while !self.is_over
            && let Some((_, view)) = self.views.pop_front_if(|(number, _)| *number <= self.stored)
        {
            newest = Some(view);
        }
        newest
    }

    pub fn next_action(&mut self) -> Option<M::Action> {
        if self.is_over {
            return None;
        }
        let stored = self.stored;
        let queues = [&mut self.held, &mut self.deferred];
        let next = queues
            .into_iter()
            .find_map(|queue| queue.pop_front_if(|(after, _)| after.is_none_or(|number| number <= stored)));
        next.map(|(_, action)| action)
    }

    #[must_use]
    pub fn held(&self) -> usize {
        self.held.len() + self.deferred.len()
    }

    pub(crate) fn exporter(&self) -> Exporter {
        self.storage.exporter.clone()
    }

    /// Whether nothing waits to be stored or done.
    pub(crate) fn is_idle(&self) -> bool {
        self.commits.is_empty() && self.held() == 0
    }

    /// Ends the term's writing. When this returns, another term may begin.
    pub async fn close(self) {
        self.storage.close().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use coordination::{Candidate, Embedded};
    use durable_core::ObjectWrite;
    use std::time::Instant;

    /// Writes what it is told, and then says so.
    #[derive(Default)]
    struct Echo(Vec<String>);

    #[derive(Debug, PartialEq)]
    struct Said(String);

    impl Action for Said {
        fn waits(&self) -> bool {
            true
        }

        fn is_deferrable(&self) -> bool {
            self.0.starts_with("later")
        }
    }

    impl Machine for Echo {
        type Input = String;
        type Action = Said;
        type View = usize;

        const TICK: String = String::new();

        fn input_for(_: proto_types::SchedulerEvent) -> Option<String> {
            None
        }

        fn handle(&mut self, _now: proto_types::Now, input: String, effects: &mut Vec<Effect<Said>>) {
            self.0.push(input.clone());
            let number = CommitNumber(self.0.len() as u64);
            effects.push(Effect::Commit(number, vec![ObjectWrite { key: input.clone(), value: Some(vec![1]) }]));
            effects.push(Effect::Do { after: Some(number), action: Said(input) });
        }

        fn view(&self) -> usize {
            self.0.len()
        }
    }

    async fn durable(directory: &std::path::Path) -> DurableCore<Echo> {
        let store = Embedded::objects(directory.to_owned());
        let (objects, _lease) = Objects::begin(&store, Candidate::default()).await.unwrap();
        let waker = proffer_framework::Framework::builder("test").build().unwrap().handle();
        DurableCore::new(Echo::default(), objects, StoreBudget { bytes: 1000, owner_of: |key| key }, waker)
    }

    /// Goes on until something may be done; with it, what is shown by then.
    async fn next(durable: &mut DurableCore<Echo>) -> (Said, Option<usize>) {
        let begun = Instant::now();
        let mut shown = None;
        loop {
            durable.settle(|_, _| {}).unwrap();
            shown = durable.take_new_view().map(|view| *view).or(shown);
            if let Some(action) = durable.next_action() {
                return (action, shown);
            }
            assert!(begun.elapsed() < Duration::from_secs(60), "it is never stored");
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn nothing_is_done_or_shown_before_it_is_stored() {
        let directory = tempfile::tempdir().unwrap();
        let mut durable = durable(directory.path()).await;
        durable.handle("a".to_owned());
        assert_eq!((durable.next_action(), durable.take_new_view()), (None, None));
        assert_eq!(next(&mut durable).await, (Said("a".to_owned()), Some(1)));
        durable.apply("b".to_owned());
        durable.apply("c".to_owned());
        assert_eq!(next(&mut durable).await, (Said("b".to_owned()), Some(3)));
        assert_eq!((durable.held(), durable.exporter().usage().total()), (1, 3 * 34));
        durable.close().await;
        let store = Embedded::objects(directory.path().to_owned());
        let (objects, _lease) = Objects::begin(&store, Candidate::default()).await.unwrap();
        assert_eq!(objects.list("").map(|(key, _)| key).collect::<Vec<_>>(), ["a", "b", "c"]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn deferred_writes_are_stored_with_the_next_ones() {
        let directory = tempfile::tempdir().unwrap();
        let mut durable = durable(directory.path()).await;
        durable.apply("later".to_owned());
        durable.settle(|_, _| {}).unwrap();
        assert!(durable.has_deferred_writes());
        assert_eq!((durable.next_action(), durable.take_new_view()), (None, None));
        durable.apply("now".to_owned());
        assert_eq!(next(&mut durable).await, (Said("now".to_owned()), Some(2)));
        assert_eq!(durable.next_action(), Some(Said("later".to_owned())));
        let stored = durable.exporter().export().await.unwrap().objects;
        assert!(stored.iter().all(|object| object.version == 1), "one commit: {stored:?}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn deferred_writes_are_stored_alone_if_no_others_come() {
        let directory = tempfile::tempdir().unwrap();
        let mut durable = durable(directory.path()).await;
        durable.apply("later".to_owned());
        durable.stop_deferring();
        assert_eq!(next(&mut durable).await, (Said("later".to_owned()), Some(1)));
    }
}
