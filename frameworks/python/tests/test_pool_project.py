"""Projects and requirements on workers, and workers whose packages differ."""

import os
import subprocess
import sys
import types
import zipfile
from pathlib import Path

import pytest

import proffer
from pools import start_pool
from proffer.pool.project_copies import ProjectCopies
from proffer.project import folder
from wheels import only_from, write_files, write_wheel

SEARCH = """
import sys, joblib, proffer
from sklearn.model_selection import GridSearchCV
from shop.model import Scaled

with proffer.Pool(2, cpus=4.5, mem=512, project=".") as pool, joblib.parallel_config(backend=pool.joblib()):
    search = GridSearchCV(Scaled(), {"factor": [1, 2, 3]}, cv=2, error_score="raise")
    print(search.fit([[1], [2], [3], [4]], [14, 28, 42, 56]).best_params_)
    print(pool.submit(lambda: open("notes.txt").read()).result())
"""
MODEL = """
from importlib.resources import files
from sklearn.base import BaseEstimator, RegressorMixin

class Scaled(RegressorMixin, BaseEstimator):
    def __init__(self, factor=1): self.factor = factor
    def fit(self, x, y):
        self.rate_ = int((files("shop") / "rate.txt").read_text())
        return self
    def predict(self, x): return [row[0] * self.rate_ * self.factor for row in x]
"""


def run(cluster, directory, script, *arguments, **variables):
    (directory / "main.py").write_text(script)
    command = [sys.executable, "main.py", *arguments]
    environment = {**cluster.environment, **variables}
    done = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done


def add_user(cluster, name):
    return cluster.run("user", "add", name, "--may", "developer", "--quiet").strip()


@pytest.mark.slow
def test_a_developer_searches_with_a_package_that_has_data_files(secured_cluster, tmp_path):
    files = {"src/shop/__init__.py": "", "src/shop/model.py": MODEL, "src/shop/rate.txt": "7", "notes.txt": "hello"}
    variables = {"PROFFER_TOKEN": add_user(secured_cluster, "searcher"), "PYTHONPATH": "src"}
    done = run(secured_cluster, write_files(tmp_path, files), SEARCH, **variables)
    assert done.stdout == "{'factor': 2}\nhello\n"


def test_each_worker_has_its_own_copy_with_links_and_modes(open_cluster, tmp_path):
    write_files(tmp_path, {"bin/tool": "#!/bin/sh\ncat link; echo changed >data", "data": "original\n"})
    (tmp_path / "bin/tool").chmod(0o700)
    (tmp_path / "link").symlink_to(tmp_path / "data")
    with start_pool(open_cluster, project=tmp_path, max_calls_per_worker=1) as pool:
        assert list(pool.map(subprocess.getoutput, ["bin/tool"] * 2)) == ["original"] * 2


@pytest.mark.slow
@pytest.mark.requires("root")
@pytest.mark.parametrize("installer", ["uv", "pip"])
def test_an_agent_builds_an_environment_once_for_each_owner(start_cluster, evidence, installer):
    cluster = start_cluster(secure=True)
    write_wheel(evidence / "wheels", "colour", "1.2")
    # This interpreter has uv beside it, and the system's has none.
    python = sys.executable if installer == "uv" else Path(sys.base_prefix, "bin/python3")
    settings = {"python": python, "env": {"PATH": "/usr/bin:/bin"}, "modules": False, "master": cluster.master}
    requirements = [*only_from(evidence / "wheels"), "colour"]

    def environments(token):
        with proffer.Pool(2, mem=256, token=token, requirements=requirements, **settings) as pool:
            function = eval("lambda _: (m := __import__('colour')).VERSION + ' ' + m.__file__", {})
            path = set(pool.map(function, range(4))).pop().removeprefix("1.2 ")
            assert Path(path).parents[1].joinpath("colour-1.2.dist-info/INSTALLER").read_text().strip() == installer
            return path, os.stat(path).st_ctime_ns

    ann, bob = add_user(cluster, "ann"), add_user(cluster, "bob")
    first = environments(ann)
    assert environments(ann) == first
    assert environments(bob)[0] != first[0]
    with proffer.Pool(1, mem=128, master=cluster.master, token=bob) as pool:
        assert isinstance(pool.submit(open, first[0]).exception(), PermissionError)


