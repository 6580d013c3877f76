//! A client of marathon-lite's event stream.

use crate::{roles::marathon::Api, wait::WAIT_TIMEOUT};
use anyhow::{Context, Result, ensure};
use reqwest::{Method, Response, Url};
use serde_json::Value;

#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// What a client says that comes back; none: the event is for this stream alone.
    pub id: Option<String>,
    pub kind: String,
    pub data: Value,
}

/// An open stream.
#[derive(Debug)]
pub struct Events {
    response: Response,
    /// What came and is not read yet.
    text: String,
}

impl Events {
    /// Opens the stream; `last` is the id of the event that was seen last, if any was.
    pub async fn open(api: &Api, last: Option<&str>) -> Result<Self> {
        let mut response = ask(api, last).await?;
        // A standby names the leader. An HTTP client would go there without the token.
        if let Some(location) = response.headers().get("location") {
            let leader = Url::parse(location.to_str()?)?;
            response = ask(&Api::new(leader.authority()), last).await?;
        }
        ensure!(response.status() == 200, "the event stream: {}", response.status());
        Ok(Self { response, text: String::new() })
    }

    /// The next event; none: the stream ended.
    pub async fn next(&mut self) -> Result<Option<Event>> {
        loop {
            while let Some((frame, rest)) = self.text.split_once("\r\n\r\n") {
                let event = read(frame);
                self.text = rest.to_owned();
                if event.is_some() {
                    return Ok(event);
                }
            }
            let piece = tokio::time::timeout(WAIT_TIMEOUT, self.response.chunk()).await.context("no event comes")?;
            // A server that is killed breaks its streams off.
            let Ok(Some(piece)) = piece else { return Ok(None) };
            self.text.push_str(std::str::from_utf8(&piece).context("events are text")?);
        }
    }

    /// All events up to the first one of which this is so, that one included.
    pub async fn until(&mut self, what: &str, is_it: impl Fn(&Event) -> bool) -> Result<Vec<Event>> {
        let mut seen = Vec::new();
        while !seen.last().is_some_and(&is_it) {
            let event = self.next().await.with_context(|| format!("wait for {what} after {seen:?}"))?;
            seen.push(event.with_context(|| format!("the stream ended before {what}"))?);
        }
        Ok(seen)
    }
}

async fn ask(api: &Api, last: Option<&str>) -> Result<Response> {
    let mut request = api.request(&Method::GET, "/v2/events")?.header("accept", "text/event-stream");
    if let Some(last) = last {
        request = request.header("last-event-id", last);
    }
    request.send().await.context("open the event stream")
}

fn read(frame: &str) -> Option<Event> {
    let field = |name: &str| frame.lines().find_map(|line| line.strip_prefix(name)).map(str::to_owned);
    let data = serde_json::from_str(&field("data: ")?).ok()?;
    Some(Event { id: field("id: "), kind: field("event: ")?, data })
}
