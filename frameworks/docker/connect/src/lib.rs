//! The user's side of the Docker front: a socket for Docker's clients, which adds the user's login, sends copies of
//! files for bind mounts, and pushes the user's own images.

mod copies;
mod early_answer;
mod exec_warnings;
mod front;
mod proxy;
mod push;
mod runs;
mod socket;

pub use socket::Socket;
