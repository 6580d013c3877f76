"""Starts or stops the user's notebook, or prints the jobs of the notebooks that JupyterHub has as ready."""

import getpass
import os
import sys

import requests

USER = f"http://{os.environ['HUB']}/hub/api/users/{getpass.getuser()}"


def ask(method: str, url: str) -> requests.Response:
    """Sends a request that must succeed."""
    answer = requests.request(method, url, headers={"Authorization": "token token-of-the-test"}, timeout=60)
    answer.raise_for_status()
    return answer


if sys.argv[1] == "list":
    print([server["state"]["job_id"] for server in ask("GET", USER).json()["servers"].values() if server["ready"]])
else:
    ask({"start": "POST", "stop": "DELETE"}[sys.argv[1]], f"{USER}/server")
