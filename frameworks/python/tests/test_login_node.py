"""A Unix user of a login node needs no step before Python reaches the cluster."""

import os
import pwd
import socket
import subprocess
import sys
import threading

import pytest

from processes import until
from proffer.connection.credentials import Credentials
from proffer.connection.listeners import other_person

PROGRAM = """
import getpass, os, proffer
os.umask(0o027)
with proffer.Pool(1, mem=128) as pool:
    print(pool.submit(getpass.getuser).result(), f"{pool.submit(os.umask, 0).result():04o}")
jobs = proffer.Jobs()
jobs.wait(job := jobs.submit("echo $(id -un) $(umask)", cpus=0.1, mem=32))
print(jobs.output(job).strip())
"""


@pytest.mark.requires("root")
def test_pools_and_jobs_run_as_the_unix_user(start_cluster, evidence):
    cluster, user = start_cluster(secure=True, batch=True), pwd.getpwnam("daemon")
    (token := evidence / "node.token").touch(0o600)
    token.write_text(cluster.run("token", "create", "login-node", "--may", "developer", "--quiet"))
    flags = ["--token-file", token, "--master", cluster.master, "--socket", evidence / "socket", "--min-uid", "1"]
    cluster.start("login-node", [cluster.binary, "login-node", *flags])
    until("the login node listens", (evidence / "socket").exists)
    variables = {"PROFFER_LOGIN_NODE_SOCKET": str(evidence / "socket"), "HOME": "/nonexistent"}
    settings = {"user": user.pw_uid, "group": user.pw_gid, "env": variables, "cwd": "/"}
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, **settings)
    assert done.stdout == "daemon 0027\ndaemon 0027\n", done.stderr


def test_a_new_token_replaces_the_old_one_and_outlasts_an_outage(evidence, monkeypatch):
    tokens = [f"proffer.user.{'a' * 32}.{digit * 60}" for digit in "12"]
    monkeypatch.setenv("PROFFER_LOGIN_NODE_SOCKET", str(evidence / "socket"))

    def answer(node):
        for text in [*(f'token = "{token}"\nmaster = "10.0.0.5:5050"\n' for token in tokens), ""]:
            with node.accept()[0] as connection:
                connection.sendall(text.encode())

    with socket.create_server(str(evidence / "socket"), family=socket.AF_UNIX) as node:
        threading.Thread(target=answer, args=(node,), daemon=True).start()
        credentials = Credentials(None)
        given = [credentials.for_address("10.0.0.5:5050")[0][0] for _ in range(3)]
    assert [token.text for token in given] == [*tokens, tokens[1]]
    assert credentials.renewed(given[0]) == given[1]


@pytest.mark.requires("root")
@pytest.mark.parametrize(
    ("host", "owner", "expected"),
    [("127.0.0.1", 54321, 54321), ("127.0.0.1", 0, None), ("127.0.0.1", 1, None), ("127.0.0.2", 54321, None)],
)
def test_only_the_listener_of_another_person_is_foreign(host, owner, expected):
    with socket.create_server((host, 0)) as listener:
        os.fchown(listener.fileno(), owner, -1)
        assert other_person(f"127.0.0.1:{listener.getsockname()[1]}") == expected
