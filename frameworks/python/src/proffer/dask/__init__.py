"""Runs Dask's own scheduler and workers as tasks. It needs the packages `distributed` and `cryptography`."""

try:
    from proffer.dask.cluster import Cluster
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(f"{error}. Install proffer-cluster[dask]", name=error.name) from error

__all__ = ["Cluster"]
