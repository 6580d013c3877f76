//! Hands mail to a server that relays it.

use super::{Error, TIMEOUT};
use axum::http::uri::Authority;
use batch_core::MailMessage;
use lettre::{Address, Message, SmtpTransport, Transport, message::header::ContentType};
use std::str::FromStr;
use tokio::task::spawn_blocking;

const SMTP_PORT: u16 = 25;

#[derive(Debug, Clone)]
pub struct Server {
    host: String,
    port: u16,
}

impl FromStr for Server {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_complete = |one: &Authority| !one.host().is_empty() && (one.port_u16().is_some() || one.host() == text);
        let address = text.parse().ok().filter(|one| is_complete(one) && !text.contains('@'));
        let address = address.ok_or("write a host and optionally a port, such as localhost:25")?;
        Ok(Self {
            host: address.host().trim_matches(['[', ']']).to_owned(),
            port: address.port_u16().unwrap_or(SMTP_PORT),
        })
    }
}

impl Server {
    pub(super) async fn send(&self, from: Option<Address>, store: &str, message: &MailMessage) -> Result<(), Error> {
        let mail = compose(from, store, message).map_err(|error| Error::Invalid(error.to_string()))?;
        let transport = SmtpTransport::builder_dangerous(&self.host).port(self.port).timeout(Some(TIMEOUT)).build();
        let sent = spawn_blocking(move || transport.send(&mail)).await.map_err(std::io::Error::from)?;
        sent.map(drop).map_err(Error::Smtp)
    }
}

fn compose(from: Option<Address>, store: &str, message: &MailMessage) -> Result<Message, Box<dyn std::error::Error>> {
    let from = match from {
        Some(from) => from,
        None => Address::new("proffer", nix::unistd::gethostname()?.to_string_lossy())?,
    };
    // All attempts have the same Message-ID, so that recipients can drop a duplicate.
    let id = format!("<{}.{store}@{}>", message.id(), from.domain());
    let mut mail = Message::builder().message_id(Some(id)).subject(&message.subject).header(ContentType::TEXT_PLAIN);
    for name in &message.recipients {
        let address = if name.contains('@') { name.parse() } else { Address::new(name, from.domain()) };
        mail = mail.to(address?.into());
    }
    Ok(mail.from(from.into()).body(message.body.clone())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_a_host_with_an_optional_port() {
        let read = |text: &str| text.parse::<Server>().map(|Server { host, port }| format!("{host} {port}")).ok();
        assert_eq!(["mail", "[::1]:2525"].map(read), ["mail 25", "::1 2525"].map(|text| Some(text.to_owned())));
        assert_eq!(["", "mail:smtp", "ann@mail:25", "smtp://mail", ":25"].map(read), [None, None, None, None, None]);
    }
}
