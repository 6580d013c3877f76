"""A web site that answers with its task's id. /stream repeats the id for ever, and /settings shows two variables.

It creates a file with that name in the given directory when it is told to stop.
"""

import os
import signal
import socketserver
import sys
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path

TASK = os.environ["MESOS_TASK_ID"]
LINE = f"{TASK}\n".encode()
SETTINGS = " ".join(os.environ.get(name, "") for name in ("SECRET", "CONFIG")).encode()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = SETTINGS if self.path == "/settings" else LINE
        self.send_response(200)
        if self.path != "/stream":
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
        while self.path == "/stream":
            time.sleep(0.5)
            self.wfile.write(LINE)

    def log_message(self, *_):
        pass


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    request_queue_size = 128


def stop(*_):
    (Path(sys.argv[1]) / TASK).touch()
    os._exit(0)


signal.signal(signal.SIGTERM, stop)
Server(("", int(os.environ["PORT0"])), Handler).serve_forever()
