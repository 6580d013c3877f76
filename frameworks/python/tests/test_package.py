"""The package as users install it."""

import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

import proffer

PACKAGE = Path(__file__).resolve().parents[1]
ROOT = PACKAGE.parents[1]


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def wheel(directory):
    run(sys.executable, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", directory, PACKAGE)
    path = directory / f"proffer_cluster-{proffer.__version__}-py3-none-any.whl"
    with zipfile.ZipFile(path) as archive:
        assert {"proffer/py.typed", "proffer/v1/types_pb2.pyi"} <= set(archive.namelist())
    return path


def git_url(directory):
    """A repository with the files as they are now, whether they are committed or not."""
    repository = directory / "repository"
    shutil.copytree(PACKAGE, repository / "frameworks/python")
    shutil.copy(ROOT / ".gitignore", repository)
    identity = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
    for command in (["init"], ["add", "."], [*identity, "commit", "--message", "Copy"]):
        run("git", *command, cwd=repository)
    return f"git+file://{repository}#subdirectory=frameworks/python"


@pytest.mark.slow
@pytest.mark.parametrize("source", [wheel, pytest.param(git_url, marks=pytest.mark.requires("git"))])
def test_the_first_examples_run_in_an_empty_environment(source, secured_cluster):
    directory = secured_cluster.directory / source.__name__
    python = directory / "venv/bin/python"
    run(sys.executable, "-m", "venv", "--without-pip", directory / "venv")
    environment = {key: value for key, value in secured_cluster.environment.items() if key != "PYTHONPATH"}
    run(sys.executable, "-m", "pip", "--python", python, "install", "--no-compile", source(directory), env=environment)
    (example,) = re.findall(r"^```python\n(.*?)^```", (ROOT / "README.md").read_text(), re.M | re.S)
    assert "hello FINISHED" in run(python, "-c", example, cwd=directory, env=environment)
    pool = (ROOT / "docs/run/python.md").read_text().split("\n## Run a function\n")[1]
    (directory / "example.py").write_text(pool.split("```python\n")[1].split("```")[0])
    assert run(python, "example.py", cwd=directory, env=environment) == "1024\n9592\n"


def test_importing_the_package_does_not_import_grpcio():
    program = "import sys, proffer; proffer.errors; print([name for name in sys.modules if name.startswith('grpc')])"
    assert run(sys.executable, "-c", program) == "[]\n"


def test_every_export_exists_and_is_typed():
    source = Path(proffer.__file__).read_text()
    for name in proffer.__all__:
        assert getattr(proffer, name)
        assert f" {name} as {name}" in source


def test_the_versions_agree():
    project = (PACKAGE / "pyproject.toml").read_text()
    for text in (project, (ROOT / "Cargo.toml").read_text()):
        assert f'\nversion = "{proffer.__version__}"\n' in text
    direct = (PACKAGE / "requirements/oldest.txt").read_text().split("# Indirect")[0]
    oldest = re.findall(r"^(\w+)==(.*)", direct, re.M)
    assert re.findall(r'"(\w+)>=([\d.]+)[",]', project.partition("[project]")[2]) == oldest
