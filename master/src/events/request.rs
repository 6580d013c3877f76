//! Checks a request for events, and turns it into a search.

use history::{Event, EventFilter};
use membership::wire;
use proffer_proto::{convert::Invalid, v1};

const LIMIT_DEFAULT: u32 = 100;
const LIMIT_MAX: u32 = 1000;

/// The most kinds or words in one request. Each is compared with every event that is scanned.
const TERMS_MAX: usize = 32;

pub(super) fn filter(request: v1::ListEventsRequest) -> Result<EventFilter, Invalid> {
    let invalid = |field: &str, message: &str| Invalid { field: field.to_owned(), message: message.to_owned() };
    let words = || request.words.split_whitespace();
    let counts =
        [("words", words().count()), ("kinds", request.kinds.len()), ("without_kinds", request.without_kinds.len())];
    if let Some((field, _)) = counts.into_iter().find(|(_, count)| *count > TERMS_MAX) {
        return Err(invalid(field, &format!("must be at most {TERMS_MAX}")));
    }
    if request.subject.as_ref().is_some_and(|subject| subject.id.is_empty() && subject.name.is_empty()) {
        return Err(invalid("subject", "needs an id or a name"));
    }
    let before = match request.page_token.as_str() {
        "" => None,
        token => Some(read_page_token(token).ok_or_else(|| invalid("page_token", "is not a page token of this list"))?),
    };
    let unwanted = |word: &str| word.strip_prefix('-').filter(|rest| !rest.is_empty()).map(str::to_owned);
    Ok(EventFilter {
        words: words().filter(|word| unwanted(word).is_none()).map(str::to_owned).collect(),
        without_words: words().filter_map(unwanted).collect(),
        subject: request.subject.map(wire::read_subject),
        since_ms: request.since_ms,
        until_ms: request.until_ms,
        kinds: request.kinds,
        without_kinds: request.without_kinds,
        failures_only: request.failures_only,
        audience: None,
        before,
        limit: if request.limit == 0 { LIMIT_DEFAULT } else { request.limit.min(LIMIT_MAX) },
    })
}

/// The token for the events before this one. It is valid at every leader.
pub(super) fn page_token(last: &Event) -> String {
    format!("{}:{}", last.time_ms, last.id)
}

fn read_page_token(token: &str) -> Option<(u64, String)> {
    let (time_ms, id) = token.split_once(':')?;
    Some((time_ms.parse().ok()?, id.to_owned()))
}
