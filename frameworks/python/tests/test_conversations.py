"""Replays the recorded conversations, as the Rust SDK does."""

import pytest

from conversations import DIRECTORY, replay


@pytest.mark.parametrize("name", sorted(path.name for path in DIRECTORY.glob("*.txt")))
def test_the_session_repeats_the_conversation(name):
    replay((DIRECTORY / name).read_text())


def test_a_replay_notices_other_calls_events_and_timers():
    text = (DIRECTORY / "lost-calls.txt").read_text()
    replay(text.replace("\n", "\r\n\r\n"))
    for old, new in [('request_id: "s1-1', 'request_id: "s1-2'), ("a KILLED", "a FAILED"), ("\nwait ", "\nwait 1")]:
        with pytest.raises(AssertionError):
            replay(text.replace(old, new, 1))
