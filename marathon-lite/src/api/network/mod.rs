//! `/v2/network`: apps and events for the proxies and resolvers of agents, which may read no definitions.

mod cache;
mod render;

pub(crate) use cache::NetworkCache;
pub(super) use render::frame;

use super::{
    Api, Term, events,
    request::{
        call::{Answered, Call, bytes_response, with_header},
        errors::Failure,
        path::path_id,
    },
};
use axum::{
    http::{StatusCode, Version, header},
    response::IntoResponse,
};
use std::sync::Arc;

pub(super) async fn answer(api: &Api, term: &Arc<Term>, call: &Call, version: Version) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET, HEAD"));
    }
    let own = Arc::clone(term);
    match &call.parts()[2..] {
        ["events"] => events::stream_for_agents(term, call, version),
        ["apps"] => {
            let known = call.headers.get(header::IF_NONE_MATCH).and_then(|tag| tag.to_str().ok()).map(str::to_owned);
            let only_changes = call.query.flag("changes", false);
            api.write(move || list(&own, known.as_deref(), only_changes)).await
        }
        ["apps", path @ ..] => {
            let id = path_id(path)?;
            api.write(move || {
                let text = own.network.apps(&own).app(&id).ok_or_else(|| Failure::no_app(&id))?;
                Ok(bytes_response(StatusCode::OK, text.into_bytes()))
            })
            .await
        }
        _ => Err(Failure::no_such_address()),
    }
}

fn list(term: &Term, known: Option<&str>, only_changes: bool) -> Answered {
    let apps = term.network.apps(term);
    let tag = apps.tag();
    let response = match known == Some(&tag) {
        true => StatusCode::NOT_MODIFIED.into_response(),
        false => bytes_response(StatusCode::OK, apps.list(known.filter(|_| only_changes)).into_bytes()),
    };
    Ok(with_header(response, header::ETAG, &tag))
}