def test_a_requirement_that_cannot_be_installed_fails_once(open_cluster, evidence):
    with start_pool(open_cluster, (0, 1), mem=256, requirements=[*only_from(evidence), "no-such-package"]) as pool:
        error = pool.submit(abs, 1).exception()
    assert isinstance(error, proffer.RequirementsError)
    assert "no-such-package" in str(error)
    assert "worker-1 " in str(error)


def test_sent_modules_do_not_hide_the_agents_package(open_cluster, evidence, tmp_path):
    source = "from importlib.resources import files\ndef rate():\n    from shop import tax\n"
    source += "    return WHOSE, (files('shop') / 'rate.txt').read_text(), tax.RATE\n"
    for root, whose in [(evidence, "agent"), (tmp_path, "client")]:
        write_files(
            root / "shop", {"__init__.py": f"WHOSE = {whose!r}\n{source}", "rate.txt": "19", "tax.py": "RATE = 7"}
        )
    script = "import sys, proffer, shop\nwith proffer.Pool(1, mem=128, env={'PYTHONPATH': sys.argv[1]}) as pool:\n"
    done = run(open_cluster, tmp_path, script + "    print(*pool.submit(shop.rate).result())", evidence)
    assert done.stdout == "client 19 7\n"


def test_a_missing_data_file_points_to_project(open_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(write_files(tmp_path, {"rows.csv": ""}))
    with start_pool(open_cluster) as pool:
        assert 'project="."' in pool.submit(open, "rows.csv").exception().__notes__[0]


COMPARED = """
import os, sys, time, colour, proffer
def version(_): return os.environ["PROFFER_HOSTNAME"], colour.VERSION
with proffer.Pool(2, cpus=4.5, mem=128, env={"PYTHONPATH": sys.argv[1]}) as pool:
    while pool.stats().workers < 2: time.sleep(0.01)
    futures = [pool.submit(version, n) for n in range(100)]
    other = pool.submit(abs, -1)
    print(other.result(), {type(one.exception()).__name__ if one.exception() else one.result() for one in futures})
"""


@pytest.mark.requires("root")
@pytest.mark.parametrize(
    ("versions", "outcome", "reason"),
    [
        (["1.2.9", None], "('agent0', '1.2.9')", "on agent1 differs from the client: it lacks colour 1.2.0"),
        (["2.0", "1.2.0"], "('agent1', '1.2.0')", "on agent0 differs from the client: it has colour 2.0 instead of"),
        ([None, None], "'PackageMismatch'", ""),
    ],
)
def test_a_worker_that_differs_takes_no_calls(open_cluster, tmp_path, versions, outcome, reason):
    # Each agent has its own /tmp.
    path = f"/tmp/packages-{tmp_path.name}"
    places = [open_cluster.directory / f"disk-agent{index}{path}" for index in range(2)]
    for place, version in [*zip(places, versions, strict=True), (tmp_path / "site-packages", "1.2.0")]:
        if version:
            zipfile.ZipFile(write_wheel(tmp_path / "wheels", "colour", version)).extractall(place)
    done = run(open_cluster, tmp_path, COMPARED, path, PYTHONPATH=str(tmp_path / "site-packages"))
    assert done.stdout == f"1 {{{outcome}}}\n"
    assert reason in done.stderr


BESIDE_A_LONG_CALL = """
import time, colour, proffer
with proffer.Pool((0, 2), cpus=0.5, mem=128) as pool:
    pool.submit(abs, 0).result()
    long = pool.submit(time.sleep, 300)
    while not long.running(): time.sleep(0.01)
    unmet, other = pool.submit(lambda: colour.VERSION), pool.submit(abs, -1)
    print(type(unmet.exception()).__name__, other.result())
    pool.cancel([long])
"""


@pytest.mark.requires("root")
def test_a_call_that_no_worker_can_run_fails_beside_a_long_one(open_cluster, tmp_path):
    # Each agent has its own /tmp, and so lacks the package.
    zipfile.ZipFile(write_wheel(tmp_path / "wheels", "colour", "1.0")).extractall(tmp_path / "site-packages")
    done = run(open_cluster, tmp_path, BESIDE_A_LONG_CALL, PYTHONPATH=str(tmp_path / "site-packages"))
    assert done.stdout == "PackageMismatch 1\n"


EDITED = """
import os, proffer

def value(_):
    import lazy
    return lazy.VALUE

with proffer.Pool(1, cpus=0.1, mem=128, project=".") as pool:
    print(pool.submit(value, 0).result())
    open("lazy.py", "w").write("VALUE = 22")
    print(value(0), *pool.map(value, range(2)))
"""


def test_a_module_that_is_edited_before_its_first_import_replaces_the_workers(open_cluster, tmp_path):
    assert run(open_cluster, write_files(tmp_path, {"lazy.py": "VALUE = 1"}), EDITED).stdout == "1\n22 22 22\n"


STATE = """
import random, proffer
LIMIT, MODEL, generator = 1, None, random.Random()

def clean():
    return "old"

def start():
    global MODEL
    MODEL = (LIMIT, clean())

with proffer.Pool(1, cpus=0.1, mem=128, initializer=start) as pool:
    LIMIT, clean = 2, lambda: "new"
    print(pool.submit(lambda: (MODEL, LIMIT, clean())).result())
    pool.submit(lambda: generator.random()).result()
    while not pool._dispatcher._warned >= {"written"}:
        pool.submit(lambda: open("result.csv", "a").write("row")).result()
"""


def test_calls_see_later_constants_and_are_warned_of_copied_generators_and_lost_files(open_cluster, tmp_path):
    done = run(open_cluster, tmp_path, STATE)
    assert done.stdout == "((1, 'old'), 2, 'new')\n"
    assert "same copy of a random generator" in done.stderr
    assert "into a worker's directory: result.csv." in done.stderr


OWN = """
import proffer
from random import random
SCALE = 1

class Result:
    made = []
    def scale(self):
        return SCALE

with proffer.Pool(1, cpus=0.1, mem=128) as pool:
    print(len({pool.submit(lambda: random()).result() for _ in range(3)}))
    future = pool.submit(Result)
    Result.made.append(future.result())
    list(pool.map(lambda _: Result(), range(3)))
    SCALE = 2
    print(Result().scale(), future.result().scale(), len(Result.made))
"""


def test_workers_use_their_own_global_generator_and_leave_the_clients_classes_alone(open_cluster, tmp_path):
    done = run(open_cluster, tmp_path, OWN)
    assert done.stdout == "3\n2 2 1\n"
    assert "random generator" not in done.stderr


INITIALIZED = """
import joblib, numpy, proffer, threading
STOP, LOCK = set(), None

class Text(str):
    def words(self):
        with LOCK:
            return len(set(self.split()) - STOP)

def start():
    global STOP, LOCK
    STOP, LOCK = {"a"}, threading.Lock()

with proffer.Pool(1, cpus=0.1, mem=256, initializer=start) as pool:
    print(*pool.map(lambda text: text.words(), [Text("a cat")]), pool.submit(Text("a cat").words).result())
    print(*joblib.Parallel(backend=pool.joblib())([joblib.delayed(lambda: len(STOP))()]))
    assert type(pool.submit(lambda text: text, Text("a")).result()) is Text
    pool.submit(len, numpy.memmap("rows", shape=4, mode="w+")).result()
"""


def test_methods_see_the_initializers_globals_and_writable_memmaps_give_a_warning(open_cluster, tmp_path):
    done = run(open_cluster, tmp_path, INITIALIZED)
    assert done.stdout == "1 1\n1\n"
    assert "copy of a numpy.memmap" in done.stderr


SWEEP = """
import abc, enum, proffer, time
SCALE = 0

class Unit(enum.Enum):
    METRE = 1

class Base(abc.ABC):
    rate = 1

class Config(Base):
    pass

class Model:
    def predict(self):
        time.sleep(0.03)
        return SCALE

def assign(model):
    global SCALE
    SCALE = 7
    return model.predict()

with proffer.Pool(1, cpus=0.1, mem=128) as pool:
    shared, runs = pool.share(Model()), []
    for SCALE in (1, 2, 3):
        if SCALE > 1:
            Config.rate = SCALE
        runs.append(pool.map(lambda _: (Config.rate, Model().predict(), Unit.METRE.value), range(9)))
        runs.append(pool.map(lambda model: model.predict(), [Model()] * 9))
    print(*(set(run) for run in runs))
    print(pool.submit(assign, Model()).result(), *pool.map(assign, [Model()]), pool.submit(assign, shared).result())
    print(pool.submit(lambda model: model.predict(), shared).result(), pool.submit(Model.predict, shared).result())
"""


def test_each_open_map_keeps_its_variables_and_a_call_has_one_set_of_them(open_cluster, tmp_path):
    maps = " ".join(f"{{({scale}, {scale}, 1)}} {{{scale}}}" for scale in (1, 2, 3))
    assert run(open_cluster, tmp_path, SWEEP).stdout.splitlines() == [maps, "7 7 7", "0 3"]


ASSIGNED = """
import datetime, pathlib, proffer, time
count, SHAPE, DAY, FOLDER, SEEN = 0, (2, 2), datetime.date(2030, 1, 1), pathlib.Path("old"), []

class Model:
    weights, cache = None, {"a": 0}

class Reader:
    def never_called(self):
        global SHAPE
        SHAPE = None
    def read(self):
        return count

def start():
    global count, reader
    count, reader, Model.weights, Model.cache["a"] = 0, Reader(), "loaded", 1
    SEEN.append((SHAPE, DAY, FOLDER))

def step(_=None):
    global count
    count += 1
    time.sleep(0.03)
    return reader.read()

with proffer.Pool(1, cpus=0.1, mem=128, initializer=start) as pool:
    print(*pool.map(step, range(4)), *(pool.submit(step).result() for _ in range(2)))
    print(*pool.submit(lambda: (Model.weights, Model.cache, len(SEEN))).result())
    SHAPE, DAY, FOLDER = (9, 9), datetime.date(2030, 1, 2), pathlib.Path("new")
    class Model:
        weights = "redefined"
    print(*pool.submit(lambda: (SHAPE, DAY, FOLDER, Model.weights)).result())
"""


def test_what_the_initializer_assigns_is_the_workers_and_what_it_reads_follows_the_script(open_cluster, tmp_path):
    expected = ["1 2 3 4 5 6", "loaded {'a': 1} 1", "(9, 9) 2030-01-02 new redefined"]
    assert run(open_cluster, tmp_path, ASSIGNED).stdout.splitlines() == expected


SEPARATE = """
import cloudpickle, gc, proffer, sys
UNSET, calls = object(), 0

class Box:
    def __init__(self):
        self.value = UNSET
    def count(self):
        return calls

def is_unset(box, default=UNSET):
    return isinstance(box, Box) and box.value is UNSET is default

def load(_):
    global model
    if "model" not in globals():
        model = PATH
    return model

def step(_):
    global calls
    calls += 1
    if calls == 2:
        sys.modules["_proffer_worker.results"]._pickle_exception(ValueError(Box()))
    return Box().count()

saved = []
for FACTOR in (1, 2):
    saved.append(cloudpickle.loads(cloudpickle.dumps(lambda: FACTOR)))
with proffer.Pool(1, cpus=0.1, mem=128) as pool:
    print(pool.submit(is_unset, Box()).result(), *pool.map(is_unset, [Box()]))
    print(*pool.submit(lambda: [function() for function in saved]).result(), *pool.map(step, range(4)))
    for PATH in "ab":
        print(*pool.map(load, range(2)), pool.submit(load, 0).result())
    TABLE = bytes(2 << 20)
    print(*pool.map(lambda _: len(TABLE), [0]))
    while pool.submit(lambda: "TABLE" in globals()).result():
        gc.collect()
"""


def test_sentinels_and_saved_functions_keep_their_meaning_and_no_variable_outlasts_its_map(open_cluster, tmp_path):
    expected = ["True True", "1 2 1 2 3 4", "a a a", "b b b", "2097152"]
    assert run(open_cluster, tmp_path, SEPARATE).stdout.splitlines() == expected


def test_edits_of_imported_modules_are_named_unless_the_modules_are_shipped(tmp_path, monkeypatch):
    module = write_files(tmp_path, {"model.py": ""}) / "model.py"
    monkeypatch.setitem(sys.modules, "model", types.ModuleType("model"))
    sys.modules["model"].__file__ = str(module)
    for time, ships_modules in enumerate([True, False]):
        said = []
        copies = ProjectCopies(tmp_path, folder.entries_of(tmp_path)[0], said.append, ships_modules=ships_modules)
        os.utime(module, (time, time))
        copies.check_edits()
        assert len(said) == (0 if ships_modules else 1)
