"""A TCP relay in front of a database, which can stop the answers at an exact row."""

import socket
import threading
import time
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

from harness import ports


class Relay(ThreadingTCPServer):
    """`settings` lead a connector through it, without TLS. `rewrite` may change what the database sends.

    Each request takes `delay` seconds longer. `trips` counts the requests that follow an answer.
    """

    daemon_threads = True
    allow_reuse_address = True

    def __init__(self, database, delay=0):
        [port] = ports(1)
        super().__init__(("127.0.0.1", port), Link)
        self.database = database
        self.delay = delay
        self.trips = 0
        self.rewrite = lambda data: data
        self.marker = None
        self.is_holding = False
        self.changed = threading.Condition()
        self.sockets = []
        self.last_requests = {}
        self.holds = lambda link: True

        plain = {"database.sslmode": "disable"} if database.kind == "postgres" else {"database.ssl.mode": "disabled"}
        if database.kind == "mariadb":
            plain = {"database.ssl.mode": "disable"}
        if database.kind == "mysql":
            plain["database.allowPublicKeyRetrieval"] = "true"
        self.settings = plain | {"database.port": port}

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.1], daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.cut()
        self.hold_at(None)
        self.server_close()

    def hold_at(self, marker):
        """Each connection stops before this text, until there is another marker."""
        with self.changed:
            self.marker = marker and marker.encode()
            self.is_holding = False
            self.changed.notify_all()

    def spare_first_connection(self, is_spared):
        """The connection that next reaches a marker passes all of them."""
        first = {}
        self.holds = lambda link: not is_spared or first.setdefault("link", link) is not link

    def wait_at(self, marker):
        with self.changed:
            self.is_holding |= self.marker == marker
            self.changed.wait_for(lambda: self.marker != marker)

    def cut(self):
        """Closes all connections, so that what is held never arrives."""
        while self.sockets:
            hang_up(self.sockets.pop())

    def cut_after(self, text):
        """Closes the connections whose last request has this text, and returns their number."""
        ends = [end for end, request in list(self.last_requests.items()) if text in request]
        for end in ends:
            hang_up(end)
        return len(ends)


class Link(BaseRequestHandler):
    is_answered = True

    def handle(self):
        with suppress(OSError), socket.create_connection(("127.0.0.1", self.server.database.port)) as database:
            for end in (self.request, database):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.server.sockets.append(end)

            threading.Thread(target=self.forward_requests, args=[database], daemon=True).start()
            self.forward_answers(database)

    def forward_requests(self, database):
        with suppress(OSError):
            while data := self.request.recv(65536):
                self.server.trips += self.is_answered
                self.server.last_requests[self.request] = data
                self.is_answered = False
                time.sleep(self.server.delay)
                database.sendall(data)
        hang_up(database)

    def forward_answers(self, database):
        relay = self.server
        while data := database.recv(65536):
            self.is_answered = True
            data = relay.rewrite(data)
            while (marker := relay.marker) and (start := data.find(marker)) >= 0 and relay.holds(self):
                self.request.sendall(data[:start])
                data = data[start:]
                relay.wait_at(marker)
            self.request.sendall(data)


def hang_up(end):
    with suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)


def tag(batch, key):
    return f"<{batch}:{key}>"


def tag_sql(batch, column):
    """The value repeats the tag, because the relay does not see one that is split between two reads."""
    return f"repeat(concat('<{batch}:', {column}, '>'), 20)"
