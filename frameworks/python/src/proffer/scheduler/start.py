"""Builds the driver that connects a scheduler to a real cluster."""

from __future__ import annotations

import random
import secrets
import socket
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from proffer.scheduler.driver import Driver
from proffer.scheduler.id_file import IdFile
from proffer.scheduler.settings import Settings, make_config

if TYPE_CHECKING:
    from proffer.connection import Cluster
    from proffer.scheduler.base import BaseScheduler


def cluster_driver(
    scheduler: BaseScheduler,
    name: str | None,
    master: str | Sequence[str] | Cluster | None,
    settings: Settings,
    wake: Callable[[], None],
    wait: Callable[[float | None], None],
) -> Driver:
    # Tests in a simulated world never get here, and don't pay for the import of grpcio.
    from proffer.connection import Cluster
    from proffer.scheduler.transport import GrpcTransport

    path = settings.get("id_file")
    if path is not None and settings.get("framework_id") is not None:
        raise ValueError("set either id_file or framework_id, not both")
    store = None if path is None else IdFile(path)
    now_ms = time.time_ns() // 1_000_000
    config = make_config(
        type(scheduler).__name__ if name is None else name,
        settings,
        identity=store.read() if store else None,
        incarnation=now_ms,
        scheduler_id=f"{now_ms:x}-{secrets.token_hex(8)}",
        hostname=socket.gethostname(),
    )
    transport = GrpcTransport(master if isinstance(master, Cluster) else Cluster(master), wait)
    transport.driver = Driver(scheduler, config, transport, time.monotonic, random.Random().random, store, wake)
    return transport.driver
