"""Load and kills with SeaweedFS, the loss of all volumes, and the restore."""

import itertools
import random
import shutil
import threading
import time
from pathlib import Path

import pytest
from buckets import TIERED, backup_age, cluster_with, configure, metric, wait_for_backup, wait_until_tiered
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from harness.processes import eventually, http

TOPICS = {"events": TIERED, "orders": TIERED | {"retention.ms": 123_456_789}, "state": {"cleanup.policy": "compact"}}
PARTITIONS = 2
SCHEMA = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}'
SECURED = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
KEEPS_OFFSETS = {"offsets.retention.minutes": 2**31 - 1}
ACL = (ResourceType.TOPIC, "orders", ResourcePatternType.LITERAL, "User:reader", "*")
ACL += (AclOperation.READ, AclPermissionType.ALLOW)


def committed_records(cluster):
    return {(topic, r.partition(), r.offset()): r.value() for topic in TOPICS for r in cluster.consume(topic)}


class Load:
    """Writes all topics, `orders` in transactions of which a third is aborted, and consumes `events` in a group."""

    def __init__(self, cluster):
        self.settings = cluster.client_settings()
        # by topic, partition and offset: the value, and the time from which it is promised
        self.acknowledged, self.commits, self.is_stopping = {}, [], False
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.write, self.transact, self.read)]
        for thread in self.threads:
            thread.start()

    def note(self, record):
        self.acknowledged[record.topic(), record.partition(), record.offset()] = (record.value(), time.monotonic())

    def write(self):
        producer = Producer(self.settings | {"enable.idempotence": True})
        for number in itertools.takewhile(lambda _: not self.is_stopping, itertools.count()):
            value, topic = f"{number}".ljust(2000, "x"), "state" if number % 10 == 0 else "events"
            producer.produce(topic, value, f"{number}", on_delivery=lambda error, record: error or self.note(record))
            producer.poll(0.002)

    def transact(self):
        producer = None
        for number in itertools.takewhile(lambda _: not self.is_stopping, itertools.count()):
            written, outcome = [], "aborted" if number % 3 == 0 else "committed"
            try:
                if producer is None:
                    producer = Producer(
                        self.settings | {"transactional.id": "orders", "transaction.timeout.ms": 10_000}
                    )
                    producer.init_transactions(10)
                producer.begin_transaction()
                for part in range(8):
                    value = f"{outcome} {number} {part}".ljust(8000, "x")
                    producer.produce(
                        "orders", value, partition=part % 2, on_delivery=lambda _, r, to=written: to.append(r)
                    )
                producer.flush(10)
                if outcome == "aborted":
                    producer.abort_transaction(10)
                    continue
                producer.commit_transaction(10)
                for record in written:
                    self.note(record)
            except KafkaException:
                producer = None

    def read(self):
        consumer = Consumer(self.settings | {"group.id": "billing", "enable.auto.commit": False})
        consumer.assign([TopicPartition("events", partition, 0) for partition in range(PARTITIONS)])
        while not self.is_stopping:
            try:
                if consumer.consume(200, 0.2):
                    self.commits.append((consumer.commit(asynchronous=False), time.monotonic()))
            except KafkaException:
                continue

    def count(self, topic):
        return sum(key[0] == topic for key in list(self.acknowledged))

    def wait_for_progress(self):
        goals = {topic: self.count(topic) + 24 for topic in TOPICS}
        eventually("the clients go on", lambda: all(self.count(topic) >= goal for topic, goal in goals.items()))

    def check(self, cluster, until):
        """Each record that was acknowledged before `until` is at its offset, and no aborted one is read."""
        found = committed_records(cluster)
        assert not [key for key, value in found.items() if value.startswith(b"aborted")]
        known = dict(self.acknowledged)
        assert not [key for key, (value, _) in known.items() if found.get(key, value) != value]
        assert not [key for key, (_, at) in known.items() if at < until and key not in found]
        assert len(set(found.values())) == len(found)
        return found


def add_metadata(cluster):
    for name, config in TOPICS.items():
        cluster.create_topic(name, PARTITIONS, config)
    admin, password = cluster.admin(), ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096)
    admin.alter_user_scram_credentials([UserScramCredentialUpsertion("reader", password, b"secret")])["reader"].result()
    next(iter(admin.create_acls([AclBinding(*ACL)]).values())).result()
    assert http("POST", f"{cluster.registry}/subjects/orders-value/versions", {"schema": SCHEMA})[0] == 200


def check_metadata(cluster):
    admin, orders = cluster.admin(), ConfigResource("TOPIC", "orders")
    assert admin.describe_configs([orders])[orders].result()["retention.ms"].value == "123456789"
    assert list(admin.describe_user_scram_credentials().result()) == ["reader"]
    assert admin.describe_acls(AclBindingFilter(*ACL)).result() == [AclBinding(*ACL)]
    assert http("GET", f"{cluster.registry}/subjects/orders-value/versions/1")[1]["schema"] == SCHEMA


