"""A listener that takes the first message of OAUTHBEARER, as the IAM port of MSK does, and then hangs up."""

import socketserver
import struct
import threading
from contextlib import contextmanager

HANDSHAKE, API_VERSIONS, AUTHENTICATE = 17, 18, 36


def versions(version):
    keys = [struct.pack(">hhh", key, 0, most) for key, most in [(HANDSHAKE, 1), (API_VERSIONS, 4), (AUTHENTICATE, 1)]]
    assert version >= 3
    return b"\0\0" + bytes([len(keys) + 1]) + b"".join(key + b"\0" for key in keys) + bytes(5)


@contextmanager
def token_catcher():
    messages = []

    class Connection(socketserver.StreamRequestHandler):
        def handle(self):
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size))
                key, version = struct.unpack_from(">hh", request)
                if key == AUTHENTICATE:
                    messages.append(request)
                    return

                assert key == API_VERSIONS or request.endswith(b"OAUTHBEARER")
                response = request[4:8] + (versions(version) if key == API_VERSIONS else bytes(6))
                self.wfile.write(len(response).to_bytes(4) + response)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Connection) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}", messages
        finally:
            server.shutdown()
