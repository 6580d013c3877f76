"""A client for the batch framework's jobs."""

import builtins
import logging
import secrets
import time
from collections.abc import Sequence
from typing import Any

from proffer.connection import Cluster
from proffer.connection.batch import BatchApi
from proffer.errors import InvalidArgument, NotFound, Unavailable
from proffer.login import own_login
from proffer.operator import Operator
from proffer.resources import mebibytes

Job = dict[str, Any]

_log = logging.getLogger("proffer.jobs")

# The framework holds a request for a job's progress for this long.
_PROGRESS_TIME = 20.0
_POLL_INTERVAL = 0.25


class Jobs:
    """Submits and controls jobs. A job is the dictionary that the batch API returns.

    batch: addresses of the framework's instances. Default: PROFFER_BATCH, or those that the masters list.
    """

    def __init__(self, cluster: Cluster | str | None = None, batch: str | None = None) -> None:
        self.cluster = cluster if isinstance(cluster, Cluster) else Cluster(cluster)
        self._api = BatchApi(self.cluster, batch)

    def submit(self, command: str | Sequence[str] = (), **spec: Any) -> int:
        """Submits a job, exactly once, and returns its number.

        A command is a list of arguments or a line for the shell. The other arguments are fields of the API's Spec, such
        as `cpus`, `array` or `script`. `mem` and `disk` also take texts such as "2GiB". The framework's warnings
        are logged, such as that the job fits no agent.
        """
        spec["command"] = ["/bin/sh", "-c", command] if isinstance(command, str) else builtins.list(command)
        spec.update({name: mebibytes(spec[name]) for name in ("mem", "disk") if isinstance(spec.get(name), str)})
        query, login = {"request_id": secrets.token_hex(16)}, own_login()
        if login is not None:
            fields = {"uid": login.uid, "umask": login.umask} | ({"gid": login.gid} if login.HasField("gid") else {})
            try:
                return self._submit(query, {"login": fields, **spec})
            except InvalidArgument as error:
                # A framework of 0.4 has no logins.
                if "unknown field `login`" not in str(error):
                    raise
                if "gid" in fields:
                    _log.warning("the batch framework is older than 0.5, so the job does not get your group")
        return self._submit(query, spec)

    def _submit(self, query: dict[str, str], spec: dict[str, Any]) -> int:
        answer = self._api.request("POST", "/v1/jobs", query, spec)
        if answer.get("warning"):
            _log.warning("job %d: %s", answer["id"], answer["warning"])
        return int(answer["id"])

    def get(self, job: int) -> Job:
        """A job with its state and its elements."""
        return dict(self._api.request("GET", f"/v1/jobs/{job:d}", {}))

    def list(
        self, *, ended: bool = False, user: str | None = None, name: str | None = None, state: str | None = None
    ) -> builtins.list[Job]:
        """The jobs that match. Those that have ended are only included with `ended`."""
        query = {"all": "true" if ended else None, "user": user, "name": name, "state": state}
        return builtins.list(self._api.request("GET", "/v1/jobs", query))

    def wait(self, job: int, timeout: float | None = None) -> Job:
        """Waits until a job has ended, and returns it, whatever its `state` is. It may raise `TimeoutError`.

        Once the batch framework has answered, the wait continues through its outages and those of the masters.
        """
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        has_answered = False
        while True:
            until = "over" if has_answered and deadline - time.monotonic() > _PROGRESS_TIME else "now"
            try:
                if self._api.request("GET", f"/v1/jobs/{job:d}/progress", {"until": until})["progress"] == "over":
                    return self.get(job)
                if not has_answered:
                    has_answered = True
                    continue
            except Unavailable:
                if not has_answered:
                    raise
            if time.monotonic() >= deadline:
                raise TimeoutError(f"job {job} has not ended after {timeout} seconds")
            time.sleep(_POLL_INTERVAL)

    def output(self, job: int, index: int | None = None, *, stream: str = "stdout") -> str:
        """The "stdout" or "stderr" in the sandbox of a job's first task. `index` selects an element of an array.

        It is that of the last attempt that has started, so `wait` first after a requeue.
        """
        details = self.get(job)
        runs = [run for run in details["runs"] if index in (None, run["index"]) and run["tasks"]]
        if not runs:
            raise NotFound(f"job {job if index is None else f'{job}_{index}'} has not started", "404")
        task = runs[0]["tasks"][0]
        chunks = Operator(self.cluster).read_file(details["framework"], task["id"], stream, agent_id=task["agent"])
        text, spec = b"".join(chunks).decode(errors="replace"), details["spec"]
        file = (spec.get("error") if stream == "stderr" else None) or spec.get("output")
        if file and not text:
            raise NotFound(f"job {job} writes its {stream} to the file {file}, so read that", "404")
        return text

    def cancel(self, job: int, elements: str | None = None) -> None:
        """Cancels a job, or elements of its array such as "1-5"."""
        self._api.request("DELETE", f"/v1/jobs/{job:d}", {"elements": elements}, idempotent=False)

    def hold(self, job: int, elements: str | None = None) -> None:
        """Keeps a job from starting."""
        self._api.request("POST", f"/v1/jobs/{job:d}/hold", {"elements": elements}, idempotent=False)

    def release(self, job: int, elements: str | None = None) -> None:
        """Lets a held job start."""
        self._api.request("POST", f"/v1/jobs/{job:d}/release", {"elements": elements}, idempotent=False)

    def requeue(self, job: int, elements: str | None = None) -> None:
        """Runs a job again."""
        self._api.request("POST", f"/v1/jobs/{job:d}/requeue", {"elements": elements}, idempotent=False)
