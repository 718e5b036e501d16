"""An S3 in memory on loopback. It records its requests, and has the latency and the refusals of real services."""

import threading
import time
import uuid
from collections.abc import Callable
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

Response = tuple[int, dict[str, str], bytes]


class Request(NamedTuple):
    method: str
    key: str
    headers: Message


def refusal(status: int, code: str, message: str = "") -> Response:
    return status, {}, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


class MockS3(ThreadingHTTPServer):
    url = "s3://acme"
    request_queue_size = 256

    def __init__(self, latency: float = 0) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.env = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_port}"}
        self.latency = latency
        self.page_keys = 1000
        self.intercept: Callable[[Request], Response | None] = lambda _: None
        self.requests: list[Request] = []
        self.objects: dict[str, tuple[bytes, str]] = {}
        self.empty_folders: set[str] = set()
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    def handle_error(self, *_: object) -> None:
        """Brokers are killed in the middle of requests."""

    def keys(self, ending: str) -> list[str]:
        with self.lock:
            return [key for key in self.objects if key.endswith(ending)]

    def list_page(self, query: dict[str, str]) -> Response:
        prefix = query.get("prefix", "")
        rows = {}
        for key in (key for key in [*self.objects, *self.empty_folders] if key.startswith(prefix)):
            name, slash, _ = key.removeprefix(prefix).partition("/")
            if slash and "delimiter" in query:
                rows[f"{prefix}{name}/"] = f"<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>"
            elif key in self.objects:
                fields = f"<Key>{key}</Key><Size>{len(self.objects[key][0])}</Size>"
                rows[key] = f"<Contents>{fields}<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"

        page = sorted(key for key in rows if key > query.get("continuation-token", ""))[: self.page_keys]
        token = page[-1] if len(page) == self.page_keys else ""
        body = "".join(sorted(rows[key] for key in page)) + f"<NextContinuationToken>{token}</NextContinuationToken>"
        return 200, {}, f"<ListBucketResult>{body}</ListBucketResult>".encode()

    def put(self, request: Request, body: bytes) -> Response:
        _, tag = self.objects.get(request.key, (b"", ""))
        if request.headers.get("If-Match", tag) != tag or (tag and "If-None-Match" in request.headers):
            return refusal(412, "PreconditionFailed")

        tag = f'"{uuid.uuid4()}"'
        self.objects[request.key] = body, tag
        return 200, {"ETag": tag}, b""

    def get(self, request: Request) -> Response:
        if request.key not in self.objects:
            return refusal(404, "NoSuchKey")

        body, tag = self.objects[request.key]
        headers = {"ETag": tag, "Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
        if "Range" not in request.headers:
            return 200, headers, body

        first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
        part = body[first : last + 1]
        return 206, headers | {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(body)}"}, part

    def respond(self, request: Request, query: dict[str, str], body: bytes) -> Response:
        with self.lock:
            if request.method == "LIST":
                return self.list_page(query)
            if request.method == "DELETE":
                self.objects.pop(request.key, None)
                return 204, {}, b""
            return self.put(request, body) if request.method == "PUT" else self.get(request)


class Handler(BaseHTTPRequestHandler):
    server: MockS3
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        key = query.get("prefix", unquote(url.path).split("/", 2)[-1])
        request = Request("LIST" if "list-type" in query else self.command, key, self.headers)

        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return

        self.server.requests.append(request)
        time.sleep(self.server.latency)
        status, headers, body = self.server.intercept(request) or self.server.respond(request, query, body)

        self.send_response(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self) -> None:
        self.do_GET()

    def do_DELETE(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass
