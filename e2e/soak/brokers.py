"""Three brokers with TLS, logins, permissions, the registry and a backup. Each has a small disk of its own."""

import base64
import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

from buckets import backup_age, configure, wait_for_backup
from confluent_kafka import Producer
from harness import Cluster, Process, eventually, klamm, ports
from harness.faults import WallClock

USER = "shop"
DISK_MIB = 1024

SETTINGS = {
    "auto.create.topics.enable": False,
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "share.coordinator.state.topic.num.partitions": 3,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL,REPLICAS:SSL",
    "inter.broker.listener.name": "REPLICAS",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "ssl.keystore.type": "PEM",
    "ssl.truststore.type": "PEM",
    "klamm.registry.security.listener": "CLIENTS",
}
# What takes hours by default happens several times in a run.
SHORT_TIMES = {
    "klamm.backup.interval.ms": 8000,
    "klamm.bucket.archive.interval.ms": 15_000,
    "klamm.scrub.interval.ms": 3000,
    "log.retention.check.interval.ms": 2000,
    "log.cleaner.backoff.ms": 1000,
    "klamm.backup.history.ms": 60_000,
}


def write_certificate(folder: Path) -> tuple[Path, Path]:
    """Returns a file with a key and its certificate, and one with the certificate alone."""
    key = folder / "broker.pem"
    certificate = folder / "broker.crt"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*command, "-keyout", key, "-out", certificate], check=True, capture_output=True)

    key.write_text(key.read_text() + certificate.read_text())
    return key, certificate


class Brokers(Cluster):
    """The shop uses the listener `clients`. The plain one of `bootstrap` is for the events and the comparison."""

    def __init__(self, folder: Path, programs: Path, env: dict[str, str], bucket: str, settings: dict[str, str]):
        super().__init__(folder, 3, env=env | {"KLAMM_BROKER": str(programs / "klamm-broker")})
        self.bucket = bucket
        key, self.certificate = write_certificate(folder)
        shared = {"ssl.keystore.location": key, "ssl.truststore.location": self.certificate}
        shared |= {"klamm.bucket.url": bucket} | settings
        configure(self, SETTINGS | SHORT_TIMES | shared)

        self.clocks = [WallClock(node) for node in self.nodes]
        # The other brokers reach a broker's inter-broker listener through its proxy.
        self.proxies: list[Process] = []
        addresses = [self.add_listeners(index) for index in range(3)]
        self.clients = ",".join(clients for clients, _ in addresses)
        self.registries = [f"https://{registry}" for _, registry in addresses]
        for index in range(3):
            self.mount_disk(index)

    def add_listeners(self, index: int) -> tuple[str, str]:
        clients, replicas, registry = (f"127.0.0.1:{port}" for port in ports(3))
        node = self.nodes[index]

        [port] = ports(1)
        proxy = ["socat", f"TCP4-LISTEN:{port},bind=127.0.0.1,fork,reuseaddr,nodelay", f"TCP4:{replicas},nodelay"]
        self.proxies.append(Process(proxy, node.folder / "proxy.log").start())
        self.proxies[-1].wait_for_port(port)

        secured = f"CLIENTS://{clients}"
        node.add_listeners(f"{secured},REPLICAS://{replicas}", f"{secured},REPLICAS://127.0.0.1:{port}")
        node.add_settings({"klamm.registry.listener": registry})
        return clients, registry

    def disk(self, index: int) -> Path:
        return self.folder / f"node-{index + 1}/data"

    def mount_disk(self, index: int) -> None:
        disk = self.disk(index)
        formatted = disk.rename(disk.with_name("formatted"))
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "disk", disk], check=True)

        shutil.copytree(formatted, disk, dirs_exist_ok=True)
        shutil.rmtree(formatted)

    def keep_disks(self) -> None:
        """The mounts end with the run."""
        for index in range(3):
            shutil.copytree(self.disk(index), self.disk(index).with_name("data-copy"))

    def command(self, *words: object, **options: object) -> str:
        return klamm(*map(str, words), "--bootstrap", self.bootstrap, **options).stdout

    def insist(self, *words: object, **options: object) -> None:
        """Repeats a command, because another event may be in progress."""
        eventually(f"klamm {words} succeeds", lambda: self.command(*words, **options) is not None)

    def set_password(self, password: str) -> None:
        self.insist("users", "set", USER, "--password-file", "-", stdin=password)

    def describe(self, topic: str) -> dict[str, Any]:
        [described] = json.loads(self.command("topics", "describe", topic, "--output", "json"))
        return described

    def partitions(self, topic: str) -> int:
        return self.describe(topic)["partitions"]

    def folder_in_bucket(self, topic: str) -> str:
        identifier = base64.urlsafe_b64decode(self.describe(topic)["id"] + "==")
        return f"{self.folder.name}/cluster/topics/{identifier.hex()}/"

    def end_transaction(self, transactional_id: str) -> None:
        Producer(self.client_settings() | {"transactional.id": transactional_id}).init_transactions(60)

    def wait_until_whole(self) -> None:
        """Waits for all brokers and replicas."""
        self.insist("cluster", "health")

    def wait_for_backup(self) -> None:
        eventually("the backup has an age", lambda: backup_age(self) > 0)
        wait_for_backup(self)

    def findings(self, workers: list[str]) -> list[dict[str, str]]:
        options = [word for url in workers for word in ("--connect", url)]
        return json.loads(self.command("doctor", "--seconds", 0, "--output", "json", *options))["findings"]
