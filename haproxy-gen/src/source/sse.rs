//! Splits a stream of server-sent events into events.

/// The longest event. Marathon up to 1.7 carries two whole clusters in some of them.
const BYTES_MAX: usize = 64 << 20;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Frame {
    /// Its id; none if the source does not number its events.
    pub(super) id: Option<String>,
    pub(super) data: Vec<u8>,
}

/// An event does not end.
#[derive(Debug, thiserror::Error)]
#[error("an event is longer than {BYTES_MAX} bytes")]
pub(super) struct TooLong;

/// Takes the bytes of a stream as they come. An event that is cut by the stream's end never happened.
#[derive(Debug, Default)]
pub(super) struct Frames {
    line: Vec<u8>,
    frame: Frame,
}

impl Frames {
    /// The events that end in this piece.
    pub(super) fn push(&mut self, piece: &[u8]) -> Result<Vec<Frame>, TooLong> {
        let mut ended = Vec::new();
        for part in piece.split_inclusive(|byte| *byte == b'\n') {
            if self.line.len() + self.frame.data.len() + part.len() > BYTES_MAX {
                return Err(TooLong);
            }
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                let line = std::mem::take(&mut self.line);
                ended.extend(self.take_line(line.trim_ascii_end()));
            }
        }
        Ok(ended)
    }

    fn take_line(&mut self, line: &[u8]) -> Option<Frame> {
        if line.is_empty() {
            // Without data it is a sign of life.
            return Some(std::mem::take(&mut self.frame)).filter(|frame| !frame.data.is_empty());
        }
        let colon = line.iter().position(|byte| *byte == b':').unwrap_or(line.len());
        let field = &line[..colon];
        let value = line.get(colon + 1..).unwrap_or_default();
        let value = value.strip_prefix(b" ").unwrap_or(value);
        match field {
            b"id" => self.frame.id = Some(String::from_utf8_lossy(value).into_owned()),
            b"data" => {
                if !self.frame.data.is_empty() {
                    self.frame.data.push(b'\n');
                }
                self.frame.data.extend_from_slice(value);
            }
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STREAM: &[u8] =
        b"id: 3-1\r\nevent: a\r\ndata: {\"a\": 1}\r\n\r\n\r\n: hello\r\n\r\ndata:{\ndata: }\n\nevent: c\r\ndata: {";

    #[test]
    fn events_are_the_same_however_the_stream_is_cut() {
        let frame = |id: Option<&str>, data: &str| Frame { id: id.map(str::to_owned), data: data.into() };
        let expected = [frame(Some("3-1"), "{\"a\": 1}"), frame(None, "{\n}")];
        for size in 1..=STREAM.len() {
            let mut frames = Frames::default();
            let found: Vec<Frame> = STREAM.chunks(size).flat_map(|piece| frames.push(piece).unwrap()).collect();
            assert_eq!(found, expected, "in pieces of {size}");
        }
    }

    #[test]
    fn an_event_without_end_is_refused() {
        let mut frames = Frames::default();
        let piece = vec![b'x'; BYTES_MAX / 2 + 1];
        assert!(frames.push(&piece).is_ok());
        assert!(frames.push(&piece).is_err());
    }
}
