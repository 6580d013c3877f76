"""A Python project on agents: a copy of its folder, and an environment with its requirements."""

from proffer.project.project import Project

__all__ = ["Project"]
