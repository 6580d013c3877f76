//! The services' handle to the driver of the current term. It fails while this master does not lead.

use crate::{driver::Message, read_model::ReadModel};
use arc_swap::ArcSwapOption;
use coordination::LeaderState;
use master_core::{CallId, ConnectionId, Input, LinkId, OperatorCall, OperatorReply};
use proffer_proto::convert::status;
use proto_types::{
    Epoch, Principal, SessionId,
    scheduling::{Call, Refusal, Reply},
};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};
use tonic::Status;

/// How long a master that won may take until it leads, before those who came to it are sent away.
const TERM_START_TIMEOUT: Duration = Duration::from_secs(5);

/// Names links, connections and calls, and passes what they say to the present term.
#[derive(Debug)]
pub(crate) struct Handle {
    term: ArcSwapOption<Term>,
    /// Who leads if this master does not; none: nobody else can.
    leader: Option<watch::Receiver<LeaderState>>,
    address: String,
    /// The last epoch in which this master led.
    led: watch::Sender<Epoch>,
    numbers: AtomicU64,
}

#[derive(Debug)]
struct Term {
    inputs: mpsc::Sender<Message>,
    model: Arc<ReadModel>,
}

impl Handle {
    pub(crate) fn new(leader: Option<watch::Receiver<LeaderState>>, address: String) -> Self {
        let led = watch::Sender::new(Epoch(0));
        Self { term: ArcSwapOption::empty(), leader, address, led, numbers: AtomicU64::new(0) }
    }

    pub(crate) fn lead(&self, inputs: mpsc::Sender<Message>, model: Arc<ReadModel>) {
        let epoch = model.epoch;
        self.term.store(Some(Arc::new(Term { inputs, model })));
        self.led.send_replace(epoch);
    }

    pub(crate) fn step_down(&self) {
        self.term.store(None);
    }

    /// What lists are answered from.
    pub(crate) fn model(&self) -> Result<Arc<ReadModel>, Status> {
        self.term.load().as_ref().map(|term| Arc::clone(&term.model)).ok_or_else(|| self.not_leader())
    }

    /// The way into the present term. A master that has just won is shown before it leads, and everybody comes at that
    /// moment: they wait for it here, since whoever is sent away comes back much later.
    pub(crate) async fn inputs(&self) -> Result<mpsc::Sender<Message>, Status> {
        if let Some(epoch) = self.won().filter(|_| !self.leads()) {
            let _ = timeout(TERM_START_TIMEOUT, self.led.subscribe().wait_for(|led| *led >= epoch)).await;
        }
        self.term.load().as_ref().map(|term| term.inputs.clone()).ok_or_else(|| self.not_leader())
    }

    /// The epoch in which this master leads.
    fn won(&self) -> Option<Epoch> {
        let view = self.leader.as_ref()?.borrow();
        view.leader.as_ref().filter(|leader| leader.address == self.address).map(|leader| leader.epoch)
    }

    /// Changes whenever this master begins a term.
    pub(crate) fn terms(&self) -> watch::Receiver<Epoch> {
        self.led.subscribe()
    }

    pub(crate) fn leads(&self) -> bool {
        self.term.load().is_some()
    }

    /// Where another master leads, as far as is known.
    pub(crate) fn leader(&self) -> Option<String> {
        let view = self.leader.as_ref()?.borrow();
        let leader = view.leader.as_ref()?;
        // What it said of itself before it stepped down leads nobody anywhere.
        (leader.address != self.address).then(|| leader.address.clone())
    }

    pub(crate) fn not_leader(&self) -> Status {
        status::not_leader(self.leader().as_deref())
    }

    /// Inputs that wait for the driver.
    pub(crate) fn waiting(&self) -> usize {
        self.term.load().as_ref().map_or(0, |term| term.inputs.max_capacity() - term.inputs.capacity())
    }

    pub(crate) fn next_link(&self) -> LinkId {
        LinkId(self.next())
    }

    pub(crate) fn next_connection(&self) -> ConnectionId {
        ConnectionId(self.next())
    }

    fn next(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) async fn call(
        &self,
        principal: Principal,
        may_view: bool,
        session: SessionId,
        body: Call,
    ) -> Result<Reply, Status> {
        let call = CallId(self.next());
        let (answer, reply) = oneshot::channel();
        let input = Input::Call { call, principal, may_view, session, body };
        self.ask(Message::Call { call, answer, input }, reply).await
    }

    pub(crate) async fn operate(&self, principal: Principal, body: OperatorCall) -> Result<OperatorReply, Status> {
        let call = CallId(self.next());
        let (answer, reply) = oneshot::channel();
        let input = Input::Operate { call, principal, body };
        match self.ask(Message::Operate { call, answer, input }, reply).await? {
            OperatorReply::Recovering => Err(Status::unavailable(
                "the task is not known, but some agents have not returned to the new leader yet; try again",
            )),
            reply => Ok(reply),
        }
    }

    async fn ask<T>(&self, message: Message, reply: oneshot::Receiver<Result<T, Refusal>>) -> Result<T, Status> {
        self.inputs().await?.send(message).await.map_err(|_| self.not_leader())?;
        match reply.await {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(refusal)) => Err(status::refused(&refusal)),
            Err(_) => Err(self.not_leader()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use coordination::Leader;
    use proto_types::ClusterId;

    fn shown(address: &str, epoch: u64) -> LeaderState {
        LeaderState { leader: Some(Leader { address: address.to_owned(), epoch: Epoch(epoch) }), error: None }
    }

    fn lead(handle: &Handle, epoch: u64) {
        let model = ReadModel::new(ClusterId::new("c").unwrap(), Epoch(epoch), "a:1".to_owned());
        handle.lead(mpsc::channel(1).0, model);
    }

    #[tokio::test]
    async fn whoever_comes_before_a_new_leader_leads_waits_for_it() {
        let (views, leader) = watch::channel(shown("b:1", 1));
        let handle = Arc::new(Handle::new(Some(leader), "a:1".to_owned()));
        assert!(handle.inputs().await.is_err(), "another leads");
        views.send_replace(shown("a:1", 2));
        let waiting = tokio::spawn({
            let handle = Arc::clone(&handle);
            async move { handle.inputs().await.is_ok() }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        lead(&handle, 2);
        assert!(waiting.await.unwrap());
        handle.step_down();
        assert!(handle.inputs().await.is_err(), "what is still shown is its last term");
    }
}
