"""Restores to a time, the clean stop, and what leaves the bucket."""

import json
import shutil
import signal
import time

import pytest
from buckets import KEEPS_HISTORY, cluster_with, configure, metric, stop, values, wait_for_backup, wait_for_error
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)
from harness.klamm import Worker, klamm
from harness.processes import eventually, http
from harness.prometheus import expect_alerts

VALUES = [b"%d" % number for number in range(100)]
MONTH_MS = 30 * 86_400_000


def now():
    return int(time.time() * 1000)


def topics(cluster, *arguments, check=True):
    return klamm("topics", *arguments, "-b", cluster.bootstrap, check=check)


def trim(cluster, topic, offset):
    admin = cluster.admin()
    next(iter(admin.delete_records([TopicPartition(topic, 0, offset)]).values())).result()


def is_in_bucket(lake, text):
    return any(text in path.read_bytes() for path in lake.glob("cluster/**/*") if path.is_file())


def test_mistakes_are_undone(tmp_path):
    lake = tmp_path / "lake"
    settings = KEEPS_HISTORY | {"log.retention.ms": -1, "klamm.bucket.archive.interval.ms": 500}
    cluster = cluster_with(tmp_path / "first", lake, settings=settings).start()
    for topic, policy in {"deleted": "delete", "trimmed": "delete", "state": "compact"}.items():
        cluster.create_topic(topic, config={"cleanup.policy": policy})
        cluster.produce(topic, [{"key": value, "value": value, "timestamp": now() - MONTH_MS} for value in VALUES])
    trim(cluster, "deleted", 10)
    wait_for_backup(cluster)
    before = f"@{now()}"

    topics(cluster, "delete", "deleted")
    trim(cluster, "trimmed", 100)
    cluster.produce("state", [{"key": "1", "value": "wrong"}])
    wait_for_backup(cluster)
    described = json.loads(klamm("backup", "describe", lake, "--time", before, "-o", "json").stdout)
    assert {one["topic"]: one["offsets"] for one in described["topics"]} == {
        "deleted": 90,
        "state": 100,
        "trimmed": 100,
    }

    assert "--as" in topics(cluster, "restore", "trimmed", check=False).stderr
    assert "history begins at" in topics(cluster, "restore", "deleted", "--time", "1h", check=False).stderr
    topics(cluster, "restore", "deleted")
    assert [(one.offset(), one.value()) for one in cluster.consume("deleted")] == list(enumerate(VALUES))[10:]
    for topic in ("trimmed", "state"):
        topics(cluster, "restore", topic, "--time", before, "--as", f"{topic}-2")
        assert values(cluster, f"{topic}-2") == VALUES
    wait_for_backup(cluster)
    assert "0 problems" in klamm("backup", "verify", lake).stdout

    restored = cluster_with(tmp_path / "second", source=lake, settings={"klamm.restore.time": before}).start()
    assert [values(restored, topic) for topic in ("deleted", "trimmed", "state")] == [VALUES[10:], VALUES, VALUES]
    assert described["time"][11:-1] in http("GET", f"{restored.http[0]}/bucketz")[1]
    assert "retention.ms" in topics(restored, "describe", "trimmed").stdout


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.long)])
def test_a_clean_stop_leaves_all_records_also_behind_an_open_transaction(tmp_path, size):
    rarely = {"klamm.backup.interval.ms": 600_000, "klamm.bucket.archive.interval.ms": 600_000}
    cluster = cluster_with(tmp_path / "first", tmp_path / "lake", size=size, settings=rarely).start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES[:50])
    producer = Producer(cluster.client_settings() | {"transactional.id": "open"})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("events", "open")
    producer.flush(120)
    cluster.produce("events", VALUES[50:])
    stop(cluster)

    restored = cluster_with(tmp_path / "second", source=tmp_path / "lake").start()
    assert values(restored, "events") == VALUES


@pytest.mark.long
@pytest.mark.parametrize("size", [1, 3])
def test_a_stop_under_a_producer_leaves_all_acknowledged_records(tmp_path, size):
    cluster = cluster_with(tmp_path / "first", tmp_path / "lake", size=size).start()
    cluster.create_topic("events", 3)
    wait_for_backup(cluster)
    producer = Producer(cluster.client_settings() | {"linger.ms": 0})
    acknowledged = set()

    def send():
        value = b"%d" % time.monotonic_ns()
        producer.produce("events", value, on_delivery=lambda error, _: error or acknowledged.add(value))
        producer.poll(0.002)

    while len(acknowledged) < 300:
        send()
    for node in cluster.nodes:
        node.signal(signal.SIGTERM)
    while any(node.is_running() for node in cluster.nodes):
        send()

    restored = cluster_with(tmp_path / "second", source=tmp_path / "lake").start()
    assert not acknowledged - set(values(restored, "events"))


@pytest.mark.long
def test_a_stop_without_its_point_needs_consent(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake).start()
    cluster.create_topic("events")
    wait_for_backup(cluster)
    (lake / "cluster/topics").write_text("no folder, so uploads fail")
    cluster.produce("events", VALUES)
    stop(cluster)
    (lake / "cluster/topics").unlink()

    restored = cluster_with(tmp_path / "second", source=lake)
    restored.nodes[0].start()
    wait_for_error(restored, "events-0 has no records in the restore point")


@pytest.mark.long
def test_a_round_counts_for_a_broker_that_begins_to_stop_in_it(tmp_path):
    lake = tmp_path / "lake"
    # only the stop begins a round, and the others leave right after it
    settings = {"klamm.backup.interval.ms": 5000, "controlled.shutdown.enable": False}
    settings["broker.session.timeout.ms"] = 9000  # the pause must fence nobody
    cluster = cluster_with(tmp_path / "first", lake, size=3, settings=settings).start()
    cluster.create_topic("events", 3)
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    quorum = json.loads(next(cluster.folder.glob("node-1/**/quorum-state")).read_text())
    controller = cluster.nodes[quorum["leaderId"] - 1]
    slow, other = (node for node in cluster.nodes if node is not controller)

    # the check waits for `slow`, and the controller has answered it before its own signal
    steps = [
        (other, signal.SIGTERM, 0),
        (slow, signal.SIGTERM, 0.05),
        (slow, signal.SIGSTOP, 0.6),
        (controller, signal.SIGTERM, 0.05),
        (slow, signal.SIGCONT, 0),
    ]
    for node, number, pause in steps:
        node.signal(number)
        time.sleep(pause)
    eventually("the nodes have stopped", lambda: not any(node.is_running() for node in cluster.nodes))

    assert not any("without a last restore point" in log.read_text() for log in cluster.folder.glob("*/broker.log"))
    assert sorted(values(cluster_with(tmp_path / "second", source=lake).start(), "events")) == sorted(VALUES)


@pytest.mark.long
def test_a_stop_with_a_partition_without_a_leader_needs_consent(tmp_path):
    lake = tmp_path / "lake"
    settings = {"controlled.shutdown.enable": False}  # a hand-over would give the controller time
    cluster = cluster_with(tmp_path / "first", lake, size=3, settings=settings).start()
    admin = cluster.admin()
    admin.create_topics([NewTopic("events", 2, replica_assignment=[[1], [3]])])["events"].result()
    wait_for_backup(cluster)

    cluster.nodes.pop().kill()
    eventually("a leader is lacking", lambda: admin.list_topics(timeout=5).topics["events"].partitions[1].leader < 0)
    expect_alerts(cluster.http, "KlammPartitionsOffline")
    cluster.produce("events", [{"value": value, "partition": 0} for value in VALUES])
    stop(cluster)

    restored = cluster_with(tmp_path / "second", source=lake)
    restored.nodes[0].start()
    wait_for_error(restored, "events-1 has no records in the restore point (no leader)")
    configure(restored, {"klamm.restore.accept.loss": True}).kill()
    assert values(restored.start(), "events") == VALUES


def test_a_lost_journal_object_is_uploaded_again(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake, settings={"klamm.bucket.archive.interval.ms": 600_000}).start()
    cluster.create_topic("events")
    written = [b"<before>", b"<lost>", b"<after>"]
    for value in written:
        cluster.produce("events", [value])
        wait_for_backup(cluster)

    [path] = [path for path in lake.glob("**/*.journal") if b"<lost>" in path.read_bytes()]
    path.unlink()
    stop(cluster)

    assert values(cluster_with(tmp_path / "second", source=lake).start(), "events") == written


@pytest.mark.long
def test_verify_names_each_damaged_or_missing_object(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "cluster", lake, settings=KEEPS_HISTORY).start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    eventually("the records have an object", lambda: list(lake.glob("**/*.records")))
    wait_for_backup(cluster)
    trim(cluster, "events", 10)
    eventually("the head has changed", lambda: list(lake.glob("**/*.change")))
    wait_for_backup(cluster)
    stop(cluster)

    klamm("backup", "verify", lake)
    for pattern in ("identity", "head", "*.records", "*.journal", "*.change", "*.point", "?*.metadata", "*.entry"):
        path = min(lake.glob(f"cluster/**/{pattern}"))
        whole = path.read_bytes()
        path.write_bytes(whole[:9] + bytes([whole[9] ^ 1]) + whole[10:])
        result = klamm("backup", "verify", lake, check=False)
        assert result.returncode == 1 and f"{path.name} is damaged" in result.stdout, result
        path.unlink()
        assert pattern == "*.entry" or "is missing" in klamm("backup", "verify", lake, check=False).stdout, pattern
        path.write_bytes(whole)


