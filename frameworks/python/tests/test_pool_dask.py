"""Dask's collections on a pool with two agents, compared with Dask's serial scheduler."""

import operator
import os

import pytest

import proffer
from pools import start_pool_on_both_agents

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def dask():
    """Every process of pytest imports this file, and these modules load slowly."""
    import dask.array
    import dask.bag
    import dask.dataframe

    return dask


@pytest.fixture(scope="module")
def pool(open_cluster):
    with start_pool_on_both_agents(open_cluster, mem=1024) as pool:
        yield pool


def table(dask, partitions=6):
    columns = {"key": [n * 7 % 600 for n in range(600)], "name": [f"n{n % 13}" for n in range(600)]}
    return dask.dataframe.from_dict(columns, npartitions=partitions)


def numbers(dask, partitions=5):
    return dask.bag.range(300, npartitions=partitions)


def matrix(dask):
    return dask.array.random.default_rng(1).integers(99, size=(12, 12), chunks=(5, 6))


def groups(bag, **settings):
    return bag.groupby(lambda n: str(n % 7), **settings).starmap(lambda key, values: (key, sorted(values)))


GRAPHS = {
    "join": lambda dask: table(dask).merge(table(dask).rename(columns={"name": "other"}), on="key"),
    "disk shuffle": lambda dask: table(dask).shuffle("name", npartitions=20, shuffle_method="disk"),
    "task shuffle": lambda dask: table(dask).shuffle("name", shuffle_method="tasks"),
    "index": lambda dask: table(dask).set_index("key").map_partitions(lambda part: part.reset_index()),
    "duplicates": lambda dask: table(dask)[["name"]].drop_duplicates(split_out=3),
    "median": lambda dask: table(dask).groupby("name").key.median().reset_index(),
    "groups": lambda dask: groups(numbers(dask)),
    "groups of one partition": lambda dask: groups(numbers(dask, 1)),
    "groups by tasks": lambda dask: groups(numbers(dask), shuffle="tasks"),
    "fold": lambda dask: numbers(dask).foldby(lambda n: str(n % 7), operator.add),
    "product": lambda dask: matrix(dask) @ matrix(dask).T,
    "rechunk": lambda dask: matrix(dask).rechunk((12, 2)).cumsum(axis=1)[[7, 0, 3]],
}

WAYS = {
    "scheduler": lambda pool: {"scheduler": pool},
    "options": lambda pool: {"scheduler": pool.options(retries=0), "chunksize": 4},
    "threads": lambda pool: {"scheduler": "threads", "pool": pool},
    "processes": lambda pool: {"scheduler": "processes", "pool": pool},
}


def rows(result):
    """A shuffle has no fixed order."""
    if hasattr(result, "columns"):
        return sorted(result.itertuples(index=False))
    return sorted(result) if isinstance(result, list) else result.tolist()


@pytest.mark.parametrize("name", GRAPHS)
def test_the_result_is_that_of_the_serial_scheduler(dask, pool, name):
    graph = GRAPHS[name](dask)
    assert rows(graph.compute(scheduler=pool)) == rows(graph.compute(scheduler="sync"))


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("name", ["join", "groups", "groups of one partition"])
def test_every_way_of_passing_the_pool_shuffles_all_rows(dask, pool, name, way):
    graph, settings = GRAPHS[name](dask), WAYS[way](pool)
    expected = rows(graph.compute(scheduler="sync"))
    assert rows(graph.persist(**settings).compute(scheduler="sync")) == expected
    with dask.config.set(settings):
        assert rows(graph.compute()) == expected


@pytest.mark.parametrize("way", WAYS)
def test_a_store_into_the_programs_memory_is_refused(dask, pool, way):
    with pytest.raises(ValueError, match="worker's copy"):
        (matrix(dask) + 1).store(matrix(dask).compute(), lock=False, **WAYS[way](pool))


def test_a_shuffle_that_the_pool_does_not_recognise_is_refused(dask, pool):
    def submit(function, tasks):
        return pool.submit(lambda: function(tasks))

    with pytest.raises(proffer.SerializationError, match="shuffle"):
        groups(numbers(dask)).compute(scheduler=lambda graph, keys: dask.local.get_async(submit, 2, graph, keys))


def test_a_worker_that_dies_in_a_shuffle_neither_loses_nor_repeats_rows(dask, pool, evidence):
    def parity(number):
        if number == 175 and not (evidence / "died").exists():
            (evidence / "died").touch()
            os._exit(1)
        return number % 2

    found = numbers(dask).groupby(parity, blocksize=10).pluck(1).flatten().compute(scheduler=pool)
    assert (sorted(found), pool.stats().retried) == (list(range(300)), 1)
