//! Logging in: the browser asks for the token as a password, and keeps it until it is closed.
//!
//! There is no cookie, because browsers send cookies to every port of a host, and tasks listen on those ports. A
//! password only goes to the server that asked for it.

use crate::{Action, Body, Page, PageRequest, Section, go_to, places::encode};
use axum::response::Response;

/// Only this page makes the browser ask for a password. It is at the top, so that the browser then sends the password
/// with every request to this server.
pub(crate) const PATH: &str = "/login";

/// The gate has accepted the password. Returns to the page that the visitor wanted.
pub(crate) async fn enter(request: PageRequest) -> Response {
    let is_own = |path: &&str| {
        (path.starts_with("/ui/") || path.starts_with("/?")) && path.bytes().all(|byte| byte.is_ascii_graphic())
    };
    go_to(request.query.get("next").filter(is_own).unwrap_or("/"))
}

/// What a stranger sees instead of the page at `address`, a path with its parameters. `refusal` is the gate's message.
pub(crate) fn page(address: &str, refusal: &str) -> Page {
    let how = [
        "This cluster needs a token.",
        "Press Log in, and paste your token as the password. The user name does not matter.",
        "An administrator gives you a token with “proffer user add NAME”. Closing the browser logs you out.",
    ];
    let link = if address.starts_with(PATH) { address.to_owned() } else { format!("{PATH}?next={}", encode(address)) };
    with_button(Action::link("Log in", link), refusal, &how)
}

/// The same for a stranger on another machine who came without TLS, and so must not be asked for the token.
pub(crate) fn page_without_tls(host: &str, address: &str, refusal: &str) -> Page {
    let how = [
        "This cluster needs a token, and others could read it on this connection.",
        "Continue with https. A proxy in front of this server must also use https to reach it.",
    ];
    with_button(Action::link("Continue with https", format!("https://{host}{address}")), refusal, &how)
}

fn with_button(button: Action, refusal: &str, how: &[&str]) -> Page {
    let refusal = Some(&refusal).filter(|why| **why != proffer_server::gate::NO_CREDENTIAL);
    Page::new("Log in").action(button.main()).section(Section::new("", Body::sentences(refusal.into_iter().chain(how))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_login_never_leads_to_another_site() {
        for (next, wanted) in [("/ui/tasks", "/ui/tasks"), ("//example.com", "/"), ("/ui/%0Ax", "/"), ("", "/")] {
            assert_eq!(enter(PageRequest::at(&format!("/login?next={next}"))).await.headers()["location"], wanted);
        }
    }
}