@pytest.mark.long
def test_an_incomplete_backup_needs_consent(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake, settings={"offsets.retention.minutes": 99_999}).start()
    for topic in ("whole", "lost"):
        cluster.create_topic(topic)
        cluster.produce(topic, [f"of {topic}"])
    eventually("both have an object", lambda: len(list(lake.glob("**/*.records"))) == 2)
    wait_for_backup(cluster)
    stop(cluster)
    for path in list(lake.glob("**/*.records")):
        (path.parent / "head").unlink()
        if b"of lost" in path.read_bytes():
            path.unlink()

    restored = cluster_with(tmp_path / "second", source=lake)
    for text, remedy in [
        ("offsets.retention.minutes=99999", {"offsets.retention.minutes": 99_999}),
        ("the backup of lost-0 is incomplete", {"klamm.restore.partial": True}),
    ]:
        restored.nodes[0].start()
        wait_for_error(restored, text)
        configure(restored, remedy).kill()
    assert values(restored.start(), "whole") == [b"of whole"]


@pytest.mark.long
def test_a_restore_refuses_a_lost_object(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake, settings=KEEPS_HISTORY).start()
    cluster.create_topic("events")
    cluster.produce("events", ["lost"])
    [path] = eventually("the record has an object", lambda: list(lake.glob("**/*.records")))
    wait_for_backup(cluster)
    before = f"@{now()}"
    topics(cluster, "delete", "events")
    path.unlink()

    assert path.name in topics(cluster, "restore", "events", check=False).stderr
    restored = cluster_with(tmp_path / "second", source=lake, settings={"klamm.restore.time": before})
    restored.nodes[0].start()
    wait_for_error(restored, "the backup of events-0 is incomplete")


@pytest.mark.long
def test_a_topic_that_the_source_has_lost_is_named(tmp_path):
    lake = tmp_path / "lake"
    source = cluster_with(tmp_path / "first", lake).start()
    source.create_topic("events")
    source.produce("events", VALUES)
    wait_for_backup(source)
    restored = cluster_with(tmp_path / "second", source=lake).start()
    stop(restored)
    topics(source, "delete", "events")
    eventually("its objects are gone", lambda: not [*lake.glob("**/head"), *lake.glob("**/*.journal")])

    wait_for_error(configure(restored, {"klamm.bucket.url": tmp_path / "own"}).start(), "the records of events-0")
    topics(restored, "delete", "events")
    eventually("the restore ends", lambda: metric(restored.http[0], "klamm_restoring") == 0)


@pytest.mark.long
def test_erased_values_leave_and_small_objects_are_merged(tmp_path):
    lake = tmp_path / "lake"
    settings = {"klamm.backup.interval.ms": 100, "klamm.bucket.archive.interval.ms": 200}
    settings |= {"klamm.bucket.object.bytes": 1 << 24, "log.cleaner.backoff.ms": 100}
    cluster = cluster_with(tmp_path / "cluster", lake, settings=settings).start()
    cluster.create_topic("state", config={"cleanup.policy": "compact", "max.compaction.lag.ms": 500})
    cluster.create_topic("events")
    cluster.produce("state", [{"key": "ann", "value": "secret"}, *({"key": one, "value": one} for one in VALUES)])
    cluster.produce("events", ["secret"])
    wait_for_backup(cluster)
    assert is_in_bucket(lake, b"secret")

    for value in VALUES[:20]:
        cluster.produce("state", [{"key": "ann", "value": None}])
        cluster.produce("events", [b"event " + value])
        wait_for_backup(cluster)
    trim(cluster, "events", 1)
    eventually("the values have left", lambda: not is_in_bucket(lake, b"secret"))
    assert sum(b"event " in path.read_bytes() for path in lake.glob("**/*.records")) < 15
    stop(cluster)
    restored = cluster_with(tmp_path / "restored", source=lake).start()
    assert values(restored, "events") == [b"event " + value for value in VALUES[:20]]


def open_large_transaction(cluster):
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    producer = Producer(cluster.client_settings() | {"transactional.id": "open", "transaction.timeout.ms": 600_000})
    producer.init_transactions(120)
    producer.begin_transaction()
    for _ in range(4):
        producer.produce("events", "x" * 600_000)
    producer.flush(120)
    return producer


@pytest.mark.long
def test_a_stop_does_not_wait_for_a_large_transaction(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake).start()
    _producer = open_large_transaction(cluster)
    cluster.produce("events", VALUES)
    stop(cluster)

    assert values(cluster_with(tmp_path / "second", source=lake).start(), "events") == VALUES * 2


