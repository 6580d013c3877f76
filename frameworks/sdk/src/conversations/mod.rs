//! Replays recorded conversations between a scheduler and a master, as the tests of the Python package do.
//! `frameworks/conversations/README.md` describes the format.

mod effects;
mod inputs;
mod line;

use framework_core::{Input, Moment, Session};
use line::Line;
use std::{fs, path::Path, time::Duration};

/// Replays a recorded conversation against a new session. The error describes the first point at which the session
/// behaves differently from the recording.
fn replay(text: &str) -> Result<(), String> {
    let mut lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty() && !line.starts_with('#'));
    let mut next = lines.next();
    let mut session = Session::new(inputs::config(&Line::parse(next.ok_or("the conversation is empty")?.1)));
    let mut moment = Moment { jitter_permille: 500, ..Moment::default() };
    while let Some((number, text)) = next {
        let line = Line::parse(text);
        let input = if line.word(0) == "wait" {
            let wait = session.next_deadline().map(|deadline| deadline.since(moment.now));
            let recorded = Duration::from_micros(line.number());
            if wait != Some(recorded) {
                return Err(format!("line {number}: the next timer is due in {wait:?}"));
            }
            moment.now = moment.now + recorded;
            Input::Tick
        } else {
            inputs::input(&line)
        };
        let actual: Vec<Line> = session.handle(moment, input).into_iter().map(effects::line).collect();
        let mut expected = Vec::new();
        next = lines.next();
        while let Some(effect) = next.and_then(|(_, text)| text.strip_prefix("  ")) {
            expected.push(Line::parse(effect));
            next = lines.next();
        }
        if actual != expected {
            return Err(format!("line {number}: expected {expected:#?}, but got {actual:#?}"));
        }
    }
    Ok(())
}

fn read(name: impl AsRef<Path>) -> String {
    fs::read_to_string(directory().join(name)).unwrap()
}

fn directory() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../conversations")
}

#[test]
fn the_session_repeats_every_recorded_conversation() {
    let paths = fs::read_dir(directory()).unwrap().map(|entry| entry.unwrap().path());
    let paths: Vec<_> = paths.filter(|path| path.extension().is_some_and(|extension| extension == "txt")).collect();
    assert!(!paths.is_empty());
    let difference = |path: &std::path::PathBuf| Some(format!("{}, {}", path.display(), replay(&read(path)).err()?));
    let differences: Vec<String> = paths.iter().filter_map(difference).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn a_replay_notices_other_calls_events_and_timers() {
    let text = read("lost-calls.txt");
    assert_eq!(replay(&text.replace('\n', "\r\n\r\n")), Ok(()));
    for (old, new) in [("request_id: \"s1-1", "request_id: \"s1-2"), ("a KILLED", "a FAILED"), ("\nwait ", "\nwait 1")]
    {
        assert!(replay(&text.replacen(old, new, 1)).is_err(), "{new}");
    }
}
