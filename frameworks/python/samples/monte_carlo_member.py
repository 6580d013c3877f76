"""One member of the gang of monte_carlo.py. It needs only the standard library.

In each round, every member throws points into a square and counts those in its quarter circle. Member 0 adds up the
counts, and tells the others whether the estimate of pi needs another round.
"""

import math
import random
import socket
import sys
import time

POINTS_PER_ROUND = 100_000
CONNECT_TIMEOUT = 120


def count_hits(generator: random.Random) -> int:
    return sum(generator.random() ** 2 + generator.random() ** 2 < 1 for _ in range(POINTS_PER_ROUND))


def lead(generator: random.Random, address: tuple[str, int], size: int, tolerance: float) -> None:
    # It listens on all addresses, because many machines resolve their own name to a loopback address.
    with socket.create_server(("", address[1]), family=socket.getaddrinfo(*address)[0][0]) as server:
        server.settimeout(CONNECT_TIMEOUT)
        members = [server.accept()[0].makefile("rw") for _ in range(size - 1)]
    hits, points, error = 0, 0, math.inf
    while error > tolerance:
        hits += count_hits(generator) + sum(int(member.readline()) for member in members)
        points += size * POINTS_PER_ROUND
        error = 4 * math.sqrt(hits / points * (1 - hits / points) / points)
        for member in members:
            print("continue" if error > tolerance else "stop", file=member, flush=True)
    print(f"pi = {4 * hits / points:.5f} +- {error:.5f} from {points} points")


def follow(generator: random.Random, address: tuple[str, int]) -> None:
    leader = connect(address).makefile("rw")
    answer = "continue\n"
    while answer == "continue\n":
        print(count_hits(generator), file=leader, flush=True)
        answer = leader.readline()
    if answer != "stop\n":
        sys.exit("member 0 closed the connection")


def connect(address: tuple[str, int]) -> socket.socket:
    """Waits until member 0 listens."""
    deadline = time.monotonic() + CONNECT_TIMEOUT
    while True:
        try:
            return socket.create_connection(address)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)


if __name__ == "__main__":
    rank, size, host, port, tolerance, seed = sys.argv[1:]
    generator = random.Random(f"{seed}-{rank}")
    if rank == "0":
        lead(generator, (host, int(port)), int(size), float(tolerance))
    else:
        follow(generator, (host, int(port)))
