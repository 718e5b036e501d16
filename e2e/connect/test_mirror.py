"""The connectors of MirrorMaker 2. The long tests read from Apache Kafka."""

import signal
import struct
import subprocess

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import ConfigResource, NewPartitions
from harness import Cluster, Process, Worker, eventually, install, ports, program
from harness.klamm import klamm

PACKAGE = "org.apache.kafka.connect.mirror"
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
OLD = 1_000_000_000_000


def connectors(servers, more=None):
    settings = {"source.cluster.alias": "old", "target.cluster.alias": "new", "topics": "orders.*"}
    settings |= {"source.cluster.bootstrap.servers": servers}
    settings |= {"sync.group.offsets.enabled": True, "replication.factor": 1, "tasks.max": 2}
    settings |= {f"{topic}.topic.replication.factor": 1 for topic in ("offset-syncs", "checkpoints", "heartbeats")}
    settings |= {f"{work}.interval.seconds": 1 for work in ("refresh.topics", "refresh.groups", "emit.checkpoints")}
    kinds = ("Source", "Checkpoint", "Heartbeat")
    return [{"name": k, "connector.class": f"{PACKAGE}.Mirror{k}Connector"} | settings | (more or {}) for k in kinds]


def contents(cluster, topic):
    records = sorted(cluster.consume(topic), key=lambda record: (record.partition(), record.offset()))
    return [(r.partition(), r.key(), r.value(), r.timestamp(), r.headers()) for r in records]


def wait_for_copy(source, target, topic, remote):
    expected = contents(source, topic)
    eventually(f"{remote} is complete", lambda: len(contents(target, remote)) >= len(expected))
    assert contents(target, remote) == expected


def with_group(cluster, action):
    consumer = Consumer(cluster.client_settings() | {"group.id": "billing"})
    try:
        return action(consumer)
    finally:
        consumer.close()


def commit(cluster, offset):
    offsets = [TopicPartition("orders", 0, offset)]
    with_group(cluster, lambda consumer: consumer.commit(offsets=offsets, asynchronous=False))


def committed(cluster, topic):
    return with_group(cluster, lambda consumer: consumer.committed([TopicPartition(topic, 0)], 120)[0].offset)


def write_transactions(cluster):
    """Commits 0 to 9 at the offsets 11 to 20, and 10 to 19 at 22 to 31, after an aborted transaction."""
    producer = Producer(cluster.client_settings() | {"transactional.id": "writer"})
    producer.init_transactions(120)
    for first in (-10, 0, 10):
        producer.begin_transaction()
        for number in range(first, first + 10):
            producer.produce("orders", str(number), partition=0, timestamp=OLD)
        producer.flush(120)
        (producer.abort_transaction if first < 0 else producer.commit_transaction)(120)
    eventually("the records are committed", lambda: len(cluster.consume("orders")) == 20)


@pytest.mark.parametrize("kind", ["klamm", pytest.param("kafka", marks=pytest.mark.long)])
def test_topics_and_groups_are_copied(tmp_path, cluster, kind):
    source = Cluster(tmp_path / "source", kind=kind).start()
    source.create_topic("orders", 2, {"retention.ms": -1})
    source.create_topic("other")
    write_transactions(source)
    odd = {"key": b"\xff", "value": None, "headers": [("a", b"\0"), ("a", None)], "partition": 1}
    source.produce("orders", [odd, {"value": b"", "partition": 1}])
    worker = Worker(tmp_path, cluster, connectors(source.bootstrap, {"offset.lag.max": 0})).start()
    wait_for_copy(source, cluster, "orders", "old.orders")
    admin = cluster.admin()
    [config] = admin.describe_configs([ConfigResource("topic", "old.orders")]).values()
    assert config.result()["retention.ms"].value == "-1"
    assert "old.other" not in admin.list_topics().topics

    for upstream, downstream in [(0, 0), (15, 4), (21, 10), (33, 20), (25, 13)]:
        commit(source, upstream)
        eventually(f"{upstream} is translated", lambda wanted=downstream: committed(cluster, "old.orders") == wanted)

    assert worker.stop() == 0
    source.produce("orders", [{"value": "later", "partition": 0}])
    worker.start()
    wait_for_copy(source, cluster, "orders", "old.orders")
    admin = source.admin()
    admin.create_partitions([NewPartitions("orders", 3)])["orders"].result()
    eventually("three partitions", lambda: len(admin.list_topics().topics["orders"].partitions) == 3)
    source.produce("orders", [{"value": "third", "partition": 2}])
    source.create_topic("orders2")
    source.produce("orders2", ["new"])
    wait_for_copy(source, cluster, "orders", "old.orders")
    wait_for_copy(source, cluster, "orders2", "old.orders2")
    assert eventually("a heartbeat", lambda: cluster.consume("heartbeats"))[0].key() == b"\0\3old\0\3new"