@pytest.mark.long
def test_an_old_last_point_needs_consent(tmp_path):
    lake = tmp_path / "lake"
    cluster = cluster_with(tmp_path / "first", lake, settings=KEEPS_HISTORY).start()
    _producer = open_large_transaction(cluster)
    for age in (35, 70):
        eventually("the backup ages", lambda age=age: metric(cluster.http[0], "klamm_backup_age_seconds") > age)
    wait_for_error(cluster, "the end of a large transaction")
    expect_alerts(cluster.http, "KlammBucketFails")
    cluster.kill()

    restored = cluster_with(tmp_path / "second", source=lake)
    restored.nodes[0].start()
    point = wait_for_error(restored, "events-0 ends at offset 100").split("klamm.restore.time=")[1].split(",")[0]
    configure(restored, {"klamm.restore.time": point}).kill()
    assert values(restored.start(), "events") == VALUES


@pytest.mark.long
def test_the_age_survives_a_restart_in_an_outage(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake").start()
    wait_for_backup(cluster)
    stop(cluster)
    stopped = now()
    shutil.rmtree(tmp_path / "lake")
    (tmp_path / "lake").write_text("no folder")
    stop(cluster.start())
    cluster.start()
    assert (now() - stopped) / 1000 <= metric(cluster.http[0], "klamm_backup_age_seconds")
    expect_alerts(cluster.http, "KlammBucketFails")


@pytest.mark.long
def test_a_deleted_topic_has_its_last_records(tmp_path):
    settings = KEEPS_HISTORY | {"klamm.backup.interval.ms": 10_000}
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings=settings).start()
    cluster.create_topic("events")
    wait_for_backup(cluster)
    cluster.produce("events", VALUES)
    topics(cluster, "delete", "events")
    topics(cluster, "restore", "events")
    assert values(cluster, "events") == VALUES


@pytest.mark.long
def test_a_restored_topic_gets_no_new_readers(tmp_path):
    settings = KEEPS_HISTORY | {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    cluster = cluster_with(tmp_path, tmp_path / "lake", settings=settings | {"super.users": "User:ANONYMOUS"}).start()
    cluster.create_topic("salaries")
    admin = cluster.admin()
    rule = (ResourceType.TOPIC, "public-", ResourcePatternType.PREFIXED, "User:guest", "*")
    next(iter(admin.create_acls([AclBinding(*rule, AclOperation.READ, AclPermissionType.ALLOW)]).values())).result()
    wait_for_backup(cluster)
    assert "User:guest may read" in topics(cluster, "restore", "salaries", "--as", "public-1", check=False).stderr
    topics(cluster, "restore", "salaries", "--as", "private-1")


@pytest.mark.long
def test_a_standalone_source_goes_on_after_a_restore(tmp_path):
    file = tmp_path / "in.txt"
    reader = {"name": "reader", "connector.class": "FileStreamSource", "file": file, "topic": "lines"}
    settings = {"klamm.offset.copy.topic": "offsets", "value.converter": "StringConverter"}
    for name, lines, urls in [
        ("first", [b"1"], [tmp_path / "lake"]),
        ("second", [b"1", b"2"], [None, tmp_path / "lake"]),
    ]:
        cluster = cluster_with(tmp_path / name, *urls).start()
        with open(file, "ab") as out:
            out.write(lines[-1] + b"\n")
        worker = Worker(tmp_path / f"{name}-worker", cluster, [reader], settings).start()
        eventually("the line arrives", lambda c=cluster, last=lines[-1]: last in values(c, "lines"))
        worker.stop()
        assert values(cluster, "lines") == lines
        stop(cluster)


@pytest.mark.long
def test_retention_spares_what_was_just_restored(tmp_path):
    old = [{"key": value, "value": value, "timestamp": now() - MONTH_MS} for value in VALUES]
    lazy = {"log.retention.check.interval.ms": MONTH_MS}
    cluster = cluster_with(tmp_path / "first", tmp_path / "lake", settings=lazy).start()
    for topic, policy in {"events": "delete", "windows": "compact,delete"}.items():
        cluster.create_topic(topic, config={"cleanup.policy": policy})
        cluster.produce(topic, old)
    stop(cluster)

    restored = cluster_with(tmp_path / "second", tmp_path / "own", tmp_path / "lake").start()
    eventually("the restore ends", lambda: metric(restored.http[0], "klamm_restoring") == 0)
    restored.create_topic("new", config={"klamm.retention.from": "timestamp"})
    restored.produce("new", old)
    eventually("retention has run", lambda: not values(restored, "new"))
    assert values(restored, "events") == values(restored, "windows") == VALUES


def test_deleted_records_stay_deleted_after_a_crash(tmp_path):
    cluster = cluster_with(tmp_path).start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)

    trim(cluster, "events", 40)
    cluster.kill()
    assert values(cluster.start(), "events") == VALUES[40:]
