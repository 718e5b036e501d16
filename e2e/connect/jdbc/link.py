"""A relay in front of a database, which counts round trips and can delay the answers."""

import queue
import socket
import threading
import time
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer
from typing import Self

from harness.servers import Database


class Link(ThreadingTCPServer):
    """`url` leads a connector through it. A round trip is a request that follows an answer."""

    daemon_threads = True

    def __init__(self, database: Database, delay_seconds: float = 0) -> None:
        super().__init__(("127.0.0.1", 0), Session)
        self.target = ("127.0.0.1", database.port)
        self.delay_seconds = delay_seconds
        self.trips = 0
        self.sent_bytes = 0
        self.url = database.url.replace(f":{database.port}/", f":{self.server_address[1]}/")

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Session(BaseRequestHandler):
    server: Link

    def handle(self) -> None:
        self.is_answered = True
        self.answers: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        with suppress(OSError), socket.create_connection(self.server.target) as far:
            for end in (self.request, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.receive, args=[far], daemon=True).start()
            threading.Thread(target=self.deliver, daemon=True).start()

            try:
                while data := self.request.recv(1 << 20):
                    self.server.trips += self.is_answered
                    self.server.sent_bytes += len(data)
                    self.is_answered = False
                    far.sendall(data)
            finally:
                far.shutdown(socket.SHUT_RDWR)

    def receive(self, far: socket.socket) -> None:
        with suppress(OSError):
            while data := far.recv(1 << 20):
                self.answers.put((time.monotonic() + self.server.delay_seconds, data))
        self.answers.put((0, b""))

    def deliver(self) -> None:
        with suppress(OSError):
            for due, data in iter(self.answers.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                self.is_answered = True
                self.request.sendall(data)
            self.request.shutdown(socket.SHUT_RDWR)
