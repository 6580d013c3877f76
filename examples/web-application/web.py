import http.server
import os
import subprocess

VISIT = "UPDATE visits SET count = count + 1 RETURNING count"

class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        query = subprocess.run(["psql", "-XAtqc", VISIT], stdout=subprocess.PIPE)
        self.send_response(200 if query.returncode == 0 else 503)
        self.end_headers()
        self.wfile.write(b"visit " + query.stdout)

http.server.ThreadingHTTPServer(("", int(os.environ["PORT0"])), Shop).serve_forever()
