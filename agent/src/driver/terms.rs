//! Runs the driver in terms. A term begins by reading the journal, and ends when the agent stops or a write fails. After
//! a failed write, memory may differ from the disk, so the state is rebuilt from the journal. Tasks keep running.

use crate::{
    clock::Clock,
    driver::{
        Driver,
        generation::Generation,
        unwritable::{BACKOFF, Unwritable},
    },
    event::Event,
    executors::supervisor::Supervisor,
    gc::sandboxes::EndedSandbox,
    journal::{Journal, JournalError},
    link::gone::Gone,
    read_model::Model,
    volume_transfers::LockedVolumes,
};
use agent_core::{Agent, Config, Durability, Effect, Input, Recovered};
use agent_executor::layout::Layout;
use proffer_client::exit::chain;
use std::collections::{BTreeMap, VecDeque};
use tokio::{sync::mpsc, time::Instant};
use tracing::{error, info, warn};

/// What outlives a term.
pub(crate) struct Terms {
    pub(crate) config: Config,
    pub(crate) layout: Layout,
    pub(crate) model: Model,
    pub(crate) supervisor: Supervisor,
    pub(crate) retired: mpsc::Sender<Vec<EndedSandbox>>,
    pub(crate) clock: Clock,
    pub(crate) boot_id: String,
    pub(crate) gone: Gone,
    pub(crate) locked_volumes: LockedVolumes,
}

impl Terms {
    /// Reads the journal; the driver and what it does first. After an error with the file a new one is begun: what can be
    /// read of the old one may still not be on the disk.
    pub(crate) fn begin(&self, after_error: bool) -> Result<(Driver, Vec<Effect>), JournalError> {
        let can_do_without = |error: &JournalError| error.is_full() || after_error && error.is_unwritable();
        let (mut journal, opened) = match Journal::open(&self.layout.journal(), &self.boot_id) {
            Ok((journal, opened)) => (Ok(journal), opened),
            Err(error) if can_do_without(&error) => (Err(error), Journal::read_only(&self.layout.journal())?),
            Err(error) => return Err(error),
        };
        for report in &opened.reports {
            warn!("journal: {report}");
        }
        let rebooted = !opened.boot_id.is_empty() && opened.boot_id != self.boot_id;
        let nonce = format!("{:016x}{:016x}", rand::random::<u64>(), rand::random::<u64>());
        let config = Config { nonce, boot_id: self.boot_id.clone(), ..self.config.clone() };
        let incomplete = opened.incomplete;
        let recovered = Recovered { facts: opened.facts, rebooted, incomplete };
        let (mut agent, mut first) = Agent::recover(config, recovered, self.clock.now());
        if rebooted {
            info!("the machine has restarted, so its earlier tasks have ended");
        }
        // The new file says that records are missing, and so do all that come after it.
        if rebooted || after_error || incomplete {
            journal = journal.and_then(|mut journal| journal.rotate(&agent.snapshot()).map(|()| journal));
        }
        let journal = match journal {
            Ok(journal) => Ok(journal),
            Err(error) if can_do_without(&error) => {
                agent.handle(self.clock.now(), Input::Journal { error: Some(chain(&error)) }, &mut first);
                Err(Unwritable::begin(&self.layout.journal()))
            }
            Err(error) => return Err(error),
        };
        self.gone.check_recovered(&agent);
        self.model.clear();
        let driver = Driver {
            agent,
            journal,
            boot_id: self.boot_id.clone(),
            generation: Generation::open(&self.layout),
            clock: self.clock,
            layout: self.layout.clone(),
            model: self.model.clone(),
            supervisor: self.supervisor.clone(),
            retired: self.retired.clone(),
            link: None,
            executors: BTreeMap::new(),
            durability: Durability::default(),
            sync: None,
            pending: VecDeque::new(),
            idle: Vec::new(),
            gone: self.gone.clone(),
            locked_volumes: self.locked_volumes.clone(),
        };
        Ok((driver, first))
    }

    /// Runs one term after the other, until the agent is told to stop. The first may not have begun for want of space.
    pub(crate) async fn run(
        self,
        first: Result<(Driver, Vec<Effect>), JournalError>,
        mut events: mpsc::Receiver<Event>,
    ) {
        let mut next = first;
        loop {
            let ended = match next {
                Ok((driver, effects)) => driver.run(effects, &mut events).await,
                Err(error) => Err(error),
            };
            let Err(error) = ended else { return };
            error!("{}; the agent takes no tasks until it can write the journal again", chain(&error));
            match self.begin_again(&mut events).await {
                Some(begun) => next = Ok(begun),
                None => return,
            }
        }
    }

    /// Tries to begin until the journal can at least be read. What comes meanwhile is let go of: links and executors come again, and the end
    /// of a process is found at the beginning. Only the request to end everything is kept.
    async fn begin_again(&self, events: &mut mpsc::Receiver<Event>) -> Option<(Driver, Vec<Effect>)> {
        let mut backoff = BACKOFF;
        let mut ending = Vec::new();
        loop {
            let due = Instant::now() + backoff.next_pause();
            while let Ok(event) = tokio::time::timeout_at(due, events.recv()).await {
                match event {
                    None => return None,
                    Some(Event::Stop(done)) => {
                        let _ = done.send(());
                        return None;
                    }
                    Some(Event::EndAll(done)) => ending.push(done),
                    Some(_) => {}
                }
            }
            match self.begin(true) {
                Ok((mut driver, mut first)) => {
                    if !ending.is_empty() {
                        driver.idle = ending;
                        driver.agent.handle(self.clock.now(), Input::EndAll, &mut first);
                    }
                    return Some((driver, first));
                }
                Err(error) => warn!("{}", chain(&error)),
            }
        }
    }
}
