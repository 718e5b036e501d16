"""All parts of the shop, and how they are connected.

table orders -> JDBC source -> orders -> book -> ledger (tiered)  -> share group, bucket sink, Iceberg table
                                              -> open (compacted) -> JDBC sink, Delta table
                                              -> carts (compacted; its tombstones expire within seconds)
"""

import json
import signal
import sys
import threading
from pathlib import Path

from applications import Codec
from brokers import USER, Brokers
from harness import Process, Worker, eventually, write_properties
from harness.servers import Postgres, Seaweed
from orders import Orders

BUCKET = "shop"
# A source repeats at most one batch after a fault. Small ones are always full, so a second one shows.
BATCH_ROWS = 10
CONTRACT = ["klamm.schema.validation=record"]
ROLLS = ["segment.ms=5000"]
COMPACTED = [*ROLLS, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.1"]
TOPICS = {
    "orders": [*CONTRACT, "segment.ms=20000"],
    "ledger": [*CONTRACT, *ROLLS, "remote.storage.enable=true", "local.retention.ms=5000"],
    "open": [*CONTRACT, *COMPACTED],
    "carts": [*COMPACTED, "delete.retention.ms=2000"],
}
SHARE_GROUP = ["share.auto.offset.reset=earliest", "share.isolation.level=read_committed"]
SHARE_GROUP += ["share.delivery.count.limit=10", "share.record.lock.duration.ms=15000"]


def options(name: str, values: list[str]) -> list[str]:
    return [word for value in values for word in (name, value)]


def folder_of(parent: Path, name: str) -> Path:
    (parent / name).mkdir()
    return parent / name


class Shop:
    def __init__(self, folder: Path, programs: Path, seed: int):
        self.folder = folder
        self.programs = programs
        self.store = Seaweed(folder_of(folder, "store")).start()
        self.store.create_bucket(BUCKET)
        self.database = Postgres(folder_of(folder, "database")).start()
        self.warehouse = Postgres(folder_of(folder, "warehouse")).start()
        self.orders = Orders(self.database, seed)
        self.shipped = folder / "shipped.txt"
        self.shipped.touch()

        self.password = "dummy-secret"
        self.restores = 0
        self.brokers = self.new_brokers("0", {})
        self.workers: list[Worker] = []
        script = [sys.executable, Path(__file__).with_name("applications.py")]
        self.applications = {
            name: Process([*script, name, folder / "applications.json"], folder / f"{name}.log")
            for name in ("book", "ship")
        }
        # Whoever holds it may keep the applications from running.
        self.supervision = threading.Lock()

    def new_brokers(self, suffix: str, settings: dict[str, str]) -> Brokers:
        name = f"cluster-{suffix}"
        bucket = f"s3://{BUCKET}/{name}"
        return Brokers(self.folder / name, self.programs, self.store.variables, bucket, settings).start()

    def admit_clients(self, brokers: Brokers) -> None:
        """The user, its ACLs, and the settings of the share group."""
        brokers.set_password(self.password)
        resources = ["--topic", "*", "--group", "*", "--transactional-id", "book"]
        brokers.insist("acls", "add", "--allow-principal", USER, "--operation", "All", *resources)
        brokers.insist("groups", "config", "ship", *options("--set", SHARE_GROUP))

    def open(self) -> None:
        self.admit_clients(self.brokers)
        for name, settings in TOPICS.items():
            self.brokers.insist("topics", "create", name, "--if-not-exists", "-p", 2, *options("--config", settings))

        # The application can meet an old schema in one partition after a new one in another.
        registry = self.codec().registry
        for topic in ("ledger", "open", "carts"):
            registry.set_compatibility(f"{topic}-value", "NONE")

        self.orders.start()
        self.start_clients()
        self.put_connectors()

    def codec(self) -> Codec:
        return Codec(self.registry_login())

    def registry_login(self) -> dict[str, str]:
        return {
            "url": ",".join(self.brokers.registries),
            "basic.auth.user.info": f"{USER}:{self.password}",
            "ssl.ca.location": str(self.brokers.certificate),
        }

    def start_clients(self) -> None:
        """Starts the workers with the present cluster and password, and gives both to the applications."""
        kafka = {
            "bootstrap.servers": self.brokers.clients,
            "security.protocol": "sasl_ssl",
            "ssl.ca.location": str(self.brokers.certificate),
            "sasl.mechanisms": "SCRAM-SHA-512",
            "sasl.username": USER,
            "sasl.password": self.password,
            "topic.metadata.refresh.interval.ms": 2000,
            "socket.timeout.ms": 5000,
            "log_level": 2,
        }
        settings = {"kafka": kafka, "registry": self.registry_login(), "shipped": str(self.shipped)}
        (self.folder / "applications.json").write_text(json.dumps(settings))

        secrets = {"registries": ",".join(self.brokers.registries), "certificate": self.brokers.certificate}
        write_properties(self.folder / "secrets.properties", secrets | {"login": f"{USER}:{self.password}"})
        self.workers = [self.new_worker(number).start() for number in (1, 2)]

    def stop_clients(self) -> None:
        """The caller holds `supervision`. A worker whose password is refused ends with an error."""
        for application in self.applications.values():
            application.kill()
        for worker in self.workers:
            worker.stop()

    def supervise(self) -> None:
        """Starts the applications that have ended."""
        if not self.supervision.acquire(blocking=False):
            return

        for application in self.applications.values():
            if not application.is_running():
                application.start()
        self.supervision.release()

    def write_evidence(self) -> None:
        """After a failure. The applications print their stacks into their logs."""
        for application in self.applications.values():
            application.signal(signal.SIGUSR1)

        self.brokers.command("report", check=False, cwd=self.folder)

    def new_worker(self, number: int) -> Worker:
        login = f'username="{USER}" password="{self.password}"'
        settings = {
            "bootstrap.servers": self.brokers.clients,
            "security.protocol": "SASL_SSL",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.brokers.certificate,
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": f"org.apache.kafka.common.security.scram.ScramLoginModule required {login};",
            "group.id": "workers",
            "config.storage.topic": "workers-configs",
            "offset.storage.topic": "workers-offsets",
            "offset.storage.partitions": 2,
            "status.storage.topic": "workers-statuses",
            "status.storage.partitions": 2,
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
            "consumer.session.timeout.ms": 6000,
            "consumer.heartbeat.interval.ms": 1000,
            "consumer.metadata.max.age.ms": 5000,
            "config.providers": "file",
            "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        }
        worker = Worker(self.folder / f"worker-{number}", self.brokers, settings=settings, env=self.store.variables)
        worker.command[0] = self.programs / "klamm-worker"
        return worker

    def put_connectors(self) -> None:
        for name, settings in self.connectors().items():
            self.put_connector(name, {key: str(value) for key, value in settings.items()})

    def put_connector(self, name: str, settings: dict[str, str]) -> None:
        def put() -> bool:
            status, body = self.workers[0].call("PUT", f"/connectors/{name}/config", settings)
            assert status in (200, 201), body
            return True

        eventually(f"the worker takes {name}", put, 30)

    def connectors(self) -> dict[str, dict[str, object]]:
        secrets = self.folder / "secrets.properties"
        registry = {
            "schema.registry.url": f"${{file:{secrets}:registries}}",
            "schema.registry.ssl.truststore.type": "PEM",
            "schema.registry.ssl.truststore.location": f"${{file:{secrets}:certificate}}",
            "basic.auth.credentials.source": "USER_INFO",
            "basic.auth.user.info": f"${{file:{secrets}:login}}",
        }
        avro = {f"value.converter.{name}": value for name, value in registry.items()} | {
            "value.converter": "io.confluent.connect.avro.AvroConverter",
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        }
        table = registry | {
            "connector.class": "klamm.TableSink",
            "table.bucket.url": f"s3://{BUCKET}/lake",
            "table.commit.interval.ms": 3000,
            "table.snapshot.retention.ms": 60_000,
        }
        source = {
            "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector",
            "table.whitelist": "orders",
            "topic.prefix": "",
            "mode": "incrementing",
            "incrementing.column.name": "id",
            "poll.interval.ms": 200,
            "batch.max.rows": BATCH_ROWS,
            "transforms": "key",
            "transforms.key.type": "org.apache.kafka.connect.transforms.ValueToKey",
            "transforms.key.fields": "customer",
        }
        warehouse = {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
            "topics": "open",
            "table.name.format": "open_orders",
            "insert.mode": "upsert",
            "pk.mode": "record_key",
            "pk.fields": "order_key",
            "delete.enabled": "true",
            "auto.create": "true",
            "auto.evolve": "true",
            "consumer.override.isolation.level": "read_committed",  # for `--upgrade`: f4136dd8 has another default
        }
        archive = {
            "connector.class": "klamm.BucketSink",
            "topics": "ledger",
            "tasks.max": 2,
            "bucket.url": f"s3://{BUCKET}/archive",
            "format.class": "AvroFormat",
            "flush.size": 1000,
            "rotate.schedule.interval.ms": 4000,
            "timezone": "UTC",
        }
        return {
            "source": avro | login_of(self.database) | source,
            "warehouse": avro | login_of(self.warehouse) | warehouse,
            "archive": avro | archive,
            "ledger-table": table | {"topics": "ledger", "table.format": "Iceberg"},
            "open-table": table | {"topics": "open", "table.format": "Delta"},
        }


def login_of(database: Postgres) -> dict[str, object]:
    return {"connection.url": database.url, "connection.user": database.user, "connection.password": database.password}
