"""Stands in front of an ACME server: busy_acme.py PORT SERVER

It refuses downloads while the file `busy` exists, and advises to renew every certificate at once.
A new account needs a contact.
"""

import base64
import json
import ssl
import sys
from http.client import HTTPSConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

PORT, SERVER = int(sys.argv[1]), urlsplit(sys.argv[2]).netloc
BUSY = {"type": "urn:ietf:params:acme:error:serverInternal", "detail": "busy"}
NO_CONTACT = {"type": "urn:ietf:params:acme:error:invalidContact", "detail": "an account needs a contact"}
ADVICE = {"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}


class Front(BaseHTTPRequestHandler):
    def answer(self, status, headers, body):
        self.send_response_only(status)
        for name, value in [*headers, ("Content-Length", len(body))]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def handle_request(self):
        print(self.path, flush=True)
        sent = self.rfile.read(int(self.headers["Content-Length"] or 0))
        if self.path.startswith("/advice/"):
            return self.answer(200, [("Retry-After", "21600")], json.dumps(ADVICE).encode())
        if self.path.startswith("/certZ/") and Path("busy").exists():
            return self.answer(503, [("Retry-After", "3600")], json.dumps(BUSY).encode())
        if self.path == "/sign-me-up":
            account = json.loads(base64.urlsafe_b64decode(json.loads(sent)["payload"] + "=="))
            if not account.get("contact") and not account.get("onlyReturnExisting"):
                return self.answer(400, [], json.dumps(NO_CONTACT).encode())
        connection = HTTPSConnection(SERVER, context=ssl.create_default_context(cafile="authority.pem"))
        connection.request(self.command, self.path, sent, self.headers)
        real = connection.getresponse()
        body = real.read()
        if self.path == "/dir":
            body = json.dumps({**json.loads(body), "renewalInfo": f"https://127.0.0.1:{PORT}/advice"}).encode()
        kept = [pair for pair in real.getheaders() if pair[0].lower() not in ("content-length", "transfer-encoding")]
        return self.answer(real.status, kept, body)

    do_GET = do_HEAD = do_POST = handle_request


context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
context.load_cert_chain("server.pem", "server.key")
with ThreadingHTTPServer(("127.0.0.1", PORT), Front) as server:
    server.socket = context.wrap_socket(server.socket, server_side=True)
    print("listens", flush=True)
    server.serve_forever()