def test_a_copy_keeps_the_records_that_the_brokers_of_its_source_keep(tmp_path):
    source = Cluster(tmp_path / "source", settings={"log.retention.ms": -1}).start()
    checks = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0}
    target = Cluster(tmp_path / "target", settings=checks | {"klamm.retention.from": "timestamp"}).start()
    target.create_topic("old.orders-existing")
    topics = {"orders": {}, "orders-existing": {}, "orders-brief": {"retention.ms": 1000}}
    for topic, config in topics.items():
        source.create_topic(topic, config=config)
    producer = Producer(source.client_settings())
    for topic in ("orders", "orders-existing"):
        producer.produce(topic, "old", timestamp=OLD)
    assert producer.flush(120) == 0

    Worker(tmp_path, target, connectors(source.bootstrap)[:1]).start()
    for topic in ("orders", "orders-existing"):
        wait_for_copy(source, target, topic, f"old.{topic}")

    # Two records that expire one after the other prove that a whole check of the retention has run.
    producer = Producer(target.client_settings())
    for _ in range(2):
        producer.produce("old.orders-brief", "old", timestamp=OLD)
        assert producer.flush(120) == 0
        eventually("the record expires", lambda: not target.consume("old.orders-brief"))
    for topic in ("orders", "orders-existing"):
        assert contents(target, f"old.{topic}") == contents(source, topic) != []


@pytest.mark.long
@pytest.mark.parametrize("restarts", [False, True])
def test_a_topic_that_is_created_again_is_copied_whole(tmp_path, cluster, restarts):
    def copied():
        return b"".join(record.value() for record in cluster.consume("old.orders"))

    cluster.create_topic("orders")
    cluster.produce("orders", list("ab"))
    worker = Worker(tmp_path, cluster, connectors(cluster.bootstrap)[:1]).start()
    wait_for_copy(cluster, cluster, "orders", "old.orders")

    if restarts:
        assert worker.stop() == 0
    else:
        worker.signal(signal.SIGSTOP)
    admin = cluster.admin()
    admin.delete_topics(["orders"])["orders"].result()
    cluster.create_topic("orders")
    cluster.produce("orders", list("vwxyz"))
    if restarts:
        worker.start()
    else:
        worker.signal(signal.SIGCONT)

    eventually("the last record arrives", lambda: copied().endswith(b"z"))
    assert copied() == b"abvwxyz"
    statuses = "/connectors?expand=status"
    eventually("a notice says so", lambda: "orders was recreated" in str(worker.call("GET", statuses)))


@pytest.mark.long
def test_kills_lose_no_record(tmp_path, cluster):
    def set_quota(rate):
        klamm("quotas", "set", "--default-client-id", f"producer_byte_rate={rate}", "--bootstrap", cluster.bootstrap)

    values = [f"{number:06}".ljust(500, "x").encode() for number in range(100_000)]
    source = Cluster(tmp_path / "source").start()
    source.create_topic("orders")
    source.produce("orders", values)
    cluster.create_topic("old.orders")
    worker = Worker(tmp_path, cluster, connectors(source.bootstrap)[:1], {"offset.flush.interval.ms": 10})

    # The quota of the target keeps the copy from ending before the kills.
    set_quota(1 << 20)
    for _ in range(3):
        before = cluster.count("old.orders")
        worker.start()
        eventually("the copy grows", lambda before=before: cluster.count("old.orders") > before + 5000)
        worker.kill()
    assert cluster.consume("old.orders")[-1].value() != values[-1]

    set_quota(1 << 30)
    worker.start()
    eventually("the last record arrives", lambda: cluster.consume("old.orders")[-1].value() == values[-1])
    assert list(dict.fromkeys(record.value() for record in cluster.consume("old.orders"))) == values


