"""The same programs on a pool with two agents and on `ProcessPoolExecutor`."""

import collections
import dataclasses
import enum
import gc
import io
import itertools
import multiprocessing
import operator
import os
import uuid
from concurrent.futures import ProcessPoolExecutor, as_completed
from pathlib import Path

import pytest

from pool_calls import hold, runs
from pools import start_pool, start_pool_on_both_agents
from processes import until

pytestmark = pytest.mark.filterwarnings("error:this input is too large")


@pytest.fixture(scope="module")
def pool(open_cluster):
    with start_pool_on_both_agents(open_cluster) as pool:
        yield pool


@pytest.fixture(scope="module")
def reference():
    with ProcessPoolExecutor(2, multiprocessing.get_context("spawn")) as executor:
        yield executor


def cleared_containers(executor):
    for kind in (list, set, dict.fromkeys, collections.deque, collections.UserList, bytearray):
        for view in (lambda same: same, iter, enumerate, lambda batch: (-number for number in batch)):
            batch = kind(range(50))
            yield executor.map(repr, view(batch))
            batch.clear()


def a_growing_list(executor):
    batch = []
    for number in range(20):
        batch.append(number)
        yield executor.map(pow, batch, itertools.repeat(2))


def a_closed_file(executor):
    with io.StringIO("line\n" * 300) as file:
        yield executor.map(len, file)


def a_loop_variable_in_a_generator(executor):
    for factor in range(3):
        yield executor.map(abs, (number * factor for number in range(100)))


def one_iterator_for_several_maps(executor):
    numbers = itertools.count()
    for _ in range(3):
        yield executor.map(abs, itertools.islice(numbers, 100))
        yield executor.map(operator.add, [1] * 100, numbers)


def a_function_that_changes_its_argument(executor):
    yield executor.map(list.pop, [[1, 2, 3]] * 300)


def mixed_empty_and_uneven_inputs(executor):
    yield executor.map(repr, [1, [2], "3", (4, 5), ({6},), None, b"7", ValueError(8)] * 20, chunksize=7)
    yield executor.map(abs, [])
    yield executor.map(abs)
    yield executor.map(operator.mul, "abc", range(9))


def errors(executor):
    yield executor.map(divmod, range(100), range(-50, 50))
    futures = [executor.submit(int, text, base=8) for text in ("7", "8", None)]
    yield sorted(repr(future.exception() or future.result()) for future in as_completed(futures))


def outcomes(results):
    try:
        yield from results
    except Exception as error:
        yield repr(error)


@pytest.mark.parametrize(
    "program",
    [
        cleared_containers,
        a_growing_list,
        a_closed_file,
        a_loop_variable_in_a_generator,
        one_iterator_for_several_maps,
        a_function_that_changes_its_argument,
        mixed_empty_and_uneven_inputs,
        errors,
    ],
)
def test_the_results_are_those_of_a_process_pool(pool, reference, program):
    found, expected = ([list(outcomes(one)) for one in list(program(executor))] for executor in (pool, reference))
    assert found == expected


# `ProcessPoolExecutor` pickles later in a thread, so the reference here is a plain call.
@pytest.mark.parametrize("size", [1, 100_000])
def test_calls_get_their_arguments_as_they_were(pool, size):
    buffer = bytearray(size)

    def refill():
        for buffer[0] in range(30):
            yield buffer

    futures = [pool.submit(max, one) for one in refill()]
    maps = [pool.map(max, [one]) for one in refill()]
    generated = pool.map(max, refill())
    buffer.clear()
    expected = list(range(30))
    assert [one.result() for one in futures] == [next(one) for one in maps] == list(generated) == expected


def test_inputs_in_memory_are_copied_beyond_the_limits_for_generators(pool, monkeypatch):
    import numpy

    monkeypatch.setattr("proffer.pool.map_input.COPY_SECONDS", 0)
    views = (lambda same: same, iter, enumerate, lambda batch: zip(batch, itertools.count()))
    for kind, view in itertools.product((list, collections.Counter, collections.OrderedDict.fromkeys), views):
        batch = kind(range(500))
        expected, results = list(map(repr, view(batch))), pool.map(repr, view(batch))
        batch.clear()
        assert list(results) == expected
    rows = numpy.ones((500, 2))
    results = pool.map(sum, rows)
    rows.fill(0)
    assert list(results) == [2] * 500


def test_a_chunk_with_one_large_argument_in_all_calls_is_split(pool, evidence, monkeypatch):
    class Table(list):
        def count_copies(self):
            return sum(type(one) is Table for one in gc.get_objects())

    monkeypatch.setattr("proffer.pool.estimate.SPLIT_BYTES", 1 << 17)
    waiting = [pool.options(retries=0).submit(hold, evidence, "held") for _ in range(2)]
    until("both calls run", lambda: len(runs(evidence, "held")) == 2)
    results = pool.map(Table.count_copies, [Table([bytes(1 << 16)])] * 8, chunksize=8)
    (evidence / "go").touch()
    assert list(results) == [1] * 8
    assert not any(future.exception() for future in waiting)


def test_inputs_keep_their_classes_and_shared_values(pool):
    class Colour(enum.Enum):
        RED = 1

    @dataclasses.dataclass
    class Point:
        colour: Colour
        size: object

    points = [Point(Colour.RED, pool.share(5))] * 20
    results = pool.map(lambda point: point == Point(Colour.RED, 5) and point, points)
    assert list(results) == [Point(Colour.RED, 5)] * 20


def test_an_endless_generator_is_read_only_in_part_and_does_not_delay_the_shutdown(open_cluster):
    counter = itertools.count()
    with start_pool(open_cluster) as pool:
        with pytest.warns(RuntimeWarning, match="buffersize"):
            results = pool.map(len, (bytes(1 << 19) for _ in counter), chunksize=1)
        assert list(itertools.islice(results, 70)) == [1 << 19] * 70
    assert next(counter) < 140
    with pytest.raises(RuntimeError, match="shut down"):
        list(results)


def on_both_workers(pool, evidence, function):
    futures = [pool.options(retries=0).submit(lambda: (hold(evidence, "held"), function())) for _ in range(2)]
    until("both calls run", lambda: len(runs(evidence, "held")) == 2)
    (evidence / "go").touch()
    first, second = dict(future.result() for future in futures).values()
    return first, second


def test_all_workers_hash_a_text_alike(pool, evidence):
    assert operator.eq(*on_both_workers(pool, evidence, lambda: hash("key")))


@pytest.mark.requires("root")
def test_the_agents_of_tests_share_neither_tmp_nor_home(pool, evidence):
    paths = [Path(directory, uuid.uuid4().hex) for directory in ("/tmp", Path.home())]
    on_both_workers(pool, evidence, lambda: [os.mkdir(path) for path in paths])
    assert not any(map(Path.exists, paths))
