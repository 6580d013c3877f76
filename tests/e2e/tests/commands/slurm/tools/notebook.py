#!/usr/bin/env python3
"""Stands in for a notebook's server. JupyterHub only requires that it answers."""

import os
from http.server import HTTPServer, SimpleHTTPRequestHandler
from urllib.parse import urlparse

port = urlparse(os.environ["JUPYTERHUB_SERVICE_URL"]).port
HTTPServer((os.environ["SLURMD_NODENAME"], port), SimpleHTTPRequestHandler).serve_forever()
