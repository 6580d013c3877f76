"""Writes numbered rows to the servers of the database sample, whose logs are in this directory.

`rows.py write` runs until it is killed. `rows.py check` waits for a new row on each server, and fails if a row that a
server has confirmed is missing.
"""

import contextlib
import itertools
import re
import socket
import sys
import time
from pathlib import Path

SERVERS = [f"{name}-{number}" for name in ("amy", "ben") for number in range(3)]


def ask(server, command):
    log = Path(f"{server[:3]}.log").read_text()
    for host, port in re.findall(rf"{server} starts on (\S+):(\d+)", log)[:1]:
        with socket.create_connection((host, int(port)), timeout=5) as connection:
            connection.sendall(f"{command}\r\nQUIT\r\n".encode())
            answer = connection.makefile().read()
            if answer.startswith((":", "*")) and answer.endswith("+OK\n"):
                return answer.split()
    raise OSError(f"{server} does not answer")


def confirmed(server):
    path = Path(f"{server}.rows")
    return set(path.read_text().split("\n")[:-1]) if path.exists() else set()


def write():
    for number, server in enumerate(itertools.cycle(SERVERS)):
        with contextlib.suppress(OSError), open(f"{server}.rows", "a") as rows:
            ask(server, f"RPUSH rows {number}")
            rows.write(f"{number}\n")
        time.sleep(0.03)


def missing_rows(server, before, end):
    while time.monotonic() < end:
        if len(rows := confirmed(server)) > before:
            with contextlib.suppress(OSError):
                return rows - set(ask(server, "LRANGE rows 0 -1"))
        time.sleep(0.2)
    sys.exit(f"{server} takes no rows:\n{Path(f'{server[:3]}.log').read_text()[-2000:]}")


def check():
    end = time.monotonic() + 180
    for server, before in [(server, len(confirmed(server))) for server in SERVERS]:
        if missing := missing_rows(server, before, end):
            sys.exit(f"{server} has lost the rows {sorted(missing)}")
    print(sum(len(confirmed(server)) for server in SERVERS), "rows")


{"write": write, "check": check}[sys.argv[1]]()
