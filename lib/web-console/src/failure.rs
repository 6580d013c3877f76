//! Errors: JSON for programs, and a page for browsers.

use crate::{
    Body, Cell, Page, Section,
    components::text::Text,
    frame::Navigation,
    login,
    render::{self, Refresh},
};
use access::Forbidden;
use axum::{
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures::future::BoxFuture;
use proffer_server::origin_check::RequestedPage;
use serde_json::Value;
use tonic::{Code, Status};

/// The most bytes of an error that are read.
const ERROR_BYTES_MAX: usize = 1 << 20;

/// Why there is no page, or why an action was not done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub status: StatusCode,
    /// What happened, and what to do next.
    pub message: String,
}

impl Failure {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    /// The object does not exist, or the viewer may not know of it.
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }
}

impl From<Forbidden> for Failure {
    fn from(Forbidden(why): Forbidden) -> Self {
        Self::new(StatusCode::FORBIDDEN, why)
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let code = match status.code() {
            Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::FailedPrecondition | Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
            Code::Internal | Code::Unknown => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(code, status.message())
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        proffer_server::web::Problem { status: self.status, field: None, message: self.message }.into_response()
    }
}

/// Turns the console's JSON errors into pages for browsers. For `proffer_server::origin_check::OriginCheck::with_error_pages`.
pub fn error_pages(asked: RequestedPage, error: Response) -> BoxFuture<'static, Response> {
    Box::pin(async move {
        let path = asked.uri.path();
        let is_console = ["/", "/ui", login::PATH].contains(&path) || path.starts_with("/ui/");
        let is_page =
            error.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"));
        if !is_console || is_page {
            return error;
        }
        let (error, body) = error.into_parts();
        let message = message(&axum::body::to_bytes(body, ERROR_BYTES_MAX).await.unwrap_or_default());
        let is_action = path.contains("/ui/actions/");
        let refresh = if error.status == StatusCode::SERVICE_UNAVAILABLE && !is_action {
            Refresh::Retried
        } else {
            Refresh::Still
        };
        let address = asked.uri.path_and_query().filter(|_| !is_action).map_or("/", |address| address.as_str());
        let page = match (error.status, &asked.plain_host) {
            (StatusCode::UNAUTHORIZED, Some(host)) => login::page_without_tls(host, address, &message),
            (StatusCode::UNAUTHORIZED, None) => login::page(address, &message),
            (status, _) => page(status, &message),
        };
        let mut response = render::answer(&page, Navigation::default(), refresh, Text::default(), &asked.root);
        *response.status_mut() = error.status;
        if let Some(challenge) = error.headers.get(header::WWW_AUTHENTICATE) {
            // Browsers do not know this scheme, so they show the explanation before they ask for a password.
            let silent = HeaderValue::from_static("Bearer realm=\"Proffer\"");
            let challenge = if path == login::PATH && asked.plain_host.is_none() { challenge.clone() } else { silent };
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    })
}

fn message(body: &[u8]) -> String {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let text = json["message"].as_str().or_else(|| json["error"].as_str());
    text.map_or_else(|| String::from_utf8_lossy(body).into_owned(), str::to_owned)
}

fn page(status: StatusCode, message: &str) -> Page {
    let (title, body) = match status {
        StatusCode::FORBIDDEN => ("Not allowed", Body::sentences([message])),
        StatusCode::NOT_FOUND => ("Not found", Body::sentences([message])),
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::BAD_GATEWAY => ("Not available now", Body::down(message)),
        _ => ("That did not work", Body::sentences([message])),
    };
    Page::new(title).crumb(Cell::link("Home page", "/")).section(Section::new("", body))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The challenge and the page that a stranger gets.
    async fn refusal(address: &str, plain_host: Option<&str>) -> (HeaderValue, String) {
        let uri = address.parse().unwrap();
        let root = String::new();
        let asked = RequestedPage { uri, plain_host: plain_host.map(str::to_owned), root };
        let error =
            (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Basic")], proffer_server::gate::NO_CREDENTIAL);
        let (head, body) = error_pages(asked, error.into_response()).await.into_parts();
        let html = String::from_utf8(axum::body::to_bytes(body, usize::MAX).await.unwrap().to_vec()).unwrap();
        (head.headers[header::WWW_AUTHENTICATE].clone(), html.replace("&#x2f;", "/"))
    }

    #[tokio::test]
    async fn a_token_is_never_asked_for_where_others_could_read_it() {
        assert_eq!(refusal("/login", None).await.0, "Basic");
        assert_ne!(refusal("/login", Some("m1:5050")).await.0, "Basic");
        let (_, html) = refusal("/ui/tasks?q=a", Some("m1:5050")).await;
        assert!(html.contains("href=\"https://m1:5050/ui/tasks?q=a\"") && !html.contains("/login"), "{html}");
    }

    #[tokio::test]
    async fn the_login_remembers_the_whole_address() {
        let link = "/login?next=%2Fui%2Ffind%3Fq%3Da";
        // The second is what a visitor sees after cancelling the browser's dialog.
        for address in ["/ui/find?q=a", link] {
            let (_, html) = refusal(address, None).await;
            assert!(html.contains(&format!("href=\"{link}\"")), "{html}");
        }
    }
}
