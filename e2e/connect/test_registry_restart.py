"""A broker of the operator serves the registry until its Service sends no more connections."""

import datetime
import signal
import time
from http.client import HTTPConnection

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from harness import Cluster, eventually, http, ports


def settings_of_the_operator(folder):
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=broker")
    now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
    identity = x509.SubjectAlternativeName([x509.UniformResourceIdentifier("klamm://shop/orders/broker/1")])
    certificate = builder.add_extension(identity, False).sign(key, hashes.SHA256())

    pem, plain = serialization.Encoding.PEM, serialization.NoEncryption()
    (folder / "tls.crt").write_bytes(certificate.public_bytes(pem))
    (folder / "tls.key").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, plain))
    files = {"certificate": "tls.crt", "trust": "tls.crt", "key": "tls.key"}
    settings = {f"klamm.tls.{kind}.file": folder / file for kind, file in files.items()}
    return settings | {"klamm.control.listener": f"127.0.0.1:{ports(1)[0]}"}


def test_a_stopping_broker_serves_while_connections_arrive(tmp_path):
    cluster = Cluster(tmp_path / "cluster", 3, registry=True)
    node = cluster.nodes[0]
    node.add_settings(settings_of_the_operator(tmp_path))
    cluster.start()

    def register(subject):
        return http("POST", f"{cluster.registry}/subjects/{subject}/versions", {"schema": '"int"'})

    eventually("the first schema is stored", lambda: register("first")[0] == 200)
    kept = HTTPConnection(cluster.registry.removeprefix("http://"), timeout=120)

    def is_kept_open():
        kept.request("GET", "/schemas/ids/1")
        with kept.getresponse() as response:
            assert response.status == 200 and response.read()
            return not response.will_close

    assert is_kept_open()

    # The Service is slower than the shortest stay of the broker.
    node.signal(signal.SIGTERM)
    removed_at, count = time.monotonic() + 7, 0
    while time.monotonic() < removed_at:
        count += 1
        assert register(f"subject-{count}")[0] == 200
        time.sleep(0.05)

    assert not is_kept_open(), "a client with an open connection is sent to another broker"
    assert node.wait() == 0