def check_group(cluster, found, promised):
    """The group is neither behind the published age nor beyond the records, so it reads each new one."""
    consumer = Consumer(cluster.client_settings() | {"group.id": "billing", "enable.auto.commit": False})
    committed = consumer.committed([TopicPartition("events", number) for number in range(PARTITIONS)], 120)
    for at in committed:
        end = 1 + max(offset for topic, partition, offset in found if (topic, partition) == ("events", at.partition))
        least = max(one.offset for commit in promised for one in commit if one.partition == at.partition)
        assert least <= at.offset <= end
    cluster.produce("events", [{"value": f"new {number}", "partition": number} for number in range(PARTITIONS)])
    consumer.assign(committed)
    waiting = {f"new {number}".encode() for number in range(PARTITIONS)}
    while waiting:
        waiting.discard(consumer.poll(120).value())


@pytest.mark.parametrize("kills", [3, pytest.param(40, marks=pytest.mark.long)])
def test_the_bucket_alone_brings_the_cluster_back(tmp_path, seaweed, kills):
    name, choices = f"kills-{kills}", random.Random(kills)
    url, options = seaweed.create_bucket(name), {"env": seaweed.variables, "registry": True, "settings": SECURED}
    cluster = cluster_with(tmp_path / "first", f"{url}/first", size=3, **options).start()
    add_metadata(cluster)
    load = Load(cluster)
    try:
        for _ in range(kills):
            load.wait_for_progress()
            choices.choice(cluster.nodes).kill()
            load.wait_for_progress()
            cluster.start()
            eventually("all are in sync", lambda: all(http("GET", f"{page}/readyz")[0] == 200 for page in cluster.http))
        wait_until_tiered(cluster, "events")
        wait_until_tiered(cluster, "orders")
        wait_for_backup(cluster)
        load.check(cluster, time.monotonic() - backup_age(cluster))
        promised = time.monotonic() - backup_age(cluster)
        cluster.kill()
    finally:
        load.is_stopping = True
    shutil.rmtree(tmp_path / "first")

    # On a slow machine, a partition can be late at the kill. The published age covers that, and must still hold.
    restored = cluster_with(tmp_path / "second", f"{url}/second", f"{url}/first", size=3, **options)
    configure(restored, {"klamm.restore.accept.loss": True}).start()
    found = load.check(restored, promised)
    check_metadata(restored)
    check_group(restored, found, [commit for commit, at in load.commits if at < promised])
    eventually("the source is not needed", lambda: not any(metric(page, "klamm_restoring") for page in restored.http))
    wait_for_backup(restored)
    restored.kill()
    for key in seaweed.keys(name, "first/"):
        seaweed.client().delete_object(Bucket=name, Key=key)

    # one broker without a bucket, as on a laptop
    laptop = cluster_with(tmp_path / "third", source=f"{url}/second", **options).start()
    assert found.items() < committed_records(laptop).items()
    check_metadata(laptop)


@pytest.mark.parametrize("outlives_history", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_drill_leaves_its_running_source_alone(tmp_path, outlives_history):
    source = cluster_with(tmp_path / "source", tmp_path / "lake").start()
    source.create_topic("events")
    source.produce("events", ["one", "two"])
    wait_for_backup(source)
    drill = cluster_with(tmp_path / "drill", source=tmp_path / "lake").start()
    source.produce("events", ["of the source"])
    eventually("the source has gone on", lambda: list(tmp_path.glob("lake/cluster/topics/*/0/*.records")))
    if outlives_history:
        eventually("the journal is deleted", lambda: not list(tmp_path.glob("lake/cluster/**/*.journal")))
    drill.produce("events", ["of the drill"])
    assert [record.value() for record in drill.consume("events")] == [b"one", b"two", b"of the drill"]
    assert [record.value() for record in source.consume("events")] == [b"one", b"two", b"of the source"]
    assert metric(drill.http[0], "klamm_bucket_uploaded_bytes_total") == 0


def test_format_1_is_restored(tmp_path):
    """`write_fixture.py` wrote the folder. It must never be written again: a new format gets a new folder."""
    cluster = cluster_with(tmp_path, source=Path(__file__).parent / "format-1", settings=KEEPS_OFFSETS).start()
    assert [record.value() for record in cluster.consume("events")] == [b"%d" % n for n in range(12)] + [b"journal"]
    assert [record.value() for record in cluster.consume("orders")] == [b"committed"]
    assert [(record.key(), record.value()) for record in cluster.consume("state")] == [(b"key", b"value")]
    consumer = Consumer(cluster.client_settings() | {"group.id": "billing"})
    assert consumer.committed([TopicPartition("events", 0)], 120)[0].offset == 5
