"""Keeps KeyboardInterrupt out of grpcio, where it can leave a lock held or a channel half closed."""

import contextlib
import signal
import threading
from collections.abc import Iterator
from types import FrameType


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Delays the handler of Ctrl-C until the block has ended. The block must not wait for the network."""
    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or not callable(signal.getsignal(signal.SIGINT)):
        yield
        return
    delayed: list[FrameType | None] = []
    previous = signal.signal(signal.SIGINT, lambda _, frame: delayed.append(frame))
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)
        for frame in delayed:
            # The handler may install another one for the next Ctrl-C.
            if callable(handler := signal.getsignal(signal.SIGINT)):
                handler(signal.SIGINT, frame)
