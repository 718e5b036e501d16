"""Tiered storage as Kafka's clients and tools see it."""

import time

import pytest
from buckets import TIERED, cluster_with, kafka_tool, metric, segments, wait_until_tiered
from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, OffsetSpec
from harness.klamm import Cluster
from harness.processes import eventually

COUNT = 4000
VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(COUNT)]
FIRST_TIME = int(time.time() * 1000) - 600_000
# the record with the greatest timestamp is not the last one
TIMES = [FIRST_TIME + (100_000 if number == 77 else 10 * number) for number in range(COUNT)]


def fill(cluster, topic="events", config=TIERED):
    cluster.create_topic(topic, config=config)
    cluster.produce(topic, [{"value": value, "timestamp": at} for value, at in zip(VALUES, TIMES, strict=True)])
    wait_until_tiered(cluster, topic)


def alter(cluster, name, settings, kind="TOPIC"):
    entries = [
        ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()
    ]
    admin, resource = cluster.admin(), ConfigResource(kind, name, incremental_configs=entries)
    admin.incremental_alter_configs([resource])[resource].result()


def offset(cluster, spec):
    admin, partition = cluster.admin(), TopicPartition("events", 0)
    return admin.list_offsets({partition: spec})[partition].result().offset


def objects(folder):
    return list(folder.glob("cluster/topics/*/*/*.records"))


@pytest.fixture
def tiered(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings={"klamm.backup.enable": False}).start()
    fill(cluster)
    return cluster


def test_old_records_are_read_by_offset_by_time_and_after_a_crash(tiered):
    tiered.kill()
    tiered.start()
    assert [(record.value(), record.timestamp()[1]) for record in tiered.consume("events")] == list(
        zip(VALUES, TIMES, strict=True)
    )
    assert offset(tiered, OffsetSpec.earliest()) == 0
    assert offset(tiered, OffsetSpec.for_timestamp(FIRST_TIME + 305)) == 31
    assert offset(tiered, OffsetSpec.max_timestamp()) == 77
    assert metric(tiered.http[0], "klamm_bucket_downloaded_bytes_total") > 1000 * COUNT / 2


def test_kafkas_tools_see_the_tiers(tiered):
    def listed(time):
        return int(kafka_tool("GetOffsetShell", tiered, "--topic", "events", "--time", time).split(":")[-1])

    eventually("all is uploaded", lambda: listed("latest-tiered") == COUNT - 1)
    eventually("the disk is at rest", lambda: [listed("earliest-local")] == segments(tiered, "events"))
    assert listed("earliest-pending-upload") == COUNT
    alter(tiered, "workers", {"share.auto.offset.reset": "earliest"}, "GROUP")
    arguments = ["--topic", "events", "--group", "workers", "--max-messages", str(COUNT)]
    shared = kafka_tool("consumer.ConsoleShareConsumer", tiered, *arguments)
    assert sorted(line.encode() for line in shared.splitlines() if line.endswith("x")) == VALUES


def test_retention_and_deletion_reach_the_bucket(tiered, tmp_path):
    lake, admin = tmp_path / "lake", tiered.admin()
    eventually("all is uploaded", lambda: sum(path.stat().st_size for path in objects(lake)) > 1000 * COUNT)
    admin.delete_records([TopicPartition("events", 0, 100)])[TopicPartition("events", 0)].result()
    assert [record.offset() for record in tiered.consume("events")] == list(range(100, COUNT))
    alter(tiered, "events", {"retention.bytes": 2_000_000})
    eventually("objects are deleted", lambda: sum(path.stat().st_size for path in objects(lake)) < 3_200_000)
    kept = [record.value() for record in tiered.consume("events")]
    assert 1900 < len(kept) < 3200 and kept == VALUES[-len(kept) :]
    alter(tiered, "events", {"retention.ms": 1000, "local.retention.ms": 1000})
    eventually("all records expire", lambda: not objects(lake) and offset(tiered, OffsetSpec.earliest()) == COUNT)
    admin.delete_topics(["events"])["events"].result()
    eventually("nothing is left", lambda: not [path for path in lake.glob("cluster/topics/**/*") if path.is_file()])


def test_turning_tiering_off_needs_consent(tiered, tmp_path):
    with pytest.raises(KafkaException, match="remote.log.delete.on.disable=true"):
        alter(tiered, "events", {"remote.storage.enable": "false"})
    with pytest.raises(KafkaException, match="compacted"):
        alter(tiered, "events", {"cleanup.policy": "compact"})
    alter(tiered, "events", {"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    assert len(tiered.consume("events")) == COUNT
    alter(tiered, "events", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    eventually("the objects are deleted", lambda: not objects(tmp_path / "lake"))
    assert [offset(tiered, OffsetSpec.earliest())] == segments(tiered, "events")


def test_tiering_needs_a_bucket(tmp_path):
    with pytest.raises(KafkaException, match="needs a bucket on all brokers"):
        Cluster(tmp_path).start().create_topic("events", config=TIERED)


def test_a_new_replica_copies_only_the_local_part(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", size=3).start()
    create = ["--create", "--topic", "events", "--replica-assignment", "1"]
    kafka_tool("TopicCommand", cluster, *create, *(f"--config={name}={value}" for name, value in TIERED.items()))
    cluster.produce("events", VALUES)
    wait_until_tiered(cluster, "events")
    plan = tmp_path / "plan.json"
    plan.write_text('{"version": 1, "partitions": [{"topic": "events", "partition": 0, "replicas": [2]}]}')
    kafka_tool("reassign.ReassignPartitionsCommand", cluster, "--execute", "--reassignment-json-file", str(plan))
    eventually("the partition has moved", lambda: not list(cluster.folder.glob("node-1/data/events-0")))
    assert sum(path.stat().st_size for path in cluster.folder.glob("node-2/data/events-0/*.log")) < 1000 * COUNT / 2
    assert [record.value() for record in cluster.consume("events")] == VALUES
