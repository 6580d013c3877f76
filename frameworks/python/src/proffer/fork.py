"""Keeps gRPC from aborting the processes that a program forks."""

from __future__ import annotations

import os

from proffer.errors import ConfigurationError

_VARIABLE = "GRPC_ENABLE_FORK_SUPPORT"

_first_channel: list[object] = []
"""It stays open, because gRPC 1.49 can hang when it starts a second time."""

_process: int | None = None
"""The process in which gRPC has started without its fork handlers."""

_has_started = False
"""Whether this package has opened a channel. After that, gRPC no longer reads the variable."""


def note_channel() -> None:
    global _has_started
    _has_started = True


def start_grpc_without_fork_handlers() -> None:
    """These handlers can abort a child while another thread is in a call, and a pool's threads always are."""
    global _process
    if _has_started or _VARIABLE in os.environ:
        return
    os.environ[_VARIABLE] = "0"
    try:
        import grpc

        # gRPC reads the variable with its first channel, which need not connect.
        _first_channel.append(grpc.insecure_channel("unix:/dev/null"))
    finally:
        # Programs that this one starts keep their own default.
        del os.environ[_VARIABLE]
    note_channel()
    _process = os.getpid()


def check_grpc_is_usable() -> None:
    """Without the handlers, every call of a forked process would hang."""
    if _process not in (None, os.getpid()):
        raise ConfigurationError(
            "this process was forked from one that has used a Pool, so it cannot connect to a cluster. "
            f"Use the start method 'spawn', or set {_VARIABLE}=1"
        )
