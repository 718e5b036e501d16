"""Apache Kafka with TLS and SCRAM, whose user for the standby has only the permissions that the guide names."""

import subprocess

from harness.klamm import Cluster, klamm, write_properties
from harness.processes import ports
from standbys import command, standby_of

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
PASSWORD = "right-password"
SMALL_JVM = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]


def keystore(folder):
    """A self-signed certificate in `source.pem`. Returns the file that has its key too."""
    request = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out source.pem -subj /CN=source"
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run([*request.split(), *extensions], cwd=folder, check=True, capture_output=True)
    store = folder / "store.pem"
    store.write_text((folder / "key.pem").read_text() + (folder / "source.pem").read_text())
    return store


class SecuredKafka(Cluster):
    """The plain listener of `bootstrap` is for the test."""

    def __init__(self, folder, size=1, settings=None):
        folder.mkdir()
        own = {
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL",
            "listener.name.secure.sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.secure.scram-sha-512.sasl.jaas.config": f"{SCRAM};",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": keystore(folder),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
        }
        super().__init__(folder, size, own | (settings or {}), kind="kafka")

        self.secure = [f"127.0.0.1:{port}" for port in ports(size)]
        for node, address in zip(self.nodes, self.secure, strict=True):
            node.add_listeners(f"SECURE://{address}")
            node.use("kafka", SMALL_JVM)

        self.start()
        self.run("users", "set", "dr", "--password-file", "-", stdin=PASSWORD)
        self.allow("--topic", "Read", "Describe", "DescribeConfigs")
        self.allow("--group", "Describe", "DescribeConfigs")
        self.allow("--transactional-id", "Describe")
        self.run("acls", "add", "--allow-principal", "dr", "--cluster", "--operation=Describe")
        self.run("acls", "add", "--allow-principal", "dr", "--cluster", "--operation=DescribeConfigs")

    def run(self, *words, **options):
        klamm(*words, "-b", self.bootstrap, "--timeout=120", **options)

    def allow(self, resource, *operations):
        self.run("acls", "add", "--allow-principal", "dr", resource, "*", *(f"--operation={one}" for one in operations))

    def write_credentials(self, password):
        login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": f'{SCRAM} username="dr" password="{password}";'}
        trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.folder / "source.pem"}
        return write_properties(self.folder / "client.properties", {"security.protocol": "SASL_SSL"} | login | trust)

    def start_standby(self, folder, password=PASSWORD, settings=None):
        own = {
            "klamm.standby.bootstrap.servers": ",".join(self.secure),
            "klamm.standby.client.properties.file": self.write_credentials(password),
            "klamm.standby.accept.open": "true",
        }
        return standby_of(self, folder, settings=own | (settings or {}))

    def promote(self, standby, *patterns):
        """Kafka does not reveal the password of `dr`, which the standby does not need."""
        return command(standby, "promote", *patterns, "--accept-differences")
