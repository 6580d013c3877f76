//! Being asked to end.

use proffer_process::shutdown::Requests;

/// Requests to end: Ctrl-C and the polite signals.
#[derive(Debug)]
pub struct Interrupts(Requests);

impl Interrupts {
    /// From now on such signals end nothing by themselves.
    pub fn listen() -> std::io::Result<Self> {
        Requests::of_user().map(Self)
    }

    /// Waits for the next. The second says that the user doesn't want to wait: Ctrl-C was pressed again.
    pub async fn next(&mut self) {
        self.0.next().await;
    }
}
