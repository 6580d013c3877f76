"""Write a custom executor. An executor runs a framework's tasks on an agent."""

from proffer.executor.asynchronous import AsyncExecutor
from proffer.executor.environment import Environment
from proffer.executor.launch import TaskLaunch
from proffer.executor.plain import Executor

__all__ = ["AsyncExecutor", "Environment", "Executor", "TaskLaunch"]
