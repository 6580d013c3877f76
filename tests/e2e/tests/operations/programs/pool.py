"""Squares each number of the input in a pool, whose workers come and go."""

import sys
import time

import proffer


def slowly(number):
    time.sleep(0.2)
    return number


with proffer.Pool((1, 3), cpus=0.1, mem=128) as pool:
    for number in map(int, sys.stdin):
        print(sum(pool.map(slowly, [number * number] * 10)) // 10, flush=True)
