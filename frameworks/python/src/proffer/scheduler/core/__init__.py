"""The scheduler's side of the protocol, as a state machine.

Nothing here waits, reads a clock or draws a number: the same inputs at the same times give the same effects. Times are
whole microseconds. The Rust SDK has the same state machine, and the tests of both replay the same conversations.
"""
