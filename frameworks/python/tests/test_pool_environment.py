"""What a worker has, and what it does not need."""

import importlib.util
import os
import subprocess
import sys
import venv

import pytest

import proffer


@pytest.fixture(scope="module")
def pool(secured_cluster):
    with proffer.Pool(1, cpus=2, mem=256, env={"COLOUR": "red"}, **secured_cluster.arguments) as pool:
        yield pool


def test_cpus_set_the_number_of_threads(pool):
    assert list(pool.map(os.getenv, ["OMP_NUM_THREADS", "COLOUR"])) == ["2", "red"]


def test_child_processes_cannot_disturb_the_protocol(pool, capsys):
    script = r"cat; printf '\377 raw\n'; echo warning >&2"
    assert pool.submit(subprocess.call, script, shell=True, close_fds=False).result() == 0
    assert capsys.readouterr() == ("\ufffd raw\n", "warning\n")


def test_workers_need_no_packages_and_get_only_imported_modules(open_cluster, evidence):
    venv.create(evidence / "bare", symlinks=True)
    project = evidence / "project"
    (project / "shop").mkdir(parents=True)
    (project / "shop/prices.py").write_text("def gross(net): return net * 2")
    (project / "shop/unused.py").write_text("")
    (project / "main.py").write_text(
        "import importlib.util, sys, proffer, shop.prices\n"
        "with proffer.Pool(1, mem=128, python=sys.argv[1], env={'PYTHONPATH': ''}) as pool:\n"
        "    print(pool.submit(shop.prices.gross, 21).result())\n"
        "    print(*pool.map(importlib.util.find_spec, ['shop.unused', 'grpc']))\n"
    )
    command = [sys.executable, project / "main.py", evidence / "bare/bin/python"]
    assert subprocess.check_output(command, env=open_cluster.environment, text=True) == "42\nNone None\n"


def test_a_module_that_is_missing_on_the_worker_is_named(open_cluster, tmp_path, monkeypatch):
    (tmp_path / "only_here.py").write_text("def answer(): return 42")
    monkeypatch.syspath_prepend(tmp_path)
    with proffer.Pool(1, mem=128, modules=False, **open_cluster.arguments) as pool:
        error = pool.submit(importlib.import_module("only_here").answer).exception()
    assert "No module named 'only_here'" in str(error)
