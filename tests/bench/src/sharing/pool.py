"""Runs rounds of sleeping calls on a Pool. Arguments: the timeline, the calls per round, and each call's seconds."""

import sys
import time

import proffer

TIMELINE, CALLS, LENGTHS = sys.argv[1], int(sys.argv[2]), [float(length) for length in sys.argv[3:]]


def note(event):
    with open(TIMELINE, "a") as file:
        file.write(f"{time.time():.3f} pool {event}\n")


def call(seconds):
    note("start")
    time.sleep(seconds)
    note("end")


with proffer.Pool(mem=128, role="pool", modules=False, initializer=note, initargs=["worker"]) as pool:
    for first in range(0, len(LENGTHS), CALLS):
        note("round")
        list(pool.map(call, LENGTHS[first : first + CALLS]))
