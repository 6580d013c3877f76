//! Leader election: the first candidate leads, and each watches the one before it.

use crate::{
    Answer, Mode, Request,
    candidacy::{End, RequestKind},
    pending::PendingRequests,
    request::Paths,
};

#[derive(Debug)]
pub(crate) struct Election {
    /// The random beginning of this candidate's node name. It identifies the node even if the answer to its creation is
    /// lost.
    prefix: String,
    name: Option<String>,
    state: State,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum State {
    Beginning,
    /// The node's creation has not been answered yet.
    Creating,
    /// The answer to the creation was lost, so the node may exist.
    CreationUnknown,
    Listing,
    /// The candidate watches its predecessor, which has this name.
    Watching(String),
    Elected,
}

/// The result of handling an answer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Nothing,
    Elected,
    /// The result is unknown, so the request must be repeated later.
    Stalled,
    Ended(End),
}

impl Election {
    pub(crate) fn new(nonce: &str) -> Self {
        Self { prefix: format!("{nonce}-"), name: None, state: State::Beginning }
    }

    pub(crate) fn is_won(&self) -> bool {
        self.state == State::Elected
    }

    /// The name of this candidate's node, once it is known.
    pub(crate) fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Sends the request that the current state needs. It is called at the start, and whenever a watch may have been
    /// lost.
    pub(crate) fn resume(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        match self.state {
            State::Beginning => {
                self.state = State::Creating;
                let path = paths.candidate(&self.prefix);
                let data = Vec::new();
                pending.ask(RequestKind::Election, Request::Create { path, data, mode: Mode::EphemeralSequential });
            }
            // The creation was not answered, so the node may exist.
            State::Creating | State::CreationUnknown => {
                self.state = State::CreationUnknown;
                pending.ask(RequestKind::Election, Request::List { path: paths.election() });
            }
            State::Listing | State::Watching(_) => self.list(paths, pending),
            State::Elected => {}
        }
    }

    pub(crate) fn on_answer(
        &mut self,
        answer: Answer,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) -> Step {
        match (self.state.clone(), answer) {
            (State::Elected, _) => Step::Nothing,
            (_, Answer::Refused(why)) => Step::Ended(End::Refused { path: paths.election(), why }),
            (State::Creating, Answer::Created(path)) => {
                self.name = path.rsplit('/').next().map(str::to_owned);
                self.list(paths, pending);
                Step::Nothing
            }
            (State::Creating, Answer::Lost) => {
                self.state = State::CreationUnknown;
                Step::Stalled
            }
            (State::Watching(_), Answer::Found) => Step::Nothing,
            (_, Answer::Missing) => Step::Ended(End::NodeMissing { path: paths.election() }),
            (State::CreationUnknown | State::Listing, Answer::Names(names)) => {
                self.find_position(names, paths, pending)
            }
            (_, Answer::Lost) => Step::Stalled,
            // The answer is for a request from an earlier state.
            _ => Step::Nothing,
        }
    }

    /// The predecessor was gone when the watch was set. If an event reported that first, a new list is on its way.
    pub(crate) fn on_predecessor_missing(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        if matches!(self.state, State::Watching(_)) {
            self.list(paths, pending);
        }
    }

    /// The watched node changed.
    pub(crate) fn on_changed(&mut self, path: &str, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        if matches!(&self.state, State::Watching(predecessor) if paths.candidate(predecessor) == path) {
            self.list(paths, pending);
        }
    }

    fn list(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        self.state = State::Listing;
        pending.ask(RequestKind::Election, Request::List { path: paths.election() });
    }

    fn find_position(
        &mut self,
        mut names: Vec<String>,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) -> Step {
        names.retain(|name| sequence(name).is_some());
        names.sort_by_key(|name| sequence(name));
        let Some(position) = names.iter().position(|name| name.starts_with(&self.prefix)) else {
            if self.name.is_some() {
                // The node existed, and ZooKeeper removes it when its session ends.
                return Step::Ended(End::SessionLost);
            }
            self.state = State::Beginning;
            self.resume(paths, pending);
            return Step::Nothing;
        };
        self.name = Some(names[position].clone());
        if position == 0 {
            self.state = State::Elected;
            return Step::Elected;
        }
        let predecessor = names.swap_remove(position - 1);
        pending.ask(RequestKind::Predecessor, Request::Watch { path: paths.candidate(&predecessor) });
        self.state = State::Watching(predecessor);
        Step::Nothing
    }
}

/// The number that ZooKeeper gave a candidate.
fn sequence(name: &str) -> Option<u64> {
    name.rsplit('-').next()?.parse().ok()
}
