"""Retention counts from the append, on each replica and after a crash."""

import json
import time

from confluent_kafka.admin import NewTopic
from harness import Cluster, eventually, klamm

SETTINGS = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0}
OLD = {"value": "old", "timestamp": int((time.time() - 30 * 24 * 3600) * 1000)}


def test_a_backfill_outlasts_a_move_to_another_broker_and_a_crash(tmp_path):
    cluster = Cluster(tmp_path, 2, SETTINGS).start()
    admin = cluster.admin()
    topics = [
        NewTopic("backfill", 1, replica_assignment=[[1]]),
        NewTopic("brief", 1, replica_assignment=[[1]], config={"retention.ms": "1000"}),
        NewTopic("kafka-1", 1, replica_assignment=[[1]], config={"klamm.retention.from": "timestamp"}),
        NewTopic("kafka-2", 1, replica_assignment=[[2]], config={"klamm.retention.from": "timestamp"}),
    ]
    for created in admin.create_topics(topics).values():
        created.result()

    def check_kept(probe):
        """Two records that expire one after the other prove that a whole check of the retention has run."""
        for _ in range(2):
            cluster.produce(probe, [OLD])
            eventually("the record expires", lambda: not cluster.consume(probe))
        assert [record.timestamp()[1] for record in cluster.consume("backfill")] == [OLD["timestamp"]] * 10

    cluster.produce("backfill", [OLD] * 10)
    check_kept("kafka-1")
    check_kept("brief")

    move = tmp_path / "move.json"
    move.write_text(json.dumps({"version": 1, "partitions": [{"topic": "backfill", "partition": 0, "replicas": [2]}]}))
    klamm("cluster", "reassign", "--file", move, "--execute", "--bootstrap", cluster.bootstrap)
    eventually("it has moved", lambda: admin.list_topics().topics["backfill"].partitions[0].replicas == [2])
    check_kept("kafka-2")

    cluster.kill()
    cluster.start()
    check_kept("kafka-2")
