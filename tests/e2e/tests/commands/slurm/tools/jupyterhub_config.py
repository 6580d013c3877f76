"""A JupyterHub that starts notebooks with batchspawner. The test speaks to the hub itself, so there is no proxy."""

import getpass
import os
from pathlib import Path
from typing import Any

import batchspawner
from jupyterhub.proxy import Proxy


class NoProxy(Proxy):
    """Accepts routes and serves none."""

    should_start = False

    async def add_route(self, routespec: str, target: str, data: dict[str, Any]) -> None:
        """Ignores a new route."""

    async def delete_route(self, routespec: str) -> None:
        """Ignores the end of a route."""

    async def get_all_routes(self) -> dict[str, Any]:
        """Returns no routes."""
        return {}


c = get_config()  # noqa: F821 (JupyterHub defines this function.)
c.JupyterHub.hub_bind_url = f"http://{os.environ['HUB']}"
c.JupyterHub.proxy_class = NoProxy
c.JupyterHub.authenticator_class = "null"
c.Authenticator.allowed_users = {getpass.getuser()}
c.JupyterHub.services = [{"name": "test", "api_token": "token-of-the-test"}]
c.JupyterHub.load_roles = [{"name": "test", "services": ["test"], "scopes": ["admin:servers", "read:users"]}]

c.JupyterHub.spawner_class = batchspawner.SlurmSpawner
c.Spawner.cmd = [str(Path("notebook.py").resolve())]
c.Spawner.env_keep = [name for name in os.environ if name.startswith(("PATH", "PROFFER_", "XDG_"))]
c.Spawner.poll_interval = 1
c.SlurmSpawner.exec_prefix = ""
c.SlurmSpawner.req_homedir = str(Path.cwd())
