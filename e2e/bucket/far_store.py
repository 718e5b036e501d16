"""A proxy that gives SeaweedFS the latency and the errors of a cloud's object storage, and counts the requests."""

import collections
import random
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPMessage
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from harness.servers import Seaweed


class FarStore(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, seaweed: Seaweed, latency: float, busy_share: float) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.upstream = seaweed.ports["s3.port"]
        self.latency = latency
        self.busy_share = busy_share
        self.dice = random.Random(1)
        self.variables = seaweed.variables | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_port}"}

        self.lock = threading.Lock()
        self.statuses: collections.Counter[int] = collections.Counter()
        self.methods: collections.Counter[str] = collections.Counter()

    def handle_error(self, request: Any, client_address: Any) -> None:
        # A broker closes the connection of a request that it has given up.
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class Forwarder(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: FarStore

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        time.sleep(self.server.latency)
        status, headers, content = 503, HTTPMessage(), b"<Error><Code>SlowDown</Code></Error>"
        if self.server.dice.random() >= self.server.busy_share:
            link = HTTPConnection("127.0.0.1", self.server.upstream)
            link.request(self.command, self.path, body or None, dict(self.headers))
            answer = link.getresponse()
            status, headers, content = answer.status, answer.headers, answer.read()
            link.close()

        with self.server.lock:
            self.server.statuses[status] += 1
            self.server.methods[self.command] += 1

        self.send_response(status)
        for name in ("ETag", "Last-Modified", "Content-Range"):
            if name in headers:
                self.send_header(name, headers[name])
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = forward

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def far_store(seaweed: Seaweed, latency: float, busy_share: float = 0) -> Iterator[FarStore]:
    with FarStore(seaweed, latency, busy_share) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
