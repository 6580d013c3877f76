"""What the agent tells an executor at its start."""

from __future__ import annotations

import os
from dataclasses import dataclass, field
from pathlib import Path

from proffer.errors import ConfigurationError


@dataclass(frozen=True)
class Environment:
    """The settings that the agent passes to an executor in environment variables."""

    socket: Path
    framework_id: str
    executor_id: str
    token: str = field(repr=False)
    sandbox: Path

    @classmethod
    def read(cls) -> Environment:
        """Reads the settings of this process. Raises ConfigurationError if one is missing."""
        return cls(
            socket=Path(_variable("PROFFER_AGENT_SOCKET")),
            framework_id=_variable("PROFFER_FRAMEWORK_ID"),
            executor_id=_variable("PROFFER_EXECUTOR_ID"),
            token=_variable("PROFFER_EXECUTOR_TOKEN"),
            sandbox=Path(_variable("PROFFER_SANDBOX")),
        )


def _variable(name: str) -> str:
    value = os.environ.get(name)
    if not value:
        raise ConfigurationError(f"{name} is not set; an executor must be started by an agent")
    return value
