"""Other stores than SeaweedFS, and the variables that lead to a store."""

import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from buckets import TIERED, cluster_with, wait_for_backup, wait_for_error, wait_until_tiered
from harness.azure import Azurite
from harness.processes import eventually

VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(3000)]


@pytest.mark.long
def test_tiering_backup_and_restore_in_azure(tmp_path):
    azure = Azurite(tmp_path).start()
    cluster = cluster_with(tmp_path / "cluster", "az://acme/orders", env=azure.variables).start()
    wait_for_error(cluster, "the bucket does not exist")
    azure.create_container("acme")

    cluster.create_topic("events", config=TIERED)
    cluster.produce("events", VALUES)
    wait_until_tiered(cluster, "events")
    assert [record.value() for record in cluster.consume("events")] == VALUES
    wait_for_backup(cluster)
    cluster.kill()

    restored = cluster_with(tmp_path / "restored", source="az://acme/orders", env=azure.variables).start()
    assert [record.value() for record in restored.consume("events")] == VALUES

    def records():
        return [name for name in azure.blobs("acme") if name.endswith(".records")]

    assert records()
    admin = cluster.start().admin()
    admin.delete_topics(["events"])["events"].result()
    eventually("the records leave the container", lambda: not records())


class Refusing(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.signatures.append(self.headers["Authorization"])
        self.send_error(403)

    def log_message(self, *_):
        pass


def test_a_profile_and_a_self_signed_certificate(tmp_path):
    request = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out store.pem -subj /CN=store"
    subprocess.run([*request.split(), "-addext", "subjectAltName=IP:127.0.0.1"], cwd=tmp_path, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "store.pem", tmp_path / "key.pem")
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/credentials").write_text("[shop]\naws_access_key_id=shop-key\naws_secret_access_key=dummy\n")

    with ThreadingHTTPServer(("127.0.0.1", 0), Refusing) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.signatures = []
        threading.Thread(target=server.serve_forever, daemon=True).start()

        address = f"https://127.0.0.1:{server.server_port}"
        env = {"AWS_ENDPOINT_URL": address, "AWS_METADATA_ENDPOINT": address}
        env |= {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_PROFILE": "shop", "HOME": str(tmp_path)}
        env |= {"AWS_CA_BUNDLE": str(tmp_path / "store.pem")}
        wait_for_error(cluster_with(tmp_path / "cluster", "s3://acme/a", env=env).start(), "lacks a permission")
        assert "Credential=shop-key/" in server.signatures[0]
        server.shutdown()
