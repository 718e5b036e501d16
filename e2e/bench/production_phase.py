"""The phase `production`: three replicas with TLS, SCRAM, ACLs and lz4. Klamm also has the contract `id`, and runs the
load without and with its backup. Kafka has neither."""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from cluster import IDS, Cluster
from machine import Meter, poll, unused_ports, wait_until_quiet, write_key_store
from phases import Rows, Scale, latency, warm_topics

from registry import ask

TOPIC = "orders"
PARTITIONS = 16
# Records of 1 KiB per second. Half of each is random, so that lz4 leaves about half of the bytes.
RATE = 10_000
# A round of the backup comes every 10 s, and each run must have several.
SECONDS_MIN = 35
USER = "shop"
PASSWORD = "bench-only"

CpuSeconds = Callable[[], float]


@dataclass
class Secured:
    """The addresses of a started cluster."""

    clients: str
    certificate: str
    registry: str | None

    def load_options(self) -> list[str]:
        settings = {
            "security.protocol": "sasl_ssl",
            "ssl.ca.location": self.certificate,
            "sasl.mechanisms": "SCRAM-SHA-512",
            "sasl.username": USER,
            "sasl.password": PASSWORD,
        }
        shared = [word for name, value in settings.items() for word in ("-Y", f"{name}={value}")]
        load = ["--rate", str(RATE), "--sticky", "--random", "--idempotent", "-X", "compression.type=lz4"]
        return ["--brokers", self.clients, *shared, *load]


def production(cluster: Cluster, scale: Scale) -> Rows:
    without = dict(measure(cluster, scale, "production"))
    yield from without.items()
    if cluster.name == "Kafka":
        return

    label = "production with the backup"
    with bucket(Path(cluster.nodes[1].folder).parent / "store") as (settings, store_cpu_s):
        with_backup = dict(measure(cluster, scale, label, settings, store_cpu_s))

    yield from with_backup.items()
    ratio = with_backup[f"{label}, ack p99, ms"] / without["production, ack p99, ms"]
    yield f"{label}, ack p99 relative to without", ratio


def measure(
    cluster: Cluster, scale: Scale, label: str, settings: str = "", store_cpu_s: CpuSeconds | None = None
) -> Rows:
    secured = start(cluster, settings)
    options = secured.load_options()

    def warm(topic: str) -> None:
        latency(cluster, topic, scale.warm_s, *options).communicate()

    yield from warm_topics(cluster, scale, label, PARTITIONS, warm)
    cluster.create(TOPIC, PARTITIONS)
    if secured.registry:
        options += ["--schema-id", str(require_schema(cluster, secured.registry))]
    wait_until_quiet(scale.quiet_s)

    seconds = max(SECONDS_MIN, scale.fixed_s - scale.fixed_warm_s)
    load = latency(cluster, TOPIC, scale.fixed_warm_s + seconds + 1, "--warmup", str(scale.fixed_warm_s), *options)
    time.sleep(scale.fixed_warm_s + 0.8)
    meter = Meter(cluster)
    store_before = store_cpu_s() if store_cpu_s else 0
    time.sleep(seconds)
    usage = meter.stop()
    gigabytes = RATE * 1024 * usage["wall_s"] / 1e9
    if store_cpu_s:
        yield f"{label}, CPU-s/GB of the store", (store_cpu_s() - store_before) / gigabytes

    found = json.loads(load.communicate()[0])
    assert found["acked"] == found["sent"] and found["e2e_ms"]["n"] > 0, found
    for quantile in ("p50", "p99", "p99.9"):
        yield f"{label}, ack {quantile}, ms", found["ack_ms"][quantile]
    yield f"{label}, broker CPU-s/GB", usage["broker_s"] / gigabytes
    cluster.kill()


def start(cluster: Cluster, settings: str) -> Secured:
    """Clients log in over TLS, and replicas use TLS too. The plain listener is for the administration."""
    cluster.kill()
    ports = iter(unused_ports(3 * len(IDS)))
    store = write_key_store(Path(cluster.nodes[1].folder).parent / "broker.pem")
    clients = []
    registry = None

    for node in cluster.nodes.values():
        clients.append(f"127.0.0.1:{next(ports)}")
        listeners = f"PLAINTEXT://{node.bootstrap()},CLIENTS://{clients[-1]},REPLICAS://127.0.0.1:{next(ports)}"
        own = [
            f"listeners={listeners},CONTROLLER://127.0.0.1:{node.ports[2 * node.number - 1]}",
            f"advertised.listeners={listeners}",
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL,REPLICAS:SSL",
            "inter.broker.listener.name=REPLICAS",
            "ssl.keystore.type=PEM",
            f"ssl.keystore.location={store}",
            "ssl.truststore.type=PEM",
            f"ssl.truststore.location={store}",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "listener.name.clients.scram-sha-512.sasl.jaas.config="
            "org.apache.kafka.common.security.scram.ScramLoginModule required;",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:ANONYMOUS",
        ]
        if node.kind == "klamm":
            address = f"127.0.0.1:{next(ports)}"
            own.append(f"klamm.registry.listener={address}")
            registry = f"http://{address}"
        node.format(*own, settings)

    cluster.start()

    password = f"SCRAM-SHA-512=[password={PASSWORD}]"
    kafka_tool(cluster, "kafka.admin.ConfigCommand", "--alter", "--user", USER, "--add-config", password)
    rights = ["--allow-principal", f"User:{USER}", "--producer", "--consumer", "--topic", "*", "--group", "*"]
    kafka_tool(cluster, "org.apache.kafka.tools.AclCommand", "--add", *rights)
    return Secured(",".join(clients), store, registry)


def kafka_tool(cluster: Cluster, name: str, *options: str) -> None:
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", os.environ["JARS"], name]
    subprocess.run([*java, "--bootstrap-server", cluster.bootstrap(), *options], check=True, capture_output=True)


def require_schema(cluster: Cluster, registry: str) -> int:
    """Gives the topic a schema and the contract `id`. Returns the schema's id."""
    poll(lambda: ask(f"{registry}/subjects") == [])
    schema_id = ask(f"{registry}/subjects/{TOPIC}-value/versions", {"schema": '"bytes"'})["id"]

    assert cluster.ask(lambda client: client.alter(TOPIC, "klamm.schema.validation", "id")) == 0
    return schema_id


@contextmanager
def bucket(folder: Path) -> Iterator[tuple[str, CpuSeconds]]:
    """Runs SeaweedFS. Yields the brokers' settings, and a function that returns the store's CPU time.

    A real store has other machines. So this one gets only the CPU time that brokers and clients leave.
    """
    from harness.servers import Seaweed  # needs boto3, which the other phases do without

    shutil.rmtree(folder, ignore_errors=True)
    keys = folder / "keys"
    keys.mkdir(parents=True)
    store = Seaweed(folder)
    store.start()
    try:
        url = store.create_bucket("backup")
        for name, value in store.variables.items():
            (keys / name).write_text(value)
        take_only_idle_time(store.child.pid)

        yield f"klamm.bucket.url={url}/bench\nklamm.bucket.credentials.dir={keys}", store.cpu_seconds
        assert any(key.endswith((".journal", ".records")) for key in store.keys("backup"))
    finally:
        store.kill()


def take_only_idle_time(pid: int) -> None:
    for thread in os.listdir(f"/proc/{pid}/task"):
        os.sched_setscheduler(int(thread), os.SCHED_IDLE, os.sched_param(0))

    # Linux may share the CPU between sessions first, and the store has its own.
    group = Path(f"/proc/{pid}/autogroup")
    if group.exists():
        group.write_text("19")
