"""Brokers, workers and the command line.

The methods import librdkafka, because some benchmarks use the harness in a Python without packages.
"""

import subprocess
import uuid
from pathlib import Path

from harness.nodes import Member, Node, kill_all, lines, start_all
from harness.processes import PROGRAMS, Process, eventually, http, ports


def program(name):
    return PROGRAMS / name


def klamm(*arguments, stdin="", check=True, **options):
    result = subprocess.run([program("klamm"), *arguments], input=stdin, capture_output=True, text=True, **options)
    assert not check or result.returncode == 0, f"klamm {arguments}:\n{result.stdout}{result.stderr}"
    return result


def write_properties(path, settings):
    Path(path).write_text(lines(settings))
    return Path(path)


class Cluster:
    """Brokers with the ids from 1 on, which are all controllers. `kind` is `klamm` or `kafka`."""

    def __init__(self, folder, size=1, settings=None, kind="klamm", registry=False, env=None):
        self.folder, self.kind, self.nodes = Path(folder), kind, []
        clients, controllers, pages, registries = (ports(size) for _ in range(4))
        self.ports, self.bootstrap = clients, ",".join(f"127.0.0.1:{port}" for port in clients)
        self.http = [f"http://127.0.0.1:{port}" for port in pages]
        self.registry = f"http://127.0.0.1:{registries[0]}" if registry else None
        members = [Member(n + 1, clients[n], controllers[n]) for n in range(size)]
        for n in range(size):
            own = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3}
            own |= {"transaction.state.log.num.partitions": 3}
            for topic in ("offsets.topic", "transaction.state.log"):
                own[f"{topic}.replication.factor"] = min(size, 3)
            own["transaction.state.log.min.isr"] = min(size, 2)
            if kind == "klamm":
                own["klamm.http.listener"] = f"127.0.0.1:{pages[n]}"
            if registry:
                own["klamm.registry.listener"] = f"127.0.0.1:{registries[n]}"
            node = Node(self.folder / f"node-{n + 1}", n + 1, kind, env)
            node.folder.mkdir(parents=True)
            node.configure(members, lines(own | (settings or {})))
            node.format()
            self.nodes.append(node)

    def start(self):
        """Starts the nodes that do not run, and waits until all listen."""
        start_all(self.nodes)
        eventually("all brokers are known", lambda: len(self.admin().list_topics().brokers) == len(self.nodes))
        if self.registry:
            eventually("the registry answers", lambda: http("GET", f"{self.registry}/subjects")[0] == 200)
        return self

    def kill(self):
        kill_all(self.nodes)

    def client_settings(self):
        return {"bootstrap.servers": self.bootstrap, "log_level": 0}

    def admin(self):
        from confluent_kafka.admin import AdminClient

        return AdminClient(self.client_settings())

    def create_topic(self, name, partitions=1, config=None):
        from confluent_kafka.admin import NewTopic

        admin, config = self.admin(), {key: str(value) for key, value in (config or {}).items()}
        admin.create_topics([NewTopic(name, partitions, min(len(self.nodes), 3), config=config)])[name].result()
        eventually(f"{name} exists", lambda: name in admin.list_topics().topics)

    def produce(self, topic, records):
        """A record is its value, or the arguments of `Producer.produce`. Returns after all are acknowledged."""
        from confluent_kafka import Producer

        producer, errors = Producer(self.client_settings() | {"enable.idempotence": True}), []
        for record in records:
            arguments = record if isinstance(record, dict) else {"value": record}
            producer.produce(topic, on_delivery=lambda error, _: error and errors.append(error), **arguments)
            if len(producer) > 50_000:
                producer.flush(120)
        assert producer.flush(120) == 0 and not errors, errors[:3]

    def count(self, topic):
        """The sum of the end offsets."""
        from confluent_kafka import TopicPartition
        from confluent_kafka.admin import OffsetSpec

        admin = self.admin()
        ends = {TopicPartition(topic, n): OffsetSpec.latest() for n in admin.list_topics().topics[topic].partitions}
        return sum(end.result().offset for end in admin.list_offsets(ends).values())

    def consume(self, topic):
        """Returns the committed records that the topic has now; none if it does not exist."""
        from confluent_kafka import Consumer, TopicPartition

        own = {"group.id": str(uuid.uuid4()), "enable.partition.eof": True, "enable.auto.commit": False}
        consumer, records = Consumer(self.client_settings() | own | {"fetch.wait.max.ms": 20}), []
        try:
            found = consumer.list_topics(timeout=120).topics.get(topic)
            waiting = set(found.partitions if found else [])
            consumer.assign([TopicPartition(topic, partition, -2) for partition in waiting])
            while waiting:
                record = consumer.poll(120)
                assert record is not None, f"{topic} has no end"
                if record.error() is None:
                    records.append(record)
                else:
                    assert record.error().name() == "_PARTITION_EOF", record.error()
                    waiting.discard(record.partition())
            return records
        finally:
            consumer.close()


class Worker(Process):
    """A native worker, which is distributed if `settings` has `group.id`. Each connector is a dict."""

    def __init__(self, folder, cluster, connectors=(), settings=None, env=None):
        self.folder, [port] = Path(folder), ports(1)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.url = f"http://127.0.0.1:{port}"
        own = {"bootstrap.servers": cluster.bootstrap, "listeners": self.url, "offset.flush.interval.ms": 500}
        own |= {f"{part}.converter": "org.apache.kafka.connect.json.JsonConverter" for part in ("key", "value")}
        if "group.id" not in (settings or {}):
            own["offset.storage.file.filename"] = self.folder / "offsets"
        self.files = [write_properties(self.folder / "worker.properties", own | (settings or {}))]
        self.files += [write_properties(self.folder / f"{c['name']}.properties", c) for c in connectors]
        super().__init__([program("klamm-worker"), *self.files], self.folder / "worker.log", env, self.folder)

    def start(self):
        super().start()
        self.wait_until("the worker is ready", lambda: self.call("GET", "/health")[0] == 200)
        return self

    def call(self, method, path, body=None):
        return http(method, self.url + path, body)

    def tasks(self, connector):
        status, body = self.call("GET", f"/connectors/{connector}/status")
        return body["tasks"] if status == 200 else []
