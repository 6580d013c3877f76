"""Workers in containers."""

import os
import re
import subprocess
import sys
import sysconfig
import tarfile
import time
from pathlib import Path

import pytest

import proffer
from processes import until


@pytest.fixture
def image(engine):
    """An image with only a shell, this interpreter and its standard library."""
    name, library = "bare-python", sysconfig.get_path("stdlib")
    python = os.path.realpath(sys.executable)
    extensions = [entry.path for entry in os.scandir(f"{library}/lib-dynload")]
    linked = subprocess.run(["ldd", python, "/bin/sh", *extensions], capture_output=True, text=True).stdout
    unneeded = re.compile(r"/(test|config-[^/]*|site-packages|__pycache__)$")
    with (
        subprocess.Popen(["docker", "import", "-", name], stdin=subprocess.PIPE) as docker,
        tarfile.open(fileobj=docker.stdin, mode="w|", dereference=True) as archive,
    ):
        files = [Path(file) for file in {"/bin/sh", *re.findall(r"(/\S+) \(0x", linked)}]
        # The engine would make missing directories unreadable for the task's user.
        for directory in sorted({parent for path in [*files, Path(python), Path(library)] for parent in path.parents}):
            archive.add(directory, f".{directory}", recursive=False)
        for path in files:
            archive.add(path)
        archive.add(python, f"{sys.base_prefix}/bin/python3")
        archive.add(library, filter=lambda entry: None if unneeded.search(entry.name) else entry)
    assert docker.returncode == 0
    return name


@pytest.mark.slow
@pytest.mark.requires("root", "dockerd", "docker")
def test_workers_run_in_an_image_without_any_packages(engine, image, start_cluster):
    cluster = start_cluster(secure=True, agent_flags=["--docker-socket", engine])
    settings = {"image": image, "env": {"PATH": f"{sys.base_prefix}/bin"}, **cluster.arguments}
    with proffer.Pool(2, cpus=0.1, mem=128, retries=0, **settings) as pool:
        assert not pool.submit(os.path.exists, "/bin/ls").result()
        until("both workers are ready", lambda: pool.stats().workers == 2)
        with pytest.raises(proffer.CallTimeout):
            pool.options(timeout=0.05).submit(time.sleep, 1000).result()
        assert pool.submit(abs, -1).result() == 1
