"""A function of the script is pickled again exactly when it may have changed."""

import pickle

import pytest

from proffer.pool import pickling

SCRIPT = """
import math
factor, later = 2, [1]
def scale(number: int, offset=0):
    return [math.floor(number) * factor + offset for _ in range(1)][0]
def first(number):
    return later[0]
apart = {}
exec("class Settings: factor = 2", apart)
Settings = apart["Settings"]
def configured(number):
    return Settings.factor
"""


@pytest.fixture
def script():
    variables = {"__name__": "__main__"}
    exec(SCRIPT, variables)
    return variables


def result(functions, function):
    return pickle.loads(b"".join(functions.get(function).pickled.pieces))(1)


def test_an_unchanged_function_is_pickled_once(script, monkeypatch):
    functions = pickling.Functions()
    # The first pickle may import modules, which counts as a change.
    first = [functions.get(script["scale"]) for _ in range(2)][-1]
    monkeypatch.delattr(pickling, "pickle_function")
    assert functions.get(script["scale"]) is first


@pytest.mark.parametrize(
    ("name", "change"),
    [
        ("scale", "factor = 3"),
        ("scale", "factor = 2.0"),
        ("scale", "scale.__defaults__ = (5,)"),
        ("scale", "scale.__code__ = first.__code__"),
        ("scale", "range = str"),
        ("first", "later[0] = 7"),
        ("configured", "Settings.factor = 3"),
    ],
)
def test_a_change_reaches_the_workers(script, name, change):
    functions, function = pickling.Functions(), script[name]
    before = [functions.get(function) for _ in range(2)][-1]
    exec(change, script)
    assert functions.get(function) is not before
    assert repr(result(functions, function)) == repr(function(1))
