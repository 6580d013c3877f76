"""Writes numbered rows to the servers of the database sample, which it finds at a `proffer dns` on this machine.

`rows.py write DATABASE...` runs until it is killed. `rows.py check DATABASE...` waits for a new row on each server, and
fails if a row that a server has confirmed is missing.
"""

import contextlib
import itertools
import socket
import subprocess
import sys
import time
from pathlib import Path

SERVERS = [f"{name}-{number}" for name in sys.argv[2:] for number in range(3)]


def look_up(name, kind):
    command = ["dig", "@127.0.0.1", "-p", "8053", "+short", "+tries=1", name, kind]
    answer = subprocess.run(command, capture_output=True, text=True, check=False)
    if answer.returncode != 0 or not answer.stdout:
        raise OSError(f"{name} has no {kind} record")
    return answer.stdout.split()


def ask(server, command):
    database = server.rsplit("-", 1)[0]
    _, _, port, host = look_up(f"_{server}._tcp.{database}.proffer", "SRV")[:4]
    with socket.create_connection((look_up(host, "A")[0], int(port)), timeout=5) as connection:
        connection.sendall(f"{command}\r\nQUIT\r\n".encode())
        answer = connection.makefile().read()
    if not (answer.startswith((":", "*")) and answer.endswith("+OK\n")):
        raise OSError(f"{server} does not answer")
    return answer.split()


def confirmed(server):
    path = Path(f"{server}.rows")
    return set(path.read_text().split("\n")[:-1]) if path.exists() else set()


def write():
    for number, server in enumerate(itertools.cycle(SERVERS)):
        with contextlib.suppress(OSError), open(f"{server}.rows", "a") as rows:
            ask(server, f"RPUSH rows {number}")
            rows.write(f"{number}\n")
        time.sleep(0.1)


def missing_rows(server, before, end):
    cause = "it has confirmed no new row"
    while time.monotonic() < end:
        try:
            rows = confirmed(server)
            stored = set(ask(server, "LRANGE rows 0 -1"))
            if len(rows) > before:
                return rows - stored
        except OSError as error:
            cause = error
        time.sleep(0.5)
    sys.exit(f"{server} takes no rows: {cause}")


def check():
    end = time.monotonic() + 180
    for server, before in [(server, len(confirmed(server))) for server in SERVERS]:
        if missing := missing_rows(server, before, end):
            sys.exit(f"{server} has lost the rows {sorted(missing)}")
    print(sum(len(confirmed(server)) for server in SERVERS), "rows")


{"write": write, "check": check}[sys.argv[1]]()
