"""A receiver of webhooks on loopback. It uses asyncio, so that hundreds of requests can wait at one time."""

import asyncio
import json
import ssl
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Self

from harness import ports

# The status, the headers and the body.
Answer = tuple[int, dict[str, str], bytes]
OK: Answer = (200, {}, b"")


@dataclass
class Call:
    method: str
    path: str
    headers: dict[str, str]
    body: bytes
    time: float = field(default_factory=time.monotonic)

    @property
    def ids(self) -> list[str]:
        return self.headers["klamm-record-ids"].split(",")

    def json(self) -> Any:
        return json.loads(self.body)


async def accept(_: Call) -> Answer | None:
    return OK


class Receiver:
    """`decide` returns the answer, or None to cut the connection. `accepted` has the calls that got 200."""

    def __init__(
        self, decide: Callable[[Call], Awaitable[Answer | None]] = accept, tls: ssl.SSLContext | None = None
    ) -> None:
        [self.port] = ports(1)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.decide, self.tls = decide, tls
        self.calls: list[Call] = []
        self.accepted: list[Call] = []
        self.open_calls = self.most_open_calls = 0

    def __enter__(self) -> Self:
        listens = threading.Event()
        self.thread = threading.Thread(target=lambda: asyncio.run(self.listen(listens)), daemon=True)
        self.thread.start()
        assert listens.wait(60)
        return self

    def __exit__(self, *_: object) -> None:
        self.loop.call_soon_threadsafe(self.stopped.set)
        self.thread.join()

    async def listen(self, listens: threading.Event) -> None:
        self.loop, self.stopped = asyncio.get_running_loop(), asyncio.Event()
        server = await asyncio.start_server(self.serve, "127.0.0.1", self.port, ssl=self.tls, backlog=1024)
        listens.set()
        await self.stopped.wait()
        server.close()
        server.abort_clients()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while answer := await self.answer(await read_call(reader)):
                status, headers, body = answer
                lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
                writer.write(f"HTTP/1.1 {status} -\r\n{lines}Content-Length: {len(body)}\r\n\r\n".encode() + body)
        except (asyncio.IncompleteReadError, asyncio.CancelledError, OSError):
            pass
        finally:
            writer.close()

    async def answer(self, call: Call) -> Answer | None:
        self.calls.append(call)
        self.open_calls += 1
        self.most_open_calls = max(self.most_open_calls, self.open_calls)
        answer = await self.decide(call)
        self.open_calls -= 1
        if answer and answer[0] == 200:
            self.accepted.append(call)
        return answer


async def read_call(reader: asyncio.StreamReader) -> Call:
    first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().split("\r\n")[:-2]
    method, path, _ = first.split(" ")
    headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
    return Call(method, path, headers, await reader.readexactly(int(headers.get("content-length", 0))))