@pytest.mark.long
def test_secured_source_is_only_read(tmp_path, cluster):
    [port], module = ports(1), "org.apache.kafka.common.security.plain.PlainLoginModule required"
    settings = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT"}
    settings |= {"listener.name.login.plain.sasl.jaas.config": f'{module} user_ann="dummy-secret";'}
    source = Cluster(tmp_path / "source", kind="kafka", settings=settings | {"sasl.enabled.mechanisms": "PLAIN"})
    for file in source.folder.glob("node-1/*.properties"):
        file.write_text(file.read_text().replace("listeners=", f"listeners=LOGIN://127.0.0.1:{port},"))
    source.start().create_topic("orders")
    source.produce("orders", ["a", "b"])
    commit(source, 2)

    def worker(password):
        more = {"source.cluster.security.protocol": "SASL_PLAINTEXT", "source.cluster.sasl.mechanism": "PLAIN"}
        more["source.cluster.sasl.jaas.config"] = f'{module} username="ann" password="{password}";'
        more["replication.policy.class"] = f"{PACKAGE}.IdentityReplicationPolicy"
        more["offset-syncs.topic.location"] = "target"
        return Worker(tmp_path, cluster, connectors(f"127.0.0.1:{port}", more))

    refused = subprocess.run([program("klamm-worker"), "--check", *worker("wrong-secret").files], capture_output=True)
    assert refused.returncode == 2 and b"password" in refused.stderr and b"wrong-secret" not in refused.stderr
    worker("dummy-secret").start()
    wait_for_copy(source, cluster, "orders", "orders")
    eventually("the group is at the end", lambda: committed(cluster, "orders") == 2)
    assert set(source.admin().list_topics().topics) == {"orders", "__consumer_offsets"}


@pytest.mark.long
def test_worker_takes_over_from_java_and_hands_back(tmp_path, cluster):
    source = Cluster(tmp_path / "source", kind="kafka").start()
    source.create_topic("orders", config={"retention.ms": -1})
    write_transactions(source)
    commit(source, 15)
    more = {"target.cluster.bootstrap.servers": cluster.bootstrap, "sync.topic.acls.enabled": False}
    more["source.consumer.isolation.level"] = "read_committed"
    more |= {"key.converter": BYTES, "value.converter": BYTES, "sync.group.offsets.interval.seconds": 1}
    native = Worker(tmp_path, cluster, connectors(source.bootstrap, more | {"offset.lag.max": 0}))
    jars = install.maven("mirror", *(f"org.apache.kafka:connect-{name}:4.3.1" for name in ("mirror", "runtime")))
    command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{jars}/*"]
    java = Process([*command, "org.apache.kafka.connect.cli.ConnectStandalone", *native.files], tmp_path / "java.log")

    def run(worker, is_translated):
        worker.start()
        wait_for_copy(source, cluster, "orders", "old.orders")
        eventually("the group is translated", lambda: is_translated(committed(cluster, "old.orders")))
        eventually("a checkpoint", lambda: cluster.consume("old.checkpoints.internal"))
        worker.stop()
        wait_for_copy(source, cluster, "orders", "old.orders")

    run(java, lambda offset: 0 <= offset <= 4)
    source.produce("orders", ["native"] * 5)
    commit(source, 35)
    run(native, lambda offset: offset == 22)
    # Only the native worker has written syncs for this offset.
    source.produce("orders", ["java"])
    commit(source, 37)
    run(java, lambda offset: 22 < offset <= 24)

    checkpoints = cluster.consume("old.checkpoints.internal")
    assert {record.key() for record in checkpoints} == {b"\0\7billing\0\12old.orders\0\0\0\0"}
    assert (0, 35, 22, 0) in [struct.unpack(">hqqh", record.value()) for record in checkpoints]
    assert len({(record.key(), len(record.value())) for record in cluster.consume("heartbeats")}) == 1


@pytest.mark.long
@pytest.mark.parametrize(("count", "size"), [(200_000, 10_000), (800_000, 1)])
def test_memory_does_not_follow_compression(tmp_path, cluster, count, size):
    cluster.create_topic("orders", 4)
    producer = Producer(cluster.client_settings() | {"compression.type": "zstd", "linger.ms": 200})
    for n in range(count):
        producer.produce("orders", b"x" * size, partition=n * 4 // count)
        if n % 10_000 == 9999:
            assert producer.flush(120) == 0

    source = connectors(cluster.bootstrap, {"tasks.max": 4})[0]
    worker = Worker(tmp_path, cluster, [source], {"producer.compression.type": "zstd"}).start()
    eventually("the copy exists", lambda: "old.orders" in cluster.admin().list_topics().topics)
    eventually("it is complete", lambda: cluster.count("old.orders") == count, 900)
    assert worker.resident_mib("VmHWM") < 256
