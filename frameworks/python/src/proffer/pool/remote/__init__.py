"""The code that runs on agents. It uses only the standard library and cloudpickle.

The client sends this package to each worker, which imports it as `_proffer_worker`. So all its imports are relative.
"""
