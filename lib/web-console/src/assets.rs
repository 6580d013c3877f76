//! The style sheet, the scripts and the icon, which are part of the binary.

use crate::Failure;
use axum::{
    extract::Path,
    http::header,
    response::{IntoResponse, Response},
};
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::LazyLock,
};

/// Each file's name, media type and contents.
const FILES: [(&str, &str, &str); 4] = [
    ("skin.css", "text/css; charset=utf-8", include_str!("../assets/skin.css")),
    ("live.js", "text/javascript; charset=utf-8", include_str!("../assets/live.js")),
    ("terminal.js", "text/javascript; charset=utf-8", include_str!("../assets/terminal.js")),
    ("icon.svg", "image/svg+xml", include_str!("../assets/icon.svg")),
];

/// Pages add this to the files' addresses, so that browsers can keep the files until they change.
pub(crate) static STAMP: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    FILES.hash(&mut hasher);
    format!("{:x}", hasher.finish())
});

pub(crate) async fn serve(Path(name): Path<String>) -> Result<Response, Failure> {
    asset(&name)
}

/// The answer to a request for `/ui/assets/NAME`.
pub fn asset(name: &str) -> Result<Response, Failure> {
    let file = FILES.into_iter().find(|(known, ..)| *known == name);
    let (_, kind, contents) = file.ok_or_else(|| Failure::not_found(format!("there is no file {name}")))?;
    Ok(([(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, "max-age=604800")], contents).into_response())
}

/// Browsers ask for this unbidden, also beside JSON. A refusal would end up in the audit log.
pub(crate) async fn icon() -> Result<Response, Failure> {
    asset("icon.svg")
}
