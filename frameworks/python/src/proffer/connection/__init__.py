"""Finding a cluster's leading master, verifying it, and connecting to it."""

from proffer.connection.channels import AsyncConnection, Connection
from proffer.connection.cluster import Cluster

__all__ = ["AsyncConnection", "Cluster", "Connection"]
